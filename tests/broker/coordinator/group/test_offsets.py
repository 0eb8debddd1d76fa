"""Committed offsets: who may commit them, and when they expire or are deleted."""

from __future__ import annotations

import uuid
from typing import Any

import pytest

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.options import GroupOptions
from tests.broker.coordinator.group.harness import (
    GROUP,
    Call,
    Coordinator,
)

DAY_S = 24 * 60 * 60.0
WEEK = GroupOptions(offsets_retention_ms=7 * 86_400_000)


def ok(call: Call) -> bool:
    return bool(call.answer == (ErrorCode.NONE,))


def test_a_commit_without_a_group_membership() -> None:
    c = Coordinator()
    assert ok(c.commit_offset(42, metadata="mine"))
    assert c.committed() == 42
    assert c.shard.offset(GROUP, "topic", 0).metadata == "mine"  # type: ignore[union-attr]
    assert c.committed(partition=1) == -1
    assert c.state == "Empty"


def test_a_commit_is_answered_and_visible_once_it_is_replicated() -> None:
    c = Coordinator()
    c.hold = True
    call = c.commit_offset(42)
    assert (call.answer, c.committed()) == (None, -1)
    c.commit()
    assert (ok(call), c.committed()) == (True, 42)


def test_a_failed_commit_is_not_visible() -> None:
    c = Coordinator()
    c.hold = True
    call = c.commit_offset(42)
    c.refuse()
    assert call.answer == (ErrorCode.COORDINATOR_NOT_AVAILABLE,)
    assert c.committed() == -1


def test_a_commit_that_would_repeat_a_long_name_too_often_is_not_tried() -> None:
    c = Coordinator()
    c.hold = True
    call = c.commit_offset(42, group="g" * 32_000, times=2_000)
    assert call.answer == (ErrorCode.INVALID_COMMIT_OFFSET_SIZE,) * 2_000


@pytest.mark.parametrize("error", [ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE])
def test_a_commit_too_large_for_a_batch_gets_an_error(error: ErrorCode) -> None:
    c = Coordinator()
    c.hold = True
    call = c.commit_offset(42)
    c.refuse(error)
    assert call.answer == (ErrorCode.INVALID_COMMIT_OFFSET_SIZE,)


def test_offsets_survive_a_new_coordinator() -> None:
    c = Coordinator()
    (one,) = c.stable(1)
    for offset in (1, 2, 3):
        assert ok(c.commit_offset(offset, member_id=one.member_id, generation=1))
    c = c.fail_over().fail_over()
    assert c.committed() == 3
    assert ok(c.commit_offset(4, member_id=one.member_id, generation=1))


@pytest.mark.parametrize(
    ("who", "error"),
    [
        ({}, ErrorCode.UNKNOWN_MEMBER_ID),
        ({"member_id": "other", "generation": 1}, ErrorCode.UNKNOWN_MEMBER_ID),
        ({"generation": 1}, ErrorCode.UNKNOWN_MEMBER_ID),
        ({"instance": "i", "generation": 1}, ErrorCode.UNKNOWN_MEMBER_ID),
    ],
)
def test_non_members_cannot_commit_to_an_active_group(
    who: dict[str, Any], error: ErrorCode
) -> None:
    c = Coordinator()
    c.stable(1)
    assert c.commit_offset(1, **who).answer == (error,)
    assert c.committed() == -1


def test_a_member_of_an_older_generation_cannot_commit() -> None:
    c = Coordinator()
    one, two = c.stable(2)
    c.leave(two.member_id)
    assert ok(c.commit_offset(5, member_id=one.member_id, generation=2))  # before it rejoins
    c.rejoin([one])
    current = c.commit_offset(6, member_id=one.member_id, generation=3)
    assert current.answer == (ErrorCode.REBALANCE_IN_PROGRESS,)
    old = c.commit_offset(6, member_id=one.member_id, generation=2)
    assert old.answer == (ErrorCode.ILLEGAL_GENERATION,)
    assert c.committed() == 5


