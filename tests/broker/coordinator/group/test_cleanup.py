"""Offsets of deleted topics and expired ones are removed in short steps, whatever is in the way."""

from __future__ import annotations

from collections import Counter
from random import Random
from uuid import UUID

import pytest

from dev.support.calls import counting_calls
from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group import cleanup
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.unused import is_dormant, unused_since_ms
from pegel_broker.coordinator.runtime import steps
from tests.broker.coordinator.group.consumers import Cluster
from tests.broker.coordinator.group.harness import GROUP, Coordinator

OLD, NEW, KEPT = UUID(int=1), UUID(int=2), UUID(int=3)
RECREATED = {"topic": NEW, "kept": KEPT}
MINUTE = GroupOptions(offsets_retention_ms=60_000)


def delete_topic(c: Coordinator) -> None:
    """``topic`` is deleted, and created again."""
    c.perform(c.shard.forget_offsets(RECREATED.get, {OLD: "topic"}))


def stored(c: Coordinator) -> int:
    """Offsets in the log, whether or not they count."""
    return sum(len(group.offsets) for group in c.shard.groups.values())


def test_deleting_a_topic_costs_the_same_however_many_offsets_other_topics_have() -> None:
    def calls(groups: int) -> int:
        c = Coordinator()
        for number in range(groups):
            c.commit_offset(1, group=f"group-{number}", topic="kept", topic_id=KEPT)
        for number in range(5):
            c.commit_offset(1, group=f"group-{number}", topic_id=OLD)
        with counting_calls() as counted:
            delete_topic(c)
            c.advance(1)
        assert stored(c) == groups
        return counted.calls

    calls(5)  # fills caches
    assert calls(500) == calls(50)


@pytest.mark.parametrize("groups", [1, 350])
def test_offsets_of_a_deleted_topic_stop_counting_at_once_and_go_in_steps(groups: int) -> None:
    c = Coordinator()
    for number in range(350):
        c.commit_offset(7, group=f"{number % groups}", partition=number, topic_id=OLD)
    c.hold = True
    delete_topic(c)
    assert c.committed(349, group=f"{349 % groups}") == -1
    assert c.shard.all_offsets("0") == []
    sizes = []
    while c.held:
        sizes.append([len(write.records) for write in c.held])
        c.commit()
        c.advance(0)
    assert sizes == [[25]] * 14
    assert stored(c) == 0


def test_refused_tombstones_are_written_again() -> None:
    c = Coordinator()
    c.commit_offset(7, topic_id=OLD)
    c.hold = True
    delete_topic(c)
    for _ in range(3):
        c.refuse(ErrorCode.NOT_COORDINATOR)
        c.advance(0)
        assert not c.held  # not in a busy loop
        c.advance(steps.STEP_RETRY)
    c.commit()
    assert stored(c) == 0


def test_a_new_coordinator_finds_topics_that_were_created_again() -> None:
    c = Coordinator()
    for partition, expires_in_ms in enumerate((None, 3_600_000)):  # records of two versions
        same = {"partition": partition, "metadata": "größe", "expires_in_ms": expires_in_ms}
        c.commit_offset(7, topic_id=OLD, **same)
        c.commit_offset(8, topic="kept", topic_id=KEPT, **same)
    c = c.fail_over()
    c.hold = True
    c.perform(c.shard.forget_offsets(RECREATED.get))
    assert [topic for topic, _, _ in c.shard.all_offsets(GROUP)] == ["kept", "kept"]
    c.commit()
    assert stored(c) == 2


def test_offsets_without_a_topic_id_are_deleted_by_name() -> None:
    c = Coordinator()
    c.commit_offset(7)
    delete_topic(c)
    assert stored(c) == 0


def test_a_commit_that_is_replicated_while_its_topic_is_deleted_does_not_count() -> None:
    c = Coordinator(hold=True)
    c.commit_offset(7, topic_id=OLD)
    delete_topic(c)
    c.commit()
    assert c.committed() == -1
    c.hold = False
    c.advance(0)
    assert stored(c) == 0


def test_a_tombstone_does_not_delete_a_commit_for_the_new_topic() -> None:
    c = Coordinator()
    c.commit_offset(7, topic_id=OLD)
    c.hold = True
    c.commit_offset(1, topic_id=NEW)
    delete_topic(c)
    c.commit()
    c.hold = False
    c.advance(10)
    assert c.fail_over().committed() == 1


def test_expiration_does_not_delete_a_commit_that_is_being_replicated() -> None:
    c = Coordinator(MINUTE)
    c.commit_offset(7)
    c.advance(599)
    c.hold = True
    c.commit_offset(8)
    (late,) = c.held
    c.perform(c.shard.on_late(c.moment, late, ErrorCode.COORDINATOR_NOT_AVAILABLE))
    c.advance(2)
    assert c.held == [late]


@pytest.mark.parametrize("retention_ms", [60_000, 86_400_000])
def test_the_longest_step_of_expiration_does_not_grow_with_the_groups(
    retention_ms: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "TOMBSTONES_PER_STEP", 10)
    monkeypatch.setattr(steps, "CHECKS_PER_STEP", 20)

    def longest(groups: int) -> int:
        c = Coordinator(GroupOptions(offsets_retention_ms=retention_ms))
        for number in range(groups):
            c.commit_offset(1, group=f"group-{number}")
        c.now, most = 600.0, 0
        while (deadline := c.shard.next_deadline()) is not None and deadline <= c.now:
            with counting_calls() as counted:
                c.perform(c.shard.on_time(c.moment))
            most = max(most, counted.calls)
        assert len(c.shard.groups) == (0 if retention_ms == 60_000 else groups)
        return most

    assert longest(400) <= 1.1 * longest(40)


