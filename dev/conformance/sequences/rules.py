"""ACLs and quotas that change while they are used, only for the names of one sequence."""

from __future__ import annotations

from collections.abc import Mapping
from random import Random

from dev.conformance.script import Step

_TOPIC, _GROUP, _TRANSACTIONAL_ID = 2, 3, 5
_ANY, _ALL, _READ, _WRITE, _CREATE, _DELETE, _ALTER, _DESCRIBE = range(1, 9)
_DESCRIBE_CONFIGS, _ALTER_CONFIGS = 10, 11
_DENY, _ALLOW = 2, 3
_LITERAL, _PREFIXED = 3, 4
_NAMES = {_TOPIC: "$a", _GROUP: "$g", _TRANSACTIONAL_ID: "$t"}
_OPERATIONS = {
    _TOPIC: (
        _ALL,
        _READ,
        _READ,
        _WRITE,
        _WRITE,
        _DESCRIBE,
        _CREATE,
        _DELETE,
        _ALTER,
        _DESCRIBE_CONFIGS,
        _ALTER_CONFIGS,
    ),
    _GROUP: (_ALL, _READ, _DESCRIBE, _DELETE),
    _TRANSACTIONAL_ID: (_ALL, _WRITE, _DESCRIBE),
}
_ANYBODY = "User:ANONYMOUS"  # whoever asks here
_QUOTAS: Mapping[str, tuple[float, ...]] = {
    "producer_byte_rate": (1e9, 5e4),
    "consumer_byte_rate": (1e9, 5e4),
    "request_percentage": (200.0,),
    "controller_mutation_rate": (1e3,),
}
CLIENT = "$client"  # the client id of a sequence with quotas


def change_rights(random: Random) -> list[Step]:
    """Allows or denies an operation; everybody else then needs an ACL as well."""
    if random.random() < 0.25:
        return [take_back_rights()]
    kind = random.choice((_TOPIC, _TOPIC, _GROUP, _TRANSACTIONAL_ID))
    rule = {
        "resource_type": kind,
        "resource_name": _NAMES[kind],
        "resource_pattern_type": random.choice((_LITERAL, _LITERAL, _LITERAL, _PREFIXED)),
        "principal": random.choice((_ANYBODY, _ANYBODY, _ANYBODY, "User:*", "User:ann")),
        "host": random.choice(("*", "*", "*", "192.0.2.1")),
        "operation": random.choice(_OPERATIONS[kind]),
        "permission_type": random.choice((_ALLOW, _ALLOW, _ALLOW, _DENY)),
    }
    return [Step("CreateAcls", {"creations": [rule]}, 3)]


def take_back_rights() -> Step:
    """Deletes all ACLs: afterwards everything is allowed again."""
    filters = [
        {
            "resource_type_filter": kind,
            "resource_name_filter": name,
            "pattern_type_filter": _ANY,
            "principal_filter": None,
            "host_filter": None,
            "operation": _ANY,
            "permission_type": _ANY,
        }
        for kind, name in _NAMES.items()
    ]
    # They are listed in any order.
    return Step("DeleteAcls", {"filters": filters}, 3, without=["matching_acls"])


def change_quotas(random: Random) -> list[Step]:
    """Changes the quotas of the client, which sees them and is throttled at most."""
    key = random.choice(list(_QUOTAS))
    value = {"value": random.choice(_QUOTAS[key])}
    change = {"key": key, **(value if random.random() < 0.8 else {"remove": True})}
    entity = [{"entity_type": "client-id", "entity_name": CLIENT}]
    asked = {"components": [{"entity_type": "client-id", "match_type": 0, "match": CLIENT}]}
    return [
        Step("AlterClientQuotas", {"entries": [{"entity": entity, "ops": [change]}]}, 1),
        Step("DescribeClientQuotas", asked, 1),
    ]
