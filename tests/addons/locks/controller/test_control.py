"""Transactions and sessions of shared state, decided by the pure controller."""

from __future__ import annotations

from dataclasses import replace
from random import Random
from typing import Any

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.protocol.shared_state import (
    EVERYTHING,
    CompareOperator,
    CompareTarget,
    OperationKind,
    Order,
)
from pegel_addons.locks.controller.extension import LOCKS_EXTENSION
from pegel_addons.locks.controller.limits import REPEATED_WITHIN, StateLimits
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ChangeStateResponse,
    CloseStateSessionRequest,
    OpenStateSessionRequest,
)
from pegel_addons.locks.controller.shared_state import KEY_COST, state_of
from pegel_addons.locks.controller.transaction import ENTRIES_MAX, StateCompare, StateOperation
from pegel_controller.control.controller import Controller
from pegel_controller.metadata.answers import EXTENSION_ANSWER_BYTES_MAX, EXTENSION_ANSWERS_MAX
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.features import NOT_OFFERED, level_of
from pegel_controller.metadata.records import EntryTimeRecord, decode_records, encode_records
from pegel_controller.metadata.snapshot import decode_snapshot, encode_snapshot
from pegel_controller.rpc.feature_messages import FeatureUpdate, UpdateFeaturesRequest
from tests.controller.control.harness import Harness

ABLE = ((SHARED_STATE, 1),)


def started(**limits: int) -> Harness:
    h = Harness(extension=LOCKS_EXTENSION)
    h.start(1, features=ABLE)
    h.controller.extension.limits = replace(StateLimits(), **limits)
    h.fail_over()
    h.heartbeat(1)
    return h


def put(key: str, value: bytes = b"v", session: int = 0) -> StateOperation:
    return StateOperation(OperationKind.PUT, key, value=value, session_id=session)


def get(key: str, end: str | None = None, **more: Any) -> StateOperation:
    return StateOperation(OperationKind.GET, key, end, **more)


def delete(key: str, end: str | None = None) -> StateOperation:
    return StateOperation(OperationKind.DELETE, key, end)


def change(
    h: Harness, *success: StateOperation, compares: Any = (), failure: Any = (), **more: Any
) -> ChangeStateResponse:
    request = ChangeStateRequest(tuple(compares), success, tuple(failure), **more)
    response = h.commit(h.controller.decide_in_extension(h.now, 0, request)).response
    assert isinstance(response, ChangeStateResponse)
    return response


def found(response: ChangeStateResponse) -> list[list[str]]:
    assert not response.error, response.message
    return [[entry[0] for entry in result.entries] for result in response.results]


def opened(h: Harness, ttl_ms: int = 10_000, **more: Any) -> int:
    request = OpenStateSessionRequest(ttl_ms, **more)
    response = h.commit(h.controller.decide_in_extension(h.now, 0, request)).response
    assert not response.error, response.message
    return response.session_id


def test_each_comparison_decides_as_in_etcd() -> None:
    h = started()
    session = opened(h)
    first = change(h, put("k", b"b", session)).revision
    change(h, put("k", b"b", session))
    values = {
        CompareTarget.VERSION: 2,
        CompareTarget.CREATE_REVISION: first,
        CompareTarget.MOD_REVISION: first + 1,
        CompareTarget.SESSION: session,
    }
    for target, value in values.items():
        for number in (value - 1, value, value + 1):
            expected = {
                CompareOperator.EQUAL: value == number,
                CompareOperator.GREATER: value > number,
                CompareOperator.LESS: value < number,
                CompareOperator.NOT_EQUAL: value != number,
            }
            for operator, holds in expected.items():
                one = StateCompare("k", target, operator, number)
                assert change(h, compares=[one]).succeeded == holds, (target, operator, number)
    equal, greater = CompareOperator.EQUAL, CompareOperator.GREATER
    for key, operator, value, holds in (
        ("k", equal, b"b", True),
        ("k", greater, b"a", True),
        ("k", greater, b"b", False),
        ("none", equal, b"", False),
        ("none", CompareOperator.NOT_EQUAL, b"", False),
    ):
        one = StateCompare(key, CompareTarget.VALUE, operator, value=value)
        assert change(h, compares=[one]).succeeded == holds
    assert change(h, compares=[StateCompare("none", CompareTarget.VERSION, equal)]).succeeded


