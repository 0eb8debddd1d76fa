"""ACL rules, with Kafka's terms and numbers (KIP-11, KIP-290)."""

from __future__ import annotations

from collections.abc import Mapping
from enum import IntEnum
from typing import NamedTuple

from pegel.security.acl.hosts import ANY_HOST

WILDCARD = "*"
EVERYBODY = "User:*"
# The only resource of its type.
CLUSTER_NAME = "kafka-cluster"


class Resource(IntEnum):
    """Resource types; numbers as in the protocol."""

    ANY = 1
    TOPIC = 2
    GROUP = 3
    CLUSTER = 4
    TRANSACTIONAL_ID = 5
    DELEGATION_TOKEN = 6
    USER = 7


class Pattern(IntEnum):
    """How a rule matches resource names. ``ANY`` and ``MATCH`` are only for filters."""

    ANY = 1
    MATCH = 2
    LITERAL = 3
    PREFIXED = 4


class Operation(IntEnum):
    """What a rule allows or denies; numbers as in the protocol."""

    ANY = 1
    ALL = 2
    READ = 3
    WRITE = 4
    CREATE = 5
    DELETE = 6
    ALTER = 7
    DESCRIBE = 8
    CLUSTER_ACTION = 9
    DESCRIBE_CONFIGS = 10
    ALTER_CONFIGS = 11
    IDEMPOTENT_WRITE = 12
    CREATE_TOKENS = 13
    DESCRIBE_TOKENS = 14
    TWO_PHASE_COMMIT = 15


class Permission(IntEnum):
    """Whether a rule allows or denies; numbers as in the protocol."""

    ANY = 1
    DENY = 2
    ALLOW = 3


_O = Operation
# The operations that apply to each resource type.
OPERATIONS: Mapping[int, tuple[Operation, ...]] = {
    Resource.TOPIC: (
        _O.READ, _O.WRITE, _O.CREATE, _O.DELETE, _O.ALTER, _O.DESCRIBE, _O.DESCRIBE_CONFIGS,
        _O.ALTER_CONFIGS,
    ),
    Resource.GROUP: (_O.READ, _O.DELETE, _O.DESCRIBE, _O.DESCRIBE_CONFIGS, _O.ALTER_CONFIGS),
    Resource.CLUSTER: (
        _O.CREATE, _O.ALTER, _O.DESCRIBE, _O.CLUSTER_ACTION, _O.DESCRIBE_CONFIGS,
        _O.ALTER_CONFIGS, _O.IDEMPOTENT_WRITE,
    ),
    Resource.TRANSACTIONAL_ID: (_O.WRITE, _O.DESCRIBE, _O.TWO_PHASE_COMMIT),
    Resource.DELEGATION_TOKEN: (_O.DESCRIBE,),
    Resource.USER: (_O.CREATE_TOKENS, _O.DESCRIBE_TOKENS),
}  # fmt: skip
# Each operation is implied by any of those listed for it.
IMPLIED_BY: Mapping[int, frozenset[int]] = {
    _O.DESCRIBE: frozenset({_O.READ, _O.WRITE, _O.DELETE, _O.ALTER}),
    _O.DESCRIBE_CONFIGS: frozenset({_O.ALTER_CONFIGS}),
}


class Right(NamedTuple):
    """An operation on a resource. ``name`` is "" for any resource of the type."""

    operation: int
    resource: int
    name: str = CLUSTER_NAME


# Kafka's general rules: where it checks the key, the value is sufficient as well. CREATE and DELETE
# on the cluster apply to every topic; idempotent writes are allowed to everybody who may write to
# some topic (KIP-679).
WIDER_RIGHTS: Mapping[tuple[int, int], Right] = {
    (_O.CREATE, Resource.TOPIC): Right(_O.CREATE, Resource.CLUSTER),
    (_O.DELETE, Resource.TOPIC): Right(_O.DELETE, Resource.CLUSTER),
    (_O.IDEMPOTENT_WRITE, Resource.CLUSTER): Right(_O.WRITE, Resource.TOPIC, ""),
}