def test_refused_expiration_is_repeated_until_groups_of_both_protocols_are_gone() -> None:
    c = Cluster(MINUTE)
    c.commit_offset(1, group="classic")
    c.ask(
        member_id="m",
        member_epoch=0,
        rebalance_timeout_ms=1_000,
        subscribed_topic_names=["topic"],
        topic_partitions=[],
    )
    c.ask(member_id="m", member_epoch=-1)
    assert sorted(c.shard.groups) == ["classic", GROUP]
    c.hold = True
    c.advance(600)
    assert len(c.held) == 2
    c.refuse()
    c.hold = False
    c.advance(5)
    assert c.shard.groups == {}
    assert c.counters.expired_offsets == 1


def test_nothing_is_remembered_about_offsets_that_are_gone() -> None:
    c = Coordinator(MINUTE)
    c.commit_offset(1, topic_id=KEPT)
    c.commit_in_transaction(2, topic="aborted")
    c.end(1, committed=False)
    c.hold = True
    c.commit_offset(1, topic="refused")
    c.refuse()
    c.hold = False
    c.advance(601)
    state: cleanup.Cleanup = c.shard._cleanup
    assert (list(state._index.topics), state._committing) == ([], Counter())


@pytest.mark.parametrize("seed", quick_first(range(200), quick=6, ci=19))
def test_groups_have_exactly_the_offsets_of_the_topics_that_exist(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Commits, deletions, refused steps and new coordinators, in any order."""
    monkeypatch.setattr(steps, "TOMBSTONES_PER_STEP", 2)
    random, c = Random(seed), Coordinator(hold=True)
    ids = {"a": UUID(int=1_001), "b": UUID(int=1_002)}
    keys = [(partition, topic, group) for partition in range(3) for topic in ids for group in "xy"]
    expected: dict[tuple[int, str, str], int] = {}
    c.perform(c.shard.forget_offsets(ids.get))
    for number in range(1, 150):
        partition, topic, group = key = random.choice(keys)
        chance = random.random()
        if chance < 0.5:
            c.commit_offset(
                number, group=group, topic=topic, partition=partition, topic_id=ids[topic]
            )
            expected[key] = number
        elif chance < 0.65:
            deleted, ids[topic] = {ids[topic]: topic}, UUID(int=number)
            expected = {key: offset for key, offset in expected.items() if key[1] != topic}
            if random.random() < 0.3:  # while there is no coordinator
                c.commit()
                c = c.fail_over()
                c.perform(c.shard.forget_offsets(ids.get))
            else:
                c.perform(c.shard.forget_offsets(ids.get, deleted))
        elif chance < 0.8:
            c.commit()
            assert [c.committed(*key) for key in keys] == [expected.get(key, -1) for key in keys]
        else:
            appended, c.held = c.held, []
            c.advance(steps.STEP_RETRY)
            if random.random() < 0.5:
                c.refuse()
            c.held[:0] = appended
    c.commit()
    c.hold = False
    c.advance(10)
    assert stored(c.fail_over()) == len(expected)


@pytest.mark.parametrize("expires_in_ms", [None, 1_000])
def test_an_offset_expires_only_once_the_log_no_longer_has_its_position(expires_in_ms) -> None:
    c = Coordinator(MINUTE, log_start=7)
    for partition, offset in enumerate((6, 7, 8)):
        c.commit_offset(offset, partition=partition, expires_in_ms=expires_in_ms)
    c.advance(6_000)
    assert [c.committed(partition) for partition in range(3)] == [-1, 7, 8]
    c.log_start = 9
    c.advance(1_300)
    assert c.shard.groups == {}


def test_offsets_do_not_expire_by_a_clock_that_is_in_doubt() -> None:
    c = Coordinator(MINUTE)
    c.commit_offset(7)
    doubted = c.moment._replace(seconds=600, wall_ms=2**50, trusted_ms=c.moment.wall_ms)
    for _ in range(3):
        c.perform(c.shard.on_time(doubted))
    assert c.committed() == 7


def test_a_group_is_not_unused_while_a_commit_is_being_replicated() -> None:
    c = Coordinator()
    c.commit_offset(7)
    c.commit_offset(7, group="other")
    c.hold = True
    c.commit_offset(1, partition=1)
    assert not c.shard.is_unused_since(GROUP, c.moment.wall_ms)
    assert c.shard.is_unused_since("other", c.moment.wall_ms)


def test_a_new_coordinator_knows_when_the_last_member_has_left() -> None:
    c = Cluster(MINUTE)
    join = {"rebalance_timeout_ms": 1, "subscribed_topic_names": ["topic"], "topic_partitions": []}
    c.ask(member_id="m", member_epoch=0, **join)
    assert unused_since_ms(c.shard.groups[GROUP], 0) is None
    c.advance(3)
    c.ask(member_id="m", member_epoch=-1)
    group, now = c.fail_over().shard.groups[GROUP], c.moment
    assert unused_since_ms(group, 0) == now.wall_ms
    assert (is_dormant(group, now, 1), is_dormant(group, now, 0)) == (False, True)
