"""ACLs: their rules, and a comparison with a simple implementation that checks every ACL each
time."""

from __future__ import annotations

import itertools
import random
import tracemalloc
from collections.abc import Sequence
from ipaddress import ip_address, ip_network

import pytest

from dev.support.tiers import quick_first
from pegel.security.acl.authorizer import (
    BY_RULE,
    NO_RULE,
    NO_RULE_ALLOWS,
    SUPER_USER,
    Authorizer,
)
from pegel.security.acl.hosts import canonical, includes, problem_of_host
from pegel.security.acl.rules import (
    CLUSTER_NAME,
    Filter,
    Operation,
    Pattern,
    Permission,
    Resource,
    Right,
    Rule,
    problem_of,
)

Op, P = Operation, Permission
ALICE, HOME = "User:alice", "10.0.0.7"


def rule(
    operation: Operation = Op.READ,
    name: str = "orders",
    *,
    who: str = ALICE,
    host: str = "*",
    permission: Permission = P.ALLOW,
    pattern: Pattern = Pattern.LITERAL,
    resource: Resource = Resource.TOPIC,
) -> Rule:
    return Rule(resource, pattern, name, who, host, operation, permission)


def may(
    rules: Sequence[Rule], operation: Operation, name: str = "orders", who: str = ALICE
) -> bool:
    return Authorizer(rules=rules).allows(who, HOME, operation, Resource.TOPIC, name)


def test_nothing_is_allowed_without_an_acl() -> None:
    assert not may([], Op.READ)
    assert may([rule()], Op.READ)
    assert not may([rule()], Op.WRITE)
    assert not may([rule()], Op.READ, "order")
    assert not may([rule()], Op.READ, who="User:bob")


@pytest.mark.parametrize("operation", [Op.READ, Op.WRITE, Op.DELETE, Op.ALTER])
def test_other_operations_imply_describe(operation: Operation) -> None:
    assert may([rule(operation)], Op.DESCRIBE)
    assert not may([rule(operation)], Op.DESCRIBE_CONFIGS)
    denied = [rule(Op.DESCRIBE), rule(operation, permission=P.DENY)]
    assert may(denied, Op.DESCRIBE), "to deny the one does not deny the other"


def test_alter_configs_implies_describe_configs() -> None:
    assert may([rule(Op.ALTER_CONFIGS)], Op.DESCRIBE_CONFIGS)
    assert not may([rule(Op.ALTER_CONFIGS)], Op.DESCRIBE)


def test_deny_takes_precedence_over_every_allow() -> None:
    everywhere = [rule(Op.ALL, "*", who="User:*")]
    assert may(everywhere, Op.READ)
    for denied in (
        rule(permission=P.DENY),
        rule(name="*", permission=P.DENY),
        rule(name="ord", pattern=Pattern.PREFIXED, permission=P.DENY),
        rule(who="User:*", permission=P.DENY),
        rule(Op.ALL, permission=P.DENY),
    ):
        assert not may([*everywhere, denied], Op.READ)


def test_super_users_are_never_denied() -> None:
    rights = Authorizer([ALICE], rules=[rule(Op.ALL, "*", who="User:*", permission=P.DENY)])
    assert rights.allows(ALICE, HOME, Op.WRITE, Resource.TOPIC, "orders")
    assert rights.decide(ALICE, HOME, Op.WRITE, Resource.TOPIC, "orders").reason == SUPER_USER
    assert not rights.allows("User:bob", HOME, Op.WRITE, Resource.TOPIC, "orders")


def test_allow_everyone_applies_only_to_resources_without_acls() -> None:
    rights = Authorizer(open_without_rules=True)
    assert rights.decide("User:bob", HOME, Op.READ, Resource.TOPIC, "orders") == (
        True,
        NO_RULE,
        None,
    )
    rights.add(rule())
    decision = rights.decide("User:bob", HOME, Op.READ, Resource.TOPIC, "orders")
    assert decision == (False, NO_RULE_ALLOWS, None)
    assert rights.allows("User:bob", HOME, Op.READ, Resource.TOPIC, "others")


