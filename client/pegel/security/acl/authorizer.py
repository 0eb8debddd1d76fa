"""Evaluates ACLs by Kafka's rules: deny takes precedence, and without a rule nothing is allowed.

Decisions are cached until a rule changes. The cost of an uncached decision depends on the number of
rules for this user and resource, not on the total.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from pegel.security.acl.hosts import canonical, includes
from pegel.security.acl.rules import (
    EVERYBODY,
    IMPLIED_BY,
    WIDER_RIGHTS,
    WILDCARD,
    Operation,
    Pattern,
    Permission,
    Right,
    Rule,
)

# How many decisions to cache, and the longest name in them: topic names cannot be longer, but
# clients may ask for any name. A decision then takes at most about 500 bytes.
MAX_REMEMBERED = 10_000
MAX_REMEMBERED_NAME = 249
SUPER_USER = "super user"
BY_RULE = "rule"
# Stands for any name without a rule of its own; Apache Kafka uses the same one.
_SOME_NAME = "hardcode"
NO_RULE_ALLOWS = "there are rules for this resource, and none of them allows it"
NO_RULE = "there is no rule for this resource"

_Place = tuple[int, int, str]  # resource type, pattern, name


class Decision(NamedTuple):
    """Whether an operation is allowed, and why.

    ``rule`` is the deciding rule if ``reason`` is ``BY_RULE``.
    """

    allowed: bool
    reason: str
    rule: Rule | None = None


class Authorizer:
    """Decides by a set of ACLs who may do what.

    ``open_without_rules``: everybody may use resources that have no rules.
    """

    def __init__(
        self,
        super_users: Iterable[str] = (),
        *,
        open_without_rules: bool = False,
        rules: Iterable[Rule] = (),
    ) -> None:
        self.super_users = frozenset(super_users)
        self.open_without_rules = open_without_rules
        # By resource, then by principal.
        self._rules: dict[_Place, dict[str, dict[Rule, None]]] = {}
        self._places: dict[str, dict[_Place, None]] = {}  # by principal
        self._lengths: dict[int, Counter[int]] = {}  # of prefixes, by resource type
        self._remembered: dict[tuple[str, str, int, int, str | None], bool] = {}
        self._count = 0
        for rule in rules:
            self.add(rule)

    def __len__(self) -> int:
        return self._count

    # -- rules

    def add(self, rule: Rule) -> None:
        """Adding a rule twice has no effect."""
        place = (rule.resource, rule.pattern, rule.name)
        if place not in self._rules and rule.pattern == Pattern.PREFIXED:
            self._lengths.setdefault(rule.resource, Counter())[len(rule.name)] += 1
        own = self._rules.setdefault(place, {}).setdefault(rule.principal, {})
        if rule not in own:
            own[rule] = None
            self._places.setdefault(rule.principal, {})[place] = None
            self._count += 1
            self._remembered.clear()

    def remove(self, rule: Rule) -> None:
        """Has no effect if the rule does not exist."""
        place = (rule.resource, rule.pattern, rule.name)
        there = self._rules.get(place, {})
        own = there.get(rule.principal, {})
        if rule not in own:
            return
        self._count -= 1
        self._remembered.clear()
        del own[rule]
        if own:
            return
        del there[rule.principal]
        del self._places[rule.principal][place]
        if not self._places[rule.principal]:
            del self._places[rule.principal]
        if not there:
            del self._rules[place]
            if rule.pattern == Pattern.PREFIXED:
                lengths = self._lengths[rule.resource]
                lengths[len(rule.name)] -= 1
                if not lengths[len(rule.name)]:
                    del lengths[len(rule.name)]

    # -- decisions

    def allows(
        self, principal: str, address: str, operation: int, resource: int, name: str
    ) -> bool:
        """Whether a principal at this address may perform an operation on a resource."""
        if principal in self.super_users:
            return True
        asked = (principal, address, operation, resource, name)
        if len(name) > MAX_REMEMBERED_NAME:
            return self.decide(*asked).allowed
        known = self._remembered.get(asked)
        if known is None:
            if len(self._remembered) >= MAX_REMEMBERED:
                self._remembered.clear()
            known = self._remembered[asked] = self.decide(*asked).allowed
        return known

    def decide(
        self, principal: str, address: str, operation: int, resource: int, name: str
    ) -> Decision:
        """Like ``allows``, with the reason."""
        if principal in self.super_users:
            return Decision(True, SUPER_USER)
        address = canonical(address)
        allowed: Rule | None = None
        about = False
        for place in self._about(resource, name):
            there = self._rules.get(place)
            if there is None:
                continue
            about = True
            for who in (principal, EVERYBODY):
                for rule in there.get(who, ()):
                    if not _speaks_of(rule, operation) or not includes(rule.host, address):
                        continue
                    if rule.permission == Permission.DENY:
                        return Decision(False, BY_RULE, rule)
                    allowed = allowed or rule
        if allowed is not None:
            return Decision(True, BY_RULE, allowed)
        if about:
            return Decision(False, NO_RULE_ALLOWS)
        return Decision(self.open_without_rules, NO_RULE)

    def _about(self, resource: int, name: str) -> Iterator[_Place]:
        """All places with rules that may match this resource."""
        yield resource, Pattern.LITERAL, name
        if name != WILDCARD:
            yield resource, Pattern.LITERAL, WILDCARD
        for length in self._lengths.get(resource, ()):
            if length <= len(name):
                yield resource, Pattern.PREFIXED, name[:length]

    def has(self, principal: str, address: str, right: Right) -> bool:
        """Like ``allows``; a right without a name means any resource of its type."""
        if right.name:
            return self.allows(principal, address, *right)
        # A client can ask for a resource with an empty name, which is another question.
        asked = (principal, address, right.operation, right.resource, None)
        known = self._remembered.get(asked)
        if known is None:
            known = self._remembered[asked] = self._decide_any(principal, address, right).allowed
        return known

    def explain(self, principal: str, address: str, right: Right) -> Decision:
        """The decision of a broker that checks this right; a wider one is sufficient."""
        other = WIDER_RIGHTS.get(right[:2])
        if other is not None:
            decide = self._decide if other.name else self._decide_any
            decision = decide(principal, address, other)
            if decision.reason == NO_RULE:
                kind = "the cluster" if other.name else "topics"
                decision = decision._replace(reason=f"there is no rule for {kind}")
            if decision.allowed:
                return decision
        return self._decide(principal, address, right)

    def _decide(self, principal: str, address: str, right: Right) -> Decision:
        return self.decide(principal, address, *right)

    def _decide_any(self, principal: str, address: str, right: Right) -> Decision:
        """Whether the operation may be allowed on any resource of this type (KIP-679).

        An allow rule counts unless a deny rule covers everything that it allows.
        """
        operation, resource, _ = right
        decision = self.decide(principal, address, operation, resource, _SOME_NAME)
        if decision.allowed:
            return decision
        address = canonical(address)
        allowed: dict[_Place, Rule] = {}
        denied: dict[_Place, Rule] = {}
        for who in (principal, EVERYBODY):
            for place in self._places.get(who, ()):
                if place[0] != resource:
                    continue
                for rule in self._rules[place][who]:
                    if rule.operation in (operation, Operation.ALL) and includes(
                        rule.host, address
                    ):
                        found = denied if rule.permission == Permission.DENY else allowed
                        found.setdefault(place, rule)
        everything = (resource, Pattern.LITERAL, WILDCARD)
        if everything in denied:
            return Decision(False, BY_RULE, denied[everything])
        for place, rule in allowed.items():
            if place == everything or not _is_denied(place, denied):
                return Decision(True, BY_RULE, rule)
        return decision


def _speaks_of(rule: Rule, operation: int) -> bool:
    if rule.operation in (operation, Operation.ALL):
        return True
    implied_by = IMPLIED_BY.get(operation)
    return (
        implied_by is not None
        and rule.permission == Permission.ALLOW
        and rule.operation in implied_by
    )


def _is_denied(place: _Place, denied: Collection[_Place]) -> bool:
    resource, _, name = place
    return place in denied or any(
        (resource, Pattern.PREFIXED, name[:length]) in denied for length in range(1, len(name) + 1)
    )