def test_a_fenced_static_member_cannot_commit() -> None:
    c = Coordinator()
    (first,) = c.settle([c.join(instance="i")])
    c.join(instance="i")
    call = c.commit_offset(1, member_id=first.member_id, generation=1, instance="i")
    assert call.answer == (ErrorCode.FENCED_INSTANCE_ID,)


def test_a_commit_to_a_deleted_group_is_rejected() -> None:
    c = Coordinator()
    for version, error in ((8, ErrorCode.ILLEGAL_GENERATION), (9, ErrorCode.GROUP_ID_NOT_FOUND)):
        assert c.commit_offset(1, generation=3, member_id="m", version=version).answer == (error,)


def test_the_group_with_an_empty_name_has_offsets_but_no_members() -> None:
    c = Coordinator()
    assert ok(c.commit_offset(7, group=""))
    c = c.fail_over()
    assert c.committed(group="") == 7
    assert c.ask_join(group="").answer.error_code == ErrorCode.INVALID_GROUP_ID
    assert delete_group(c, "") == (ErrorCode.NONE,)


def test_a_commit_counts_as_a_heartbeat() -> None:
    c = Coordinator()
    (one,) = c.stable(1)
    for offset in range(5):
        c.advance(9)
        assert ok(c.commit_offset(offset, member_id=one.member_id, generation=1))
    assert c.heartbeat(one.member_id, 1) == ErrorCode.NONE


def test_committing_the_same_offset_again_is_no_progress() -> None:
    c = Coordinator()

    def reached() -> int:
        offset = c.shard.offset(GROUP, "topic", 0)
        assert offset is not None
        return offset.reached_timestamp

    c.commit_offset(1)
    first = reached()
    c.advance(9)
    c.commit_offset(1)
    assert reached() == first
    c = c.fail_over()
    assert reached() == first
    c.commit_offset(2)
    assert reached() == first + 9_000


def test_the_size_of_offset_metadata_is_limited() -> None:
    c = Coordinator()
    assert ok(c.commit_offset(1, metadata="x" * 4096))
    call = c.commit_offset(2, metadata="x" * 4097)
    assert call.answer == (ErrorCode.OFFSET_METADATA_TOO_LARGE,)
    assert c.committed() == 1


# -- expiry


def test_offsets_of_an_empty_group_expire() -> None:
    c = Coordinator(WEEK)
    c.commit_offset(1)
    c.advance(6.9 * DAY_S)
    c.commit_offset(2, partition=1)
    c.advance(0.2 * DAY_S)
    assert (c.committed(0), c.committed(1)) == (-1, 2)
    c.advance(7 * DAY_S)
    assert GROUP not in c.shard.groups
    assert c.fail_over().shard.groups == {}
    assert c.counters.expired_offsets == 2


def test_offset_retention_starts_when_the_last_member_is_gone() -> None:
    c = Coordinator(WEEK)
    (one,) = c.stable(1, session_ms=1_000_000)
    c.commit_offset(1, member_id=one.member_id, generation=1)
    for _ in range(1_000):
        c.advance(900)
        c.heartbeat(one.member_id, 1)
    c.leave(one.member_id)
    c.advance(6.9 * DAY_S)
    assert c.committed() == 1
    c.advance(0.2 * DAY_S)
    assert c.committed() == -1


def test_offsets_of_subscribed_topics_do_not_expire() -> None:
    c = Coordinator(GroupOptions(offsets_retention_ms=60_000))
    (one,) = c.stable(1, session_ms=1_800_000)
    for topic in ("topic", "left behind"):
        c.commit_offset(1, topic=topic, member_id=one.member_id, generation=1)
    c.advance(1_500)
    assert c.state == "Stable"
    assert (c.committed(), c.committed(topic="left behind")) == (1, -1)


def test_an_offset_may_have_its_own_expiry_time() -> None:
    c = Coordinator(WEEK)
    c.commit_offset(1, expires_in_ms=60_000)
    c = c.fail_over()
    assert c.committed() == 1
    c.advance(601)
    assert c.committed() == -1