def principals(text: str) -> list[str]:
    """Principals listed in a config; separated by semicolons, as subjects contain commas."""
    return [name for name in map(str.strip, text.split(";")) if name]


class Rule(NamedTuple):
    """One ACL. ``resource``, ``pattern``, ``operation`` and ``permission`` are Kafka's numbers."""

    resource: int
    pattern: int
    name: str
    principal: str
    host: str
    operation: int
    permission: int

    def matches(self, resource: int, name: str) -> bool:
        """Whether it applies to this resource."""
        if self.resource != resource:
            return False
        if self.pattern == Pattern.PREFIXED:
            return name.startswith(self.name)
        return self.name in (name, WILDCARD)


class Filter(NamedTuple):
    """Selects rules; None and ``ANY`` match all, ``MATCH`` those that apply to the resource."""

    resource: int = Resource.ANY
    pattern: int = Pattern.ANY
    name: str | None = None
    principal: str | None = None
    host: str | None = None
    operation: int = Operation.ANY
    permission: int = Permission.ANY

    @property
    def is_one_rule(self) -> bool:
        """Whether all fields are specific, so that it matches only one `Rule`."""
        kinds = (self.resource, self.pattern, self.operation, self.permission)
        return None not in self and Operation.ANY not in kinds and self.pattern != Pattern.MATCH

    def takes(self, rule: Rule) -> bool:
        return (
            self.resource in (Resource.ANY, rule.resource)
            and self._names(rule)
            and self.principal in (None, rule.principal)
            and self.host in (None, rule.host)
            and self.operation in (Operation.ANY, rule.operation)
            and self.permission in (Permission.ANY, rule.permission)
        )

    def _names(self, rule: Rule) -> bool:
        if self.pattern == Pattern.MATCH:
            return self.name is None or rule.matches(rule.resource, self.name)
        return self.pattern in (Pattern.ANY, rule.pattern) and self.name in (None, rule.name)


_PATTERNS_OF_RULES = frozenset({Pattern.LITERAL, Pattern.PREFIXED})
_PERMISSIONS_OF_RULES = frozenset({Permission.DENY, Permission.ALLOW})
_OPERATIONS_OF_RULES = frozenset(Operation) - {Operation.ANY}


def problem_of(rule: Rule) -> str:
    """Why a rule cannot be added, or ""."""
    if rule.resource not in OPERATIONS:
        return f"Invalid resourceType {_called(Resource, rule.resource)}"
    if rule.pattern not in _PATTERNS_OF_RULES:
        return f"Invalid patternType {_called(Pattern, rule.pattern)}"
    if rule.operation not in _OPERATIONS_OF_RULES:
        return f"Invalid operation {_called(Operation, rule.operation)}"
    if rule.permission not in _PERMISSIONS_OF_RULES:
        return f"Invalid permissionType {_called(Permission, rule.permission)}"
    if not rule.name:
        return "Give the resource a name"
    if rule.resource == Resource.CLUSTER and rule.name != CLUSTER_NAME:
        return f"A rule for the cluster must have the resource name {CLUSTER_NAME}"
    if ":" not in rule.principal:
        return f"The principal `{rule.principal}` has no type: write User:NAME"
    if not rule.host:
        return f"The host is empty: write {ANY_HOST} for all"
    return ""


def problem_of_filter(wanted: Filter) -> str:
    """Why this is not a valid filter, or ""."""
    for kind, value in (
        (Resource, wanted.resource),
        (Pattern, wanted.pattern),
        (Operation, wanted.operation),
        (Permission, wanted.permission),
    ):
        if value not in set(kind):
            return f"Unknown {kind.__name__.lower()} {value}"
    return ""


def _called(kind: type[IntEnum], value: int) -> str:
    return kind(value).name if value in set(kind) else "UNKNOWN"


def words(value: IntEnum) -> str:
    """``DESCRIBE_CONFIGS`` → ``DescribeConfigs``, as Kafka writes it."""
    return "".join(part.capitalize() for part in value.name.split("_"))
