"""ACLs, as the controller checks and stores them."""

from __future__ import annotations

from unittest import mock

import msgpack

from pegel.protocol.errors import ErrorCode
from pegel.security.acl.rules import (
    Filter,
    Operation,
    Pattern,
    Permission,
    Resource,
    Rule,
)
from pegel_controller.control import rights
from pegel_controller.metadata import MetadataImage, decode_snapshot, encode_snapshot
from pegel_controller.metadata.history import CONFIG_CHANGED
from pegel_controller.metadata.rights import kept, key_of, rule_of
from pegel_controller.rpc.rights_messages import AlterRightsRequest, AlterRightsResponse
from tests.controller.control.harness import Harness

READ = Rule(
    Resource.TOPIC, Pattern.LITERAL, "orders", "User:alice", "*", Operation.READ, Permission.ALLOW
)
WRITE = READ._replace(operation=Operation.WRITE)
STRANGE = READ._replace(
    resource=Resource.TRANSACTIONAL_ID, name="a b%20\n*ü", principal="User:CN=A, O=B 100 %"
)


def rules(image: MetadataImage) -> list[Rule]:
    return sorted(map(rule_of, kept(image)))


def alter(h: Harness, *add: Rule, remove: tuple[Filter, ...] = ()) -> AlterRightsResponse:
    request = AlterRightsRequest(tuple(map(tuple, add)), tuple(map(tuple, remove)))
    response = h.commit(h.controller.alter_rights(h.now, request)).response
    assert isinstance(response, AlterRightsResponse)
    return AlterRightsResponse.from_wire(msgpack.unpackb(msgpack.packb(response.to_wire())))


def test_acls_are_added_and_deleted() -> None:
    h = Harness()
    assert [r.error for r in alter(h, WRITE, READ, STRANGE, READ).added] == [0] * 4
    assert rules(h.image) == [READ, WRITE, STRANGE]
    index = h.index
    alter(h, READ)
    assert h.index == index, "what is there needs no record"
    assert rules(decode_snapshot(encode_snapshot(h.image))) == rules(h.image)
    (gone,) = alter(h, remove=(Filter(operation=Operation.READ),)).removed
    assert [Rule(*fields) for fields in gone.removed] == [READ, STRANGE]
    assert rules(h.image) == [WRITE]
    (gone,) = alter(h, remove=(Filter(),)).removed
    assert (len(gone.removed), h.image.configs.keys()) == (1, {(4, ""), (102, "")})


def test_acl_keys_are_readable_and_can_be_parsed() -> None:
    assert key_of(READ) == "allow User:alice read topic literal orders *"
    assert rule_of(key_of(STRANGE)) == STRANGE
    h = Harness()
    alter(h, READ)
    event = list(h.controller.history.events)[-1]
    assert (event.kind, event.detail) == (CONFIG_CHANGED, f"added: {key_of(READ)}")


def test_an_invalid_acl_does_not_affect_the_others() -> None:
    h = Harness()
    wrong = [
        READ._replace(principal="alice"),
        READ._replace(host="10.0.0.0/64"),
        READ._replace(operation=99),
        READ._replace(name="x" * rights.MAX_RULE_BYTES),
    ]
    answer = alter(h, *wrong, READ, remove=(Filter(resource=99), Filter()))
    assert [r.error for r in answer.added] == [ErrorCode.INVALID_REQUEST] * 4 + [0]
    assert all(r.message for r in answer.added[:4])
    assert [r.error for r in answer.removed] == [ErrorCode.INVALID_REQUEST, 0]
    assert rules(h.image) == [READ]


def test_acls_have_limits() -> None:
    h = Harness()
    many = [READ._replace(name=str(number)) for number in range(4)]
    with mock.patch.object(rights, "MAX_RULES", 2):
        first, second, third, again = alter(h, *many[:3], many[0]).added
        assert (first.error, second.error, again.error) == (0, 0, 0)
        assert "2 rules, the maximum" in third.message
        alter(h, many[2], remove=(Filter(name="0"),))
        assert [rule.name for rule in rules(h.image)] == ["1", "2"]
    with mock.patch.object(rights, "MAX_CHANGES", 1):
        assert "more than 1 rules" in alter(h, *many[:2]).added[1].message
        assert "more than 1 rules" in alter(h, remove=(Filter(),)).removed[0].message
    assert [rule.name for rule in rules(h.image)] == ["0", "1", "2"]


def test_exact_filters_delete_acls_without_scanning_the_others() -> None:
    """Tools delete hundreds at once, and the active controller does nothing else meanwhile."""
    h = Harness()
    there = [READ._replace(name=f"orders-{n}") for n in range(300)]
    alter(h, *there)
    several = there[0]._replace(operation=Operation.ANY)
    whole = [Filter(*rule) for rule in there[:50]]
    with mock.patch.object(rights, "rule_of", wraps=rule_of) as looked_at:
        removed = alter(h, remove=(*whole, Filter(*WRITE))).removed
    assert [list(result.removed) for result in removed] == [*([r[:]] for r in there[:50]), []]
    assert looked_at.call_count == 50
    assert rules(h.image) == sorted(there[50:])
    alter(h, *there)
    assert len(alter(h, remove=(Filter(*several),)).removed[0].removed) == 1


def test_filters_with_a_name_or_principal_look_only_at_their_own_rules() -> None:
    h = Harness()
    added = [READ._replace(name=f"t{n}", principal=f"User:{n}") for n in range(100)]
    alter(h, *added)
    filters = [Filter(name=rule.name) for rule in added[:50]]
    filters += [Filter(principal=rule.principal) for rule in added[50:]]
    with mock.patch.object(Filter, "takes", autospec=True, side_effect=Filter.takes) as takes:
        results = alter(h, remove=tuple(filters)).removed
    assert [Rule(*fields) for result in results for fields in result.removed] == added
    assert takes.call_count == len(added)