@pytest.mark.parametrize(
    ("host", "address", "expected"),
    [
        ("*", "10.0.0.7", True),
        ("10.0.0.7", "10.0.0.7", True),
        ("10.0.0.7", "::ffff:10.0.0.7", True),
        ("10.0.0.0/24", "10.0.0.0", True),
        ("10.0.0.9/24", "10.0.0.255", True),
        ("10.0.0.0/24", "10.0.1.0", False),
        ("0.0.0.0/0", "::1", False),
        ("2001:db8::/32", "2001:db8:ffff::1", True),
        ("2001:db8::/32", "2001:db9::1", False),
        ("0:0:0:0:0:0:0:1", "::1", True),
        ("fe80::1", "fe80::1%eth0", True),
    ],
)
def test_hosts(host: str, address: str, expected: bool) -> None:
    assert includes(host, canonical(address)) == expected
    assert not problem_of_host(host)


@pytest.mark.parametrize(
    "host", ["10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "10.0.0.0/255.0.0.0", "example.com/8", "/8"]
)
def test_an_invalid_address_range_is_rejected(host: str) -> None:
    assert "Invalid CIDR notation" in problem_of_host(host)


@pytest.mark.parametrize("host", ["example.com", "localhost", "10.0.0", "10.0.0.*", ""])
def test_an_acl_for_an_invalid_address_is_rejected(host: str) -> None:
    """It would match nobody, which is worst if it denies something."""
    assert "is not an IP address" in problem_of_host(host)
    assert not includes(host, "10.0.0.7"), "an earlier release took such rules"


@pytest.mark.parametrize("operation", [Op.CREATE, Op.DELETE])
def test_an_acl_on_the_cluster_applies_to_every_topic(operation: Operation) -> None:
    on_topic = Right(operation, Resource.TOPIC, "orders")
    here = {"resource": Resource.CLUSTER, "name": CLUSTER_NAME}
    denied = rule(operation, permission=P.DENY)
    for own in (rule(Op.ALL, **here), rule(operation, **here)):
        decision = Authorizer(rules=[own, denied]).explain(ALICE, HOME, on_topic)
        assert decision == (True, BY_RULE, own)
    for other in (rule(Op.ALTER, **here), rule(Op.ALL, **here, permission=P.DENY)):
        assert not Authorizer(rules=[other]).explain(ALICE, HOME, on_topic).allowed
        decision = Authorizer(rules=[other, rule(operation)]).explain(ALICE, HOME, on_topic)
        assert decision == (True, BY_RULE, rule(operation))
    is_open = Authorizer(rules=[denied], open_without_rules=True)
    assert is_open.explain(ALICE, HOME, on_topic) == (
        True,
        "there is no rule for the cluster",
        None,
    )


def test_any_topic() -> None:
    """KIP-679: an idempotent producer needs write access to any topic."""

    def somewhere(*rules: Rule) -> bool:
        authorizer, right = Authorizer(rules=rules), Right(Op.WRITE, Resource.TOPIC, "")
        found = authorizer.has(ALICE, HOME, right)
        # Either of two rights is enough: this is the other one.
        explained = authorizer.explain(ALICE, HOME, Right(Op.IDEMPOTENT_WRITE, Resource.CLUSTER))
        assert explained.allowed == found
        return found

    write = rule(Op.WRITE)
    assert not somewhere()
    assert somewhere(write)
    assert not somewhere(rule(Op.READ))
    assert not somewhere(write, rule(Op.WRITE, permission=P.DENY))
    assert not somewhere(write, rule(Op.WRITE, "o", pattern=Pattern.PREFIXED, permission=P.DENY))
    assert somewhere(write, rule(Op.WRITE, "orders1", permission=P.DENY))
    assert not somewhere(write, rule(Op.ALL, "*", permission=P.DENY))
    assert somewhere(rule(Op.WRITE, "*"), rule(Op.WRITE, permission=P.DENY))


def test_error_messages_are_those_of_kafka() -> None:
    assert not problem_of(rule())
    assert "has no type" in problem_of(rule(who="alice"))
    assert "Give the resource a name" in problem_of(rule(name=""))
    assert "kafka-cluster" in problem_of(rule(resource=Resource.CLUSTER))
    assert problem_of(rule(Op.ANY)) == "Invalid operation ANY"
    assert problem_of(rule()._replace(operation=99)) == "Invalid operation UNKNOWN"
    assert problem_of(rule(permission=P.ANY)) == "Invalid permissionType ANY"
    assert problem_of(rule(pattern=Pattern.MATCH)) == "Invalid patternType MATCH"
    assert problem_of(rule(resource=Resource.ANY)) == "Invalid resourceType ANY"


# -- against a rule of one look


def naive(rules: Sequence[Rule], asked: tuple[str, str, int, int, str], open_: bool) -> bool:
    who, address, operation, resource, name = asked
    about = [
        r
        for r in rules
        if r.resource == resource
        and (name.startswith(r.name) if r.pattern == Pattern.PREFIXED else r.name in (name, "*"))
    ]
    if not about:
        return open_
    implied = {
        Op.DESCRIBE: {Op.READ, Op.WRITE, Op.DELETE, Op.ALTER, Op.DESCRIBE},
        Op.DESCRIBE_CONFIGS: {Op.ALTER_CONFIGS, Op.DESCRIBE_CONFIGS},
    }
    verdicts = set()
    for r in about:
        fits = {operation, Op.ALL}
        if r.permission == P.ALLOW:
            fits |= implied.get(Op(operation), set())
        here = r.host == "*" or r.host == address
        if "/" in r.host:
            here = ip_address(address) in ip_network(r.host)
        if r.principal in (who, "User:*") and here and r.operation in fits:
            verdicts.add(r.permission)
    return verdicts == {P.ALLOW}


@pytest.mark.parametrize("seed", quick_first(range(30), quick=6))
def test_every_decision_matches_the_simple_implementation(seed: int) -> None:
    dice = random.Random(seed)
    users = ["User:a", "User:b", "User:*"]
    names = ["a", "ab", "abc", "b", "*"]
    hosts = ["*", "10.0.0.1", "10.0.0.2", "10.0.0.0/31"]
    operations = [Op.READ, Op.WRITE, Op.ALL, Op.DESCRIBE, Op.ALTER_CONFIGS, Op.DESCRIBE_CONFIGS]
    kinds = [Resource.TOPIC, Resource.GROUP]
    open_ = dice.random() < 0.5
    rights = Authorizer(open_without_rules=open_)
    rules: dict[Rule, None] = {}
    for _ in range(60):
        if rules and dice.random() < 0.4:
            gone = dice.choice(list(rules))
            del rules[gone]
            rights.remove(gone)
        else:
            made = Rule(
                dice.choice(kinds),
                dice.choice([Pattern.LITERAL, Pattern.PREFIXED]),
                dice.choice(names),
                dice.choice(users),
                dice.choice(hosts),
                dice.choice(operations),
                dice.choice([P.ALLOW, P.ALLOW, P.DENY]),
            )
            rules[made] = None
            rights.add(made)
        assert len(rights) == len(rules)
        for _ in range(20):
            asked = (
                dice.choice(users[:2]),
                dice.choice(hosts[1:3]),
                dice.choice([o for o in operations if o != Op.ALL]),
                dice.choice(kinds),
                dice.choice([*names[:-1], "c"]),
            )
            assert rights.allows(*asked) == naive(list(rules), asked, open_), asked
    for gone in list(rules):
        rights.remove(gone)
    assert (rights._rules, rights._places, len(rights)) == ({}, {}, 0)


def test_filters_select_matching_acls() -> None:
    rules = [
        rule(),
        rule(name="*"),
        rule(name="ord", pattern=Pattern.PREFIXED),
        rule(name="others"),
        rule(resource=Resource.GROUP),
    ]
    everything = Filter()
    assert all(map(everything.takes, rules))
    about = Filter(Resource.TOPIC, Pattern.MATCH, "orders")
    assert list(map(about.takes, rules)) == [True, True, True, False, False]
    literal = Filter(Resource.TOPIC, Pattern.LITERAL, "orders")
    assert list(map(literal.takes, rules)) == [True, False, False, False, False]
    for field, value in (
        ("principal", "User:bob"),
        ("host", "10.0.0.1"),
        ("operation", Op.WRITE),
        ("permission", P.DENY),
    ):
        assert not any(map(Filter(**{field: value}).takes, rules))


def test_the_cost_does_not_depend_on_the_acls_of_others() -> None:
    """Counted, not timed: with ten thousand ACLs, only those of the user are examined."""
    rights = Authorizer()
    for number, operation in itertools.product(range(5_000), (Op.READ, Op.WRITE)):
        rights.add(rule(operation, f"topic-{number}", who=f"User:{number}"))
        rights.add(rule(operation, "shared", who=f"User:{number}"))
    looked: list[Rule] = []
    places = rights._rules

    class Watched(dict):  # type: ignore[type-arg]
        def get(self, key: object, default: object = None) -> object:
            found = places.get(key, {})  # type: ignore[call-overload]
            looked.extend(r for who in ("User:7", "User:*") for r in found.get(who, ()))
            return found

    rights._rules = Watched(places)  # type: ignore[assignment]
    assert rights.allows("User:7", HOME, Op.WRITE, Resource.TOPIC, "shared")
    assert len(looked) == 2
    assert rights.allows("User:7", HOME, Op.WRITE, Resource.TOPIC, "shared")
    assert len(looked) == 2, "remembered"


def test_decisions_about_long_names_are_not_cached() -> None:
    """Users without any rights can still send requests, with names of any length."""
    authorizer = Authorizer(rules=[rule(name="a", pattern=Pattern.PREFIXED)])
    tracemalloc.start()
    try:
        for n in range(100):
            name = f"{'ab'[n % 2]}{n}" + "x" * 100_000
            assert authorizer.allows(ALICE, HOME, Op.READ, Resource.TOPIC, name) == (n % 2 == 0)
        assert tracemalloc.get_traced_memory()[0] < 1_000_000
    finally:
        tracemalloc.stop()


WRITER = Rule(
    Resource.TOPIC, Pattern.LITERAL, "orders", "User:a", "::1", Operation.WRITE, Permission.ALLOW
)
ANY_TOPIC = Right(Operation.WRITE, Resource.TOPIC, "")


def test_a_request_for_an_empty_name_does_not_decide_about_any_topic() -> None:
    authorizer = Authorizer(rules=[WRITER])
    for _ in range(2):
        assert not authorizer.allows("User:a", "::1", *ANY_TOPIC)
        assert authorizer.has("User:a", "::1", ANY_TOPIC)
        assert not authorizer.has("User:b", "::1", ANY_TOPIC)


@pytest.mark.parametrize(
    ("change", "is_allowed"),
    [
        ({}, False),
        ({"name": "*"}, False),
        ({"name": "o", "pattern": Pattern.PREFIXED}, False),
        ({"pattern": Pattern.PREFIXED}, False),
        ({"name": "o"}, True),
        ({"host": "::2"}, True),
        ({"operation": Operation.READ}, True),
        ({"resource": Resource.GROUP}, True),
    ],
)
def test_some_topic_is_allowed_unless_a_denial_covers_it(change, is_allowed) -> None:
    authorizer = Authorizer(rules=[WRITER._replace(permission=Permission.DENY, **change), WRITER])
    assert authorizer.has("User:a", "0::1%lo", ANY_TOPIC) == is_allowed
    decision = authorizer.explain(
        "User:a", "::1", Right(Operation.IDEMPOTENT_WRITE, Resource.CLUSTER)
    )
    assert decision == ((True, BY_RULE, WRITER) if is_allowed else (False, NO_RULE, None))


def test_each_decision_has_its_reason() -> None:
    denial = WRITER._replace(principal="User:b", permission=Permission.DENY)
    authorizer = Authorizer(["User:root"], rules=[WRITER, denial])
    right = ANY_TOPIC._replace(name="orders")
    assert [
        authorizer.explain(f"User:{name}", "::1", right) for name in ("root", "a", "b", "c")
    ] == [
        (True, SUPER_USER, None),
        (True, BY_RULE, WRITER),
        (False, BY_RULE, denial),
        (False, NO_RULE_ALLOWS, None),
    ]


def test_a_range_does_not_include_an_unknown_address() -> None:
    assert not includes("0.0.0.0/0", "unknown")
