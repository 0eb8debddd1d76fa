"""ACLs as people write and read them: ``alice`` may ``read`` the topics ``orders-*``.

Turns the arguments of `pegel rights` and ``client.admin`` into rules, and rules into sentences.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterator
from typing import NamedTuple

from pegel.security.acl.hosts import ANY_HOST, problem_of_host
from pegel.security.acl.rules import (
    CLUSTER_NAME,
    EVERYBODY,
    OPERATIONS,
    WILDCARD,
    Operation,
    Pattern,
    Permission,
    Resource,
    Rule,
    problem_of,
)

# The word for each resource type.
KINDS = {
    Resource.TOPIC: "topic",
    Resource.GROUP: "group",
    Resource.TRANSACTIONAL_ID: "transaction",
    Resource.CLUSTER: "cluster",
}
# Operations that can be granted on one of these resources.
GIVEN = sorted({operation for kind in KINDS for operation in OPERATIONS[kind]} | {Operation.ALL})
_VERBS = {
    Operation.ALL: "do everything with",
    Operation.READ: "read",
    Operation.WRITE: "write to",
    Operation.CLUSTER_ACTION: "act as a broker of",
    Operation.DESCRIBE_CONFIGS: "describe the settings of",
    Operation.ALTER_CONFIGS: "alter the settings of",
    Operation.IDEMPOTENT_WRITE: "write idempotently to",
    Operation.TWO_PHASE_COMMIT: "prepare and commit",
}


class ResourceSelection(NamedTuple):
    """One resource, or several of a type, as a rule specifies them."""

    resource: Resource
    pattern: Pattern
    name: str


def principal(user: str) -> str:
    """``alice`` → ``User:alice``; ``*`` means everybody. Raises ValueError."""
    if not user:
        raise ValueError("the user name is empty")
    return user if user.startswith("User:") else f"User:{user}"


def operation(text: str) -> Operation:
    """``describe-configs``, in any spelling. Raises ValueError listing the valid ones."""
    wanted = text.replace("_", "-").lower()
    known = {spelled(one): one for one in GIVEN}
    known |= {name.replace("-", ""): one for name, one in known.items()}
    if wanted in known:
        return known[wanted]
    near = difflib.get_close_matches(wanted, known, 1)
    there = ", ".join(map(spelled, GIVEN))
    hint = f": did you mean {near[0]!r}?" if near else f"; the operations are {there}"
    raise ValueError(f"there is no operation {text!r}{hint}")


def spelled(operation: Operation) -> str:
    """``DESCRIBE_CONFIGS`` → ``describe-configs``."""
    return operation.name.lower().replace("_", "-")


def named(
    topic: str | None = None,
    group: str | None = None,
    transaction: str | None = None,
    *,
    cluster: bool = False,
    exact: bool = False,
) -> list[ResourceSelection]:
    """The resources: ``orders``, ``orders-*`` for all with this prefix, ``*`` for all.

    ``exact``: an asterisk is part of the name. Raises ValueError.
    """
    given = {Resource.TOPIC: topic, Resource.GROUP: group, Resource.TRANSACTIONAL_ID: transaction}
    found = []
    for resource, name in given.items():
        if name is None:
            continue
        if not name:
            raise ValueError(f"the name of the {KINDS[resource]} is empty")
        if name != WILDCARD and name.endswith(WILDCARD) and not exact:
            found.append(ResourceSelection(resource, Pattern.PREFIXED, name[:-1]))
        else:
            found.append(ResourceSelection(resource, Pattern.LITERAL, name))
    if cluster:
        found.append(ResourceSelection(Resource.CLUSTER, Pattern.LITERAL, CLUSTER_NAME))
    return found


def rules(
    user: str, what: Operation, on: list[ResourceSelection], host: str, permission: Permission
) -> Iterator[Rule]:
    """One rule per resource. Raises ValueError if the operation does not apply to one of them."""
    if not on:
        raise ValueError("name a topic, a group, a transactional id or the cluster")
    for resource, pattern, name in on:
        if what not in (Operation.ALL, *OPERATIONS[resource]):
            could = ", ".join(map(spelled, OPERATIONS[resource]))
            kind = KINDS[resource]
            raise ValueError(f'"{spelled(what)}" does not apply to a {kind}; use {could}')
        rule = Rule(
            resource=resource,
            pattern=pattern,
            name=name,
            principal=principal(user),
            host=host,
            operation=what,
            permission=permission,
        )
        if problem := problem_of(rule) or problem_of_host(host):
            raise ValueError(problem)
        yield rule


def sentence(rule: Rule) -> str:
    """``alice may read the topics that begin with 'orders-', from 10.0.0.0/8``."""
    who = "everybody" if rule.principal == EVERYBODY else rule.principal.removeprefix("User:")
    may = "may" if rule.permission == Permission.ALLOW else "may not"
    place = "" if rule.host == ANY_HOST else f", from {rule.host}"
    verb = _VERBS.get(Operation(rule.operation)) or spelled(Operation(rule.operation))
    return f"{who} {may} {verb} {about(rule)}{place}"


def about(rule: Rule) -> str:
    """``topic orders``, ``all topics``."""
    if rule.resource == Resource.CLUSTER:
        return "the cluster"
    kind = KINDS.get(Resource(rule.resource)) or words_of(rule.resource)
    if rule.pattern == Pattern.PREFIXED:
        return f"the {kind}s that begin with {rule.name!r}"
    return f"all {kind}s" if rule.name == WILDCARD else f"{kind} {rule.name}"


def words_of(resource: int) -> str:
    return Resource(resource).name.lower().replace("_", " ")