def test_a_transaction_is_one_revision_and_sees_its_own_changes() -> None:
    h = started()
    before = change(h, put("a"), put("b"), put("c")).revision
    exists = StateCompare("a", CompareTarget.VERSION, CompareOperator.GREATER)
    response = change(
        h,
        delete("a", "c"),
        put("d", b"new"),
        get("", EVERYTHING),
        compares=[exists],
        failure=[put("never")],
    )
    assert found(response) == [["a", "b"], [], ["c", "d"]]
    assert response.revision == before + 1
    assert response.results[2].entries[1][1:] == (b"new", before + 1, before + 1, 1, 0)
    response = change(h, put("never"), compares=[exists], failure=[get("a"), delete("a")])
    assert (response.succeeded, response.revision, found(response)) == (False, before + 1, [[], []])
    newest = get("", EVERYTHING, order=Order.NEWEST_FIRST, limit=1)
    assert found(change(h, newest)) == [["d"]]
    assert found(change(h, replace(newest, created_before=before + 1))) == [["c"]]
    events = dict(state_of(h.image).events(before + 1))
    assert [(e.key, e.entry is None, e.previous is None) for e in events[before + 1]] == [
        ("a", True, False),
        ("b", True, False),
        ("d", False, True),
    ]


def test_what_makes_no_sense_or_is_too_large_is_refused_with_the_limit() -> None:
    h = started(keys_max=3, size_max=100, value_max=50, transaction_max=80, operations_max=3)
    assert not change(h, put("a"), put("b"), put("c")).error
    before = h.image
    equal = StateCompare("a", CompareTarget.VALUE, CompareOperator.EQUAL)
    for operations, code, words in (
        ([put("d")], ErrorCode.POLICY_VIOLATION, "3 keys"),
        ([put("a", b"x" * 50), put("b", b"x" * 29)], ErrorCode.MESSAGE_TOO_LARGE, "80 bytes"),
        ([put("a", b"x" * 51)], ErrorCode.MESSAGE_TOO_LARGE, "50 bytes"),
        ([], ErrorCode.MESSAGE_TOO_LARGE, "50 bytes"),
        ([get("a")] * 4, ErrorCode.INVALID_REQUEST, "3 comparisons"),
        ([put("")], ErrorCode.INVALID_REQUEST, "empty"),
        ([put("ä" * 513)], ErrorCode.INVALID_REQUEST, "1,024 bytes"),
        ([put("a"), delete("a")], ErrorCode.INVALID_REQUEST, "'a' twice"),
        ([put("a"), delete("", EVERYTHING)], ErrorCode.INVALID_REQUEST, "'a' twice"),
        ([StateOperation(7, "a")], ErrorCode.INVALID_REQUEST, "kind of operation: 7"),
        ([put("a", session=5)], ErrorCode.UNKNOWN_MEMBER_ID, "session"),
    ):
        compares = [] if operations else [replace(equal, value=b"x" * 51)]
        response = change(h, *operations, compares=compares)
        assert response.error == code, (operations, response)
        assert words in response.message
    assert not change(h, put("a", b"x" * 49)).error
    assert change(h, put("b", b"x" * 49)).error == ErrorCode.POLICY_VIOLATION
    assert not change(h, put("d"), delete("b")).error  # as many keys as before
    assert h.image is not before


def test_no_change_concerns_so_many_keys_that_every_node_stands_still() -> None:
    h = started(changes_saved=5_000, session_keys_max=40)
    session = opened(h)
    for number in range(11):
        assert not change(h, *(put(f"{number}/{n}") for n in range(100))).error
    response = change(h, delete("", EVERYTHING))
    assert (response.error, "1,000 keys" in response.message) == (ErrorCode.INVALID_REQUEST, True)
    assert not change(h, delete("", "10/")).error
    assert not change(h, *(put(f"s/{n}", session=session) for n in range(40))).error
    assert not change(h, put("s/1", session=session)).error
    assert change(h, put("s/40", session=session)).error == ErrorCode.POLICY_VIOLATION


def test_changes_beyond_the_rate_wait_while_reads_and_ends_of_sessions_do_not() -> None:
    h = started(changes_per_second=10, changes_saved=5)
    session = opened(h)
    refused = next(r for r in (change(h, put("a")) for _ in range(10)) if r.error)
    assert refused.error == ErrorCode.THROTTLING_QUOTA_EXCEEDED
    assert "10 changes a second" in refused.message
    assert refused.throttle_ms == 100
    request = CloseStateSessionRequest(session)
    assert not h.commit(h.controller.decide_in_extension(h.now, 0, request)).response.error
    h.now += refused.throttle_ms / 1000
    assert not change(h, put("a")).error


