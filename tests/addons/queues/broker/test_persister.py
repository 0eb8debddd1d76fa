"""The persister of share groups, with the log that it writes and that the next one loads."""

from __future__ import annotations

import random
from collections import deque
from uuid import UUID

import pytest

from dev.support.calls import counting_calls
from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.state import shard as shards
from pegel_addons.queues.broker.state.records import (
    SharePartitionKey,
    ShareUpdateValue,
    encoded_batches,
)
from pegel_addons.queues.broker.state.runs import DeliveryState, StateBatch
from pegel_addons.queues.broker.state.shard import ShareStateShard, StateResult
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.effects import Effects, Moment, Record, Write

NOW = Moment(0.0, 1_000)
TOPIC = UUID(int=7)
KEY = SharePartitionKey("workers", TOPIC, 0)


class Log:
    """One partition of the topic: writes are committed in order, when the test says so."""

    def __init__(self, updates_per_snapshot: int = 500) -> None:
        self.updates_per_snapshot = updates_per_snapshot
        self.records: dict[int, Record] = {}
        self.end = 0
        self.load()

    def load(self) -> None:
        """The next coordinator: writes that nobody has committed are committed now."""
        self.shard = ShareStateShard(lambda: self.updates_per_snapshot)
        self.waiting: deque[tuple[int, Write]] = deque()
        self.answers: dict[object, StateResult] = {}
        for offset, record in sorted(self.records.items()):
            self.shard.replay_at(offset, record)
        self.perform(self.shard.on_loaded(NOW))

    def perform(self, effects: Effects) -> None:
        self.answers.update(effects.replies)  # type: ignore[arg-type]
        for write in effects.writes:
            for record in write.records:
                self.records[self.end] = Record(record.key, record.value)
                self.end += 1
            self.waiting.append((self.end, write))

    def commit(self) -> None:
        end, write = self.waiting.popleft()
        for offset, record in enumerate(write.records, end - len(write.records)):
            self.shard.replay_at(offset, record)
        self.perform(self.shard.on_committed(NOW, write))
        for offset in [each for each in self.records if each < self.shard.needed_from]:
            del self.records[offset]

    def commit_all(self) -> None:
        while self.waiting:
            self.commit()

    def read(self, leader_epoch: int, key: SharePartitionKey = KEY) -> StateResult:
        self.perform(self.shard.read(NOW, key, leader_epoch, "read"))
        self.commit_all()
        return self.answers["read"]

    def write(
        self,
        epoch: int,
        start: int,
        *batches: StateBatch,
        key: SharePartitionKey = KEY,
        state_epoch: int = 0,
        handle: object = "write",
    ) -> None:
        value = ShareUpdateValue(
            leader_epoch=epoch, start_offset=start, state_batches=encoded_batches(batches)
        )
        self.perform(self.shard.write(NOW, key, state_epoch, value, handle))


def test_the_next_leader_reads_what_was_written() -> None:
    log = Log()
    assert log.read(3).stored == (0, 3, -1, -1, ())
    log.write(
        3,
        5,
        StateBatch(7, 8, DeliveryState.COMPLETE, 1),
        StateBatch(9, 9, DeliveryState.AVAILABLE, 2),
    )
    log.commit_all()
    assert log.answers["write"] == (ErrorCode.NONE, None), "it need not read what it wrote"
    log.write(3, 5, StateBatch(5, 6, DeliveryState.AVAILABLE, 1))
    log.load()
    stored = log.read(4).stored
    assert stored is not None
    assert stored.start == 5
    assert stored.batches == ((5, 6, 0, 1), (7, 8, 2, 0), (9, 9, 0, 2))


def test_a_leader_that_was_replaced_can_write_no_more() -> None:
    log = Log()
    log.read(3)
    log.perform(log.shard.read(NOW, KEY, 4, "next"))  # not committed yet
    log.write(3, 9)
    assert log.answers["write"].error is ErrorCode.FENCED_LEADER_EPOCH
    log.commit_all()
    assert log.answers["next"].stored is not None
    assert log.read(3).error is ErrorCode.FENCED_LEADER_EPOCH


def test_where_a_group_begins_can_be_set() -> None:
    log = Log()
    log.read(1)
    log.write(1, 50)
    log.perform(log.shard.initialize(NOW, KEY, 1, 20, "begin"))
    log.write(1, 60)
    assert log.answers["write"].error is ErrorCode.FENCED_STATE_EPOCH
    log.commit_all()
    assert log.answers["begin"].error is ErrorCode.NONE
    stored = log.read(1).stored
    assert stored is not None
    assert (stored.state_epoch, stored.start) == (1, 20)