def test_a_coordinator_without_groups_has_no_timer() -> None:
    c = Coordinator()
    assert c.shard.next_deadline() is None
    c.commit_offset(1)
    assert c.shard.next_deadline() is not None
    c.advance(8 * DAY_S)
    assert c.shard.next_deadline() is None


# -- deletion


def delete_group(c: Coordinator, group: str = GROUP) -> Any:
    call = Call()
    c.perform(c.shard.delete_group(group, call))
    return call.answer


def test_only_an_empty_group_can_be_deleted() -> None:
    c = Coordinator()
    (one,) = c.stable(1)
    c.commit_offset(1, member_id=one.member_id, generation=1)
    assert delete_group(c) == (ErrorCode.NON_EMPTY_GROUP,)
    c.leave(one.member_id)
    assert delete_group(c) == (ErrorCode.NONE,)
    assert delete_group(c) == (ErrorCode.GROUP_ID_NOT_FOUND,)
    assert delete_group(c, "") == (ErrorCode.GROUP_ID_NOT_FOUND,)
    assert c.fail_over().shard.groups == {}
    assert sum(c.counters.groups_by_state.values()) == 0


def test_a_group_with_many_offsets_is_deleted_in_several_batches() -> None:
    c = Coordinator()
    for partition in range(2_500):
        c.commit_offset(1, partition=partition)
    c.hold = True
    call = Call()
    c.perform(c.shard.delete_group(GROUP, call))
    assert [len(write.records) for write in c.held] == [1_000, 1_000, 501]
    c.commit()
    assert call.answer == (ErrorCode.NONE,)
    assert c.shard.groups == {}


def test_a_member_that_joins_during_a_deletion_remains() -> None:
    c = Coordinator()
    c.commit_offset(1)
    c.hold = True
    call = Call()
    c.perform(c.shard.delete_group(GROUP, call))
    joined = c.join()
    c.commit()
    c.hold = False
    c.settle([joined])
    assert c.committed() == -1


def delete_offsets(c: Coordinator, *wanted: tuple[str, int]) -> Any:
    call = Call()
    c.perform(c.shard.delete_offsets(GROUP, wanted, call))
    return call.answer


def test_offsets_of_subscribed_topics_cannot_be_deleted() -> None:
    c = Coordinator()
    assert delete_offsets(c, ("topic", 0)) == ErrorCode.GROUP_ID_NOT_FOUND
    (one,) = c.stable(1)
    for topic in ("topic", "other"):
        c.commit_offset(1, topic=topic, member_id=one.member_id, generation=1)
    assert delete_offsets(c, ("topic", 0), ("other", 0), ("other", 5)) == (
        ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,
        ErrorCode.NONE,
        ErrorCode.NONE,
    )
    assert (c.committed(), c.committed(topic="other")) == (1, -1)
    c.leave(one.member_id)
    assert delete_offsets(c, ("topic", 0)) == (ErrorCode.NONE,)
    assert c.committed() == -1


def test_consumers_with_an_unknown_subscription_protect_all_offsets() -> None:
    c = Coordinator()
    c.settle([c.join(protocols={"range": b""})])
    assert delete_offsets(c, ("topic", 0)) == (ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,)


def test_offsets_of_other_group_types_cannot_be_deleted_while_active() -> None:
    c = Coordinator()
    c.settle([c.join(protocol_type="connect", protocols={"default": b"?"})])
    assert delete_offsets(c, ("topic", 0)) == ErrorCode.NON_EMPTY_GROUP


def test_offsets_of_deleted_topics_are_deleted() -> None:
    c = Coordinator()
    for topic in ("kept", "gone"):
        c.commit_offset(1, topic=topic, partition=3)
    kept = uuid.UUID(int=1)
    c.perform(c.shard.forget_offsets(lambda topic: kept if topic == "kept" else None))
    assert (c.committed(3, "kept"), c.committed(3, "gone")) == (1, -1)
    assert c.fail_over().committed(3, "gone") == -1