def test_opening_a_session_pays_for_closing_it() -> None:
    h = started(changes_per_second=1, changes_saved=9)
    for _ in range(5):
        opened(h)
    assert change(h, put("a")).error == ErrorCode.THROTTLING_QUOTA_EXCEEDED


def test_keys_cost_something_however_small_they_are(monkeypatch: pytest.MonkeyPatch) -> None:
    h = started(bytes_per_second=1_000, bytes_saved=1_000)
    keys = [put(f"{number}", b"") for number in range(20)]
    assert not change(h, *keys).error
    assert "1,000 bytes a second" in change(h, put("a")).message
    h.now += 10
    monkeypatch.setattr("pegel_addons.locks.controller.transaction.ENTRIES_MAX", 50)
    everything = get("", EVERYTHING, created_before=1)  # of which it finds nothing
    assert not change(h, everything, everything).error
    assert change(h, everything, everything, everything).error == ErrorCode.MESSAGE_TOO_LARGE
    # So does what has no effect: it keeps the controller busy all the same.
    never = StateCompare("none", CompareTarget.VERSION, CompareOperator.GREATER)
    answers = [change(h, put("a"), compares=[never]).error for _ in range(10)]
    assert answers[-1] == ErrorCode.THROTTLING_QUOTA_EXCEEDED


def test_what_is_only_looked_at_costs_something_even_if_it_is_refused() -> None:
    """Otherwise, a few hundred small changes a second could keep the controller busy."""
    nothing = get("k", "l", created_before=1)
    for more, expected in (
        ([nothing] * 10, 0),
        ([put("k500"), put("k500")], ErrorCode.INVALID_REQUEST),
        ([nothing] * 30, ErrorCode.MESSAGE_TOO_LARGE),
    ):
        h = started()
        for first in range(0, 1_000, 100):
            change(h, *[put(f"k{number}", b"") for number in range(first, first + 100)])
        h.controller.extension.limits = replace(
            StateLimits(), bytes_per_second=1, bytes_saved=5_000
        )
        h.fail_over()
        answers = [change(h, put("a"), *[nothing] * 5, *more).error for _ in range(3)]
        assert answers == [expected, ErrorCode.THROTTLING_QUOTA_EXCEEDED, answers[1]]


def test_watchers_can_get_only_as_many_events_as_there_is_room_for(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        "pegel_addons.locks.controller.shared_state.HISTORY_BYTES_MAX", 20 * KEY_COST
    )
    h = started()
    for _ in range(5):
        change(h, *[put(f"{number}", b"") for number in range(8)])
    assert [len(events) for _, events in state_of(h.image).events(0)] == [8, 8]


def test_responses_are_kept_for_as_long_as_changes_are_repeated() -> None:
    limits = StateLimits()
    # The last change may overdraw each allowance, and so may the first of a new controller.
    # That one also begins with all that can be saved.
    changes = limits.changes_per_second * REPEATED_WITHIN + 2 * (limits.changes_saved + 2)
    # Sessions can be closed at any rate; for those that have been opened, that is paid for.
    assert changes + limits.sessions_max <= EXTENSION_ANSWERS_MAX
    most = 2 * limits.transaction_max + KEY_COST * ENTRIES_MAX
    size = limits.bytes_per_second * REPEATED_WITHIN + 2 * (limits.bytes_saved + most)
    assert size <= EXTENSION_ANSWER_BYTES_MAX


def test_a_session_ends_with_its_keys_unless_it_is_renewed() -> None:
    h = started()
    lost, kept = opened(h, 4_000), opened(h, 4_000)
    change(h, put("a", session=lost), put("b", session=kept), put("c"))
    revision = change(h, put("d", session=lost)).revision
    change(h, put("d"))  # belongs to nobody now
    h.let_pass(3, 1)
    renewed = h.controller.extension.renew(h.now, h.controller.proposed, [(kept, ""), (12345, "")])
    assert renewed == ((kept, 4_000),)
    h.let_pass(2, 1)
    assert [*state_of(h.image).sessions.keys()] == [kept]
    assert [*state_of(h.image).entries.keys()] == ["b", "c", "d"]
    assert state_of(h.image).revision == revision + 2
    # A new active controller does not know when sessions were renewed: none may end too early.
    h.let_pass(1.5, 1)
    h.fail_over()
    h.let_pass(3.5, 1)
    assert state_of(h.image).sessions.get(kept) is not None
    h.let_pass(1, 1)
    assert [*state_of(h.image).entries.keys()] == ["c", "d"]
    assert h.controller.extension.next_deadline() is None