def test_what_is_deleted_is_forgotten() -> None:
    log = Log()
    log.read(1)
    log.write(1, 50)
    log.commit_all()
    log.perform(log.shard.delete(KEY, "delete"))
    log.write(1, 60)
    assert log.answers["write"].error is ErrorCode.FENCED_STATE_EPOCH
    log.commit_all()
    assert log.answers["delete"] == (ErrorCode.NONE, None)
    log.load()
    assert len(log.shard) == 0
    log.read(2)
    log.perform(log.shard.forget_topics(lambda _: False))
    log.commit_all()
    assert len(log.shard) == 0


def test_the_state_of_a_deleted_topic_is_removed_in_steps_until_none_is_left() -> None:
    log = Log()
    for number in range(250):
        log.read(1, KEY._replace(partition=number))
    log.perform(log.shard.read(NOW, KEY._replace(partition=250), 1, "not committed yet"))
    (refused,) = log.shard.forget_topics(lambda _: False, [TOPIC]).writes
    log.perform(log.shard.on_failed(NOW, refused, ErrorCode.NOT_COORDINATOR))
    assert log.shard.next_deadline() == NOW.seconds + steps.STEP_RETRY
    sizes = []
    while log.shard.next_deadline() is not None:
        effects = log.shard.on_time(NOW)
        sizes += [len(write.records) for write in effects.writes]
        log.perform(effects)
        log.commit_all()
    assert (sizes, len(log.shard)) == ([25] * 10 + [1], 0)


def test_deleting_a_topic_costs_the_same_however_much_state_other_topics_have() -> None:
    def calls(others: int) -> int:
        log = Log()
        log.read(1)
        for number in range(others):
            log.read(1, SharePartitionKey("workers", UUID(int=8), number))
        with counting_calls() as counted:
            (write,) = log.shard.forget_topics(lambda _: True, [TOPIC]).writes
        assert len(write.records) == 1
        return counted.calls

    assert calls(20) == calls(200)


def test_a_rejected_write_leaves_everything_as_it_was() -> None:
    log = Log()
    log.read(1)
    effects = log.shard.initialize(NOW, KEY, 5, 20, "begin")
    log.perform(log.shard.on_failed(NOW, effects.writes[0], ErrorCode.NOT_COORDINATOR))
    assert log.answers["begin"].error is ErrorCode.NOT_COORDINATOR
    log.write(1, 60)
    log.commit_all()
    assert log.answers["write"].error is ErrorCode.NONE


@pytest.mark.parametrize("seed", quick_first(range(100), quick=6, ci=9))
def test_snapshots_and_updates_say_the_same(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shards, "STALE_AFTER", 30)
    rng = random.Random(seed)
    log = Log(updates_per_snapshot=4)
    keys = [KEY._replace(partition=number) for number in range(4)]
    starts = dict.fromkeys(keys, 0)
    known: dict[SharePartitionKey, dict[int, tuple[DeliveryState, int]]] = {key: {} for key in keys}
    for key in keys:
        log.read(1, key)
    for number in range(200):
        key = rng.choice(keys[: rng.choice((1, 4))])
        starts[key] += rng.randrange(3)
        said = rng.choice([(DeliveryState.COMPLETE, 0), (DeliveryState.AVAILABLE, number + 1)])
        changed = {
            at: said
            for at in range(starts[key], starts[key] + rng.randrange(1, 5))
            if known[key].get(at, said)[0] is not DeliveryState.COMPLETE
        }
        log.write(1, starts[key], *(StateBatch(at, at, *said) for at in changed), key=key)
        known[key] |= changed
        while log.waiting and rng.random() < 0.6:
            log.commit()
        if rng.random() < 0.05:
            log.load()
    log.commit_all()
    assert len(log.records) < 60
    for key in keys:
        stored = log.read(2, key).stored
        assert stored is not None
        found = {at: b[2:] for b in stored.batches for at in range(b.first, b.last + 1)}
        # What is complete at the beginning may have moved the start.
        expected = {at: said for at, said in known[key].items() if at >= stored.start}
        assert found == expected
        assert all(known[key].get(at, (2, 0)) == (2, 0) for at in range(starts[key], stored.start))