def test_sessions_that_were_closed_leave_nothing_behind() -> None:
    h = started(changes_saved=5_000)
    kept = opened(h, 60_000)
    for _ in range(1_000):
        request = CloseStateSessionRequest(opened(h, 24 * 60 * 60 * 1000))
        h.commit(h.controller.decide_in_extension(h.now, 0, request))
    h.controller.next_deadline()
    assert len(h.controller.extension._queue) < 200
    h.let_pass(59, 1)
    assert state_of(h.image).sessions.get(kept) is not None
    h.let_pass(2, 1)
    assert not state_of(h.image).sessions


def test_many_sessions_end_in_several_entries() -> None:
    h = started(changes_saved=5_000)
    for _ in range(1_200):
        opened(h, 1_000)
    h.now += 1
    sizes = []
    while state_of(h.image).sessions:
        before = len(state_of(h.image).sessions)
        h.commit(h.controller.tick(h.now))
        sizes.append(before - len(state_of(h.image).sessions))
    assert sizes == [500, 500, 200]


def test_a_session_belongs_to_who_opened_it() -> None:
    h = started()
    session = opened(h, principal="User:alice")
    for principal, error in (("User:bob", ErrorCode.UNKNOWN_MEMBER_ID), ("User:alice", 0), ("", 0)):
        assert change(h, put("a", session=session), principal=principal).error == error
        renewed = h.controller.extension.renew(h.now, h.controller.proposed, [(session, principal)])
        assert bool(renewed) == (not error)
    request = CloseStateSessionRequest(session, "User:bob")
    assert h.commit(h.controller.decide_in_extension(h.now, 0, request)).response.error
    assert change(h, delete("", EVERYTHING), writable=("b",)).error
    assert not change(h, delete("", EVERYTHING), writable=("a",)).error


def test_offered_once_every_broker_and_controller_knows_it() -> None:
    h = Harness(extension=LOCKS_EXTENSION)
    controllers = h.controller.brokers.controllers
    controllers[7] = None
    h.start(1, 2, features=ABLE)
    assert level_of(h.image, SHARED_STATE) == NOT_OFFERED
    assert change(h, put("a")).error == ErrorCode.UNSUPPORTED_VERSION
    controllers[7] = {}  # of an older release
    h.commit(h.controller.settle_features())
    assert level_of(h.image, SHARED_STATE) == NOT_OFFERED
    controllers[7] = dict(ABLE)
    h.commit(h.controller.settle_features())
    assert level_of(h.image, SHARED_STATE) == 1
    # One that has gone back to an older release would stop at the first record.
    controllers[7] = {}
    assert "Controller 7" in change(h, put("a")).message
    opening = h.commit(h.controller.decide_in_extension(h.now, 0, OpenStateSessionRequest(10_000)))
    assert opening.response.error == ErrorCode.UNSUPPORTED_VERSION
    controllers[7] = dict(ABLE)
    assert not change(h, put("a")).error


def test_the_way_back_deletes_everything_but_tokens_still_grow() -> None:
    h = started()
    session = opened(h)
    for key in ("locks/a%2Fb/1", "locks/a%2Fb/2", "elections/a/1", "b"):
        change(h, put(key, session=session))
    revision = change(h, put("a", session=session)).revision
    lower = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, 0, 2),))
    refused = h.commit(h.controller.update_features(h.now, lower)).response
    assert "1 lock, 1 election and 2 values would be deleted" in refused.message
    assert level_of(h.image, SHARED_STATE) == 1
    lower = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, 0, 3),))
    assert not h.commit(h.controller.update_features(h.now, lower)).response.error
    state = state_of(h.image)
    assert not any(map(len, (state.entries, state.sessions, state.history, state.owned)))
    assert not state.covers(revision + 1)
    raise_again = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, 1, 1),))
    assert not h.commit(h.controller.update_features(h.now, raise_again)).response.error
    assert change(h, put("a")).revision == revision + 2
    h.now += 60
    h.commit(h.controller.tick(h.now))  # the old session had a deadline
    # A release without shared state has written the snapshot meanwhile, without a revision.
    forgotten = replace(h.image, extension=None)
    h.controller.on_leadership_lost()
    h.controller.restore(forgotten, h.controller.history)
    h.controller.on_leadership(h.now, forgotten)
    assert change(h, put("a")).revision > revision + 2


def test_a_session_with_the_id_of_one_that_ended_with_the_feature_has_its_own_time() -> None:
    h = started()
    opened(h, 24 * 60 * 60 * 1000, session_id=7)
    for level, kind in (0, 3), (1, 1):
        asked = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, level, kind),))
        assert not h.commit(h.controller.update_features(h.now, asked)).response.error
    opened(h, 4_000, session_id=7)
    h.let_pass(3, 1)
    assert state_of(h.image).sessions.get(7) is not None
    h.let_pass(2, 1)
    assert state_of(h.image).sessions.get(7) is None


@pytest.mark.parametrize("kept", [3, 10_000])
def test_snapshots_have_everything_also_what_watchers_may_still_ask_for(
    kept: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel_addons.locks.controller.shared_state.HISTORY_MAX", kept)
    h = started()
    revision = 0
    for number in range(10):
        revision = change(h, put(f"k{number % 4}", b"v", opened(h))).revision
    change(h, delete("k1"))
    image = decode_snapshot(encode_snapshot(h.image), LOCKS_EXTENSION.metadata)
    assert image == h.image
    assert state_of(image).covers(0) == (kept > 10)
    assert state_of(image).covers(revision - 1)
    assert not (state_of(image).covers(revision - 2) and kept == 3)
    assert len([*state_of(image).events(revision - 1)]) == 3


def test_only_a_cluster_with_locks_has_topics_that_demand_one() -> None:
    h = Harness(extension=LOCKS_EXTENSION)
    h.start(1)
    refused = h.create("t", factor=1, fencing_lock="nightly")
    assert (refused.error, refused.message) == (
        ErrorCode.INVALID_CONFIG,
        "fencing.lock needs locks: `pegel cluster features upgrade state.version` enables them.",
    )
    h = started()
    assert not h.create("t", factor=1, fencing_lock="nightly").error
    update = UpdateFeaturesRequest((FeatureUpdate(SHARED_STATE, 0, 2),))
    response = h.commit(h.controller.update_features(h.now, update)).response
    assert response.message.endswith("The topic t needs it: first remove its fencing.lock.")
    assert level_of(h.image, SHARED_STATE) == 1


def test_all_controllers_come_to_the_same_state() -> None:
    """Also if an entry has other records too."""
    h = started()
    controller, follower = h.controller, Controller(Random(0))
    follower.committed = h.image
    session = OpenStateSessionRequest(1_000, session_id=7)
    results = [
        controller.decide_in_extension(h.now, 0, session),
        controller.decide_in_extension(
            h.now, 0, ChangeStateRequest((), (put("a", session=7),), ())
        ),
        controller.tick(h.now + 60),
        controller.decide_in_extension(
            h.now + 60, 0, ChangeStateRequest((), (put("b"), get("b")), ())
        ),
    ]
    assert len(results[2].records) > 1  # the broker's session has expired as well
    for index, result in enumerate(results, h.index + 1):
        records = (EntryTimeRecord(0), *result.records)
        before = controller.committed
        controller.replay(records, index)
        follower.replay(
            decode_records(encode_records(records), LOCKS_EXTENSION.metadata.record_types), index
        )
        assert controller.committed == follower.committed == before.apply(records, index)
        assert controller.committed.differs_only_in_extension(before) == (result is not results[2])
    assert [*state_of(h.image).entries.keys()] == ["b"]
    assert state_of(h.image) == state_of(controller.proposed.image)


def test_a_change_that_was_never_proposed_does_not_get_into_the_committed_state() -> None:
    h = started()
    h.controller.decide_in_extension(h.now, 0, ChangeStateRequest((), (put("lost"),), ()))
    for index, key in enumerate("ab", h.index + 1):
        result = h.controller.decide_in_extension(h.now, 0, ChangeStateRequest((), (put(key),), ()))
        h.controller.replay((EntryTimeRecord(0), *result.records), index)
    assert [*state_of(h.image).entries.keys()] == ["a", "b"]


def test_as_many_changes_pass_as_are_said_to_be_allowed() -> None:
    h = started(changes_saved=5)
    for _ in range(h.controller.extension.changes_allowed(h.now)):
        assert not change(h, put("a")).error
    assert h.controller.extension.changes_allowed(h.now) == 0
    assert change(h, put("a")).error == ErrorCode.THROTTLING_QUOTA_EXCEEDED


def test_a_put_can_leave_the_replaced_entry_out_of_its_response() -> None:
    h = started()
    change(h, put("a"))
    assert found(change(h, replace(put("a", b"new"), created_before=1))) == [[]]
    entry = state_of(h.image).entries.get("a")
    assert (entry.value, entry.version) == (b"new", 2)
