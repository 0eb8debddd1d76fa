"""A share partition: acquiring, acknowledging, locks, limits, and what the next leader knows."""

from __future__ import annotations

import random
from collections import Counter

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.leader.partition import (
    AcknowledgeError,
    Acknowledgement,
    AcknowledgeType,
    Acquired,
    Failures,
    ShareLimits,
    SharePartition,
)
from pegel_addons.queues.broker.state.runs import DeliveryState, StateBatch

LIMITS = ShareLimits(max_deliveries=3, lock_seconds=10.0, max_locks=20)


def said(first: int, last: int, *kinds: AcknowledgeType) -> list[Acknowledgement]:
    return [Acknowledgement(first, last, kinds)]


def take(
    partition: SharePartition, member: str, last: int, count: int = 100, now: float = 0.0
) -> list[Acquired]:
    """Acquire from a log with records from 0 to ``last``."""
    return partition.acquire(member, [(0, last)], last + 1, count, now)


def test_what_takes_long_and_what_fails() -> None:
    partition = SharePartition(LIMITS, 0)
    assert (partition.held(), partition.most_failed(), partition.acquired_at) == ({}, (-1, 0), None)
    take(partition, "a", 9, 1, now=1)
    take(partition, "a", 9, 2, now=3)
    assert partition.held() == {"a": (3, 0, 1)}
    assert partition.acquired_at == 3
    partition.acknowledge("a", said(0, 0, AcknowledgeType.RENEW), 4)
    assert partition.held() == {"a": (3, 0, 1)}
    partition.acknowledge("a", said(1, 1, AcknowledgeType.RELEASE), 5)
    assert partition.most_failed() == (1, 1)
    take(partition, "b", 9, 1, now=6)
    assert partition.most_failed() == (1, 1)
    assert partition.held() == {"a": (2, 0, 1), "b": (1, 1, 6)}


def test_a_delivery_does_not_count_if_the_record_only_waited() -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 3)
    waiting = [
        Acknowledgement(1, 1, [AcknowledgeType.RELEASE], is_waiting=True),
        Acknowledgement(2, 3, [AcknowledgeType.RENEW], is_waiting=True),
    ]
    partition.acknowledge("a", waiting, 1)
    partition.acknowledge("a", said(3, 3, AcknowledgeType.RENEW), 2)  # it begins this one
    partition.release_all("a")
    assert take(partition, "b", 3) == [(0, 0, 2), (1, 2, 1), (3, 3, 2)]


def test_a_record_that_no_member_begins_is_never_given_up() -> None:
    partition = SharePartition(LIMITS, 0)
    for life in range(2 * LIMITS.max_deliveries):
        acquired = take(partition, "a", 0, now=100 * life)
        assert acquired == [(0, 0, min(life + 1, 2))]
        partition.let_wait("a", acquired, from_delivery=2)
        if life == 1:  # what the next leader would know
            assert partition.take_changes().batches == (
                StateBatch(0, 0, DeliveryState.AVAILABLE, 1),
            )
        partition.on_time(100 * life + LIMITS.lock_seconds)
    assert partition.failures.given_up == 0


def test_members_get_different_records() -> None:
    partition = SharePartition(LIMITS, 0)
    assert take(partition, "a", 9, 4) == [(0, 3, 1)]
    assert take(partition, "b", 9, 4) == [(4, 7, 1)]
    assert take(partition, "c", 9, 4) == [(8, 9, 1)]
    assert partition.next_offset() == 10
    assert partition.in_flight == 10
    assert partition.held() == {"a": (4, 0, 0), "b": (4, 4, 0), "c": (2, 8, 0)}


def test_what_is_accepted_moves_the_start() -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 9)
    partition.acknowledge("a", said(2, 4, AcknowledgeType.ACCEPT), 1.0)
    assert (partition.start, partition.completed) == (0, 3)
    partition.acknowledge("a", said(0, 1, AcknowledgeType.ACCEPT), 1.0)
    assert (partition.start, partition.completed) == (5, 0)


def test_types_may_differ_from_record_to_record() -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 3)
    kinds = [
        AcknowledgeType.ACCEPT,
        AcknowledgeType.RELEASE,
        AcknowledgeType.REJECT,
        AcknowledgeType.RELEASE,
    ]
    partition.acknowledge("a", said(0, 3, *kinds), 1.0)
    assert take(partition, "b", 3) == [(1, 1, 2), (3, 3, 2)]
    assert partition.start == 1


def test_a_lock_runs_out_unless_it_is_renewed() -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 1)
    partition.acknowledge("a", said(1, 1, AcknowledgeType.RENEW), 5.0)
    partition.on_time(9.9)
    assert partition.next_offset() == 2
    partition.on_time(10.0)
    assert take(partition, "b", 1, now=10.0) == [(0, 0, 2)]
    partition.on_time(15.0)
    assert partition.next_offset() == 1
    assert partition.failures.lock_timeouts == 2
    with pytest.raises(AcknowledgeError) as refused:
        partition.acknowledge("a", said(0, 1, AcknowledgeType.ACCEPT), 16.0)
    assert refused.value.code is ErrorCode.INVALID_RECORD_STATE


def test_a_record_is_given_up_after_its_last_delivery() -> None:
    partition = SharePartition(LIMITS, 0)
    for attempt in (1, 2, 3):
        assert take(partition, "a", 0) == [(0, 0, attempt)]
        partition.acknowledge("a", said(0, 0, AcknowledgeType.RELEASE), 0.0)
    assert partition.next_offset() == 1
    assert (partition.start, partition.counters.exhausted) == (1, 1)
    assert partition.failures == Failures(given_up=1, last_given_up=0, redelivered=2)


def test_on_its_last_delivery_a_record_is_alone() -> None:
    partition = SharePartition(LIMITS, 0)
    for _ in range(2):
        take(partition, "a", 3)
        partition.release_all("a")
    assert [take(partition, "a", 9) for _ in range(5)] == [
        [(0, 0, 3)],
        [(1, 1, 3)],
        [(2, 2, 3)],
        [(3, 3, 3)],
        [(4, 9, 1)],
    ]


def test_a_slow_job_does_not_hold_up_the_others() -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "slow", 1_000, 1)
    for _ in range(100):
        ((first, last, _),) = take(partition, "a", 1_000, 10)
        partition.acknowledge("a", said(first, last, AcknowledgeType.ACCEPT), 0.0)
    assert (partition.start, partition.end, partition.in_flight) == (0, 1_001, 1)


def test_no_more_than_the_limit_are_in_flight() -> None:
    partition = SharePartition(LIMITS, 0)
    assert partition.acquire("a", [(0, 99)], 100, 5, 0.0, whole=True) == [(0, 19, 1)]
    assert partition.next_offset() is None
    assert take(partition, "b", 99) == []
    partition.acknowledge("a", said(3, 3, AcknowledgeType.RELEASE), 0.0)
    assert take(partition, "b", 99) == [(3, 3, 2)]


def test_whole_batches_are_taken_if_asked_for() -> None:
    partition = SharePartition(LIMITS, 0)
    batches = [(0, 3), (4, 7), (8, 11)]
    assert partition.acquire("a", batches, 12, 5, 0.0, whole=True) == [(0, 7, 1)]
    assert partition.acquire("b", batches[2:], 12, 1, 0.0) == [(8, 8, 1)]


def test_offsets_without_records_are_skipped() -> None:
    partition = SharePartition(LIMITS, 0)
    assert partition.acquire("a", [(2, 3), (6, 6)], 9, 100, 0.0) == [(2, 3, 1), (6, 6, 1)]
    assert (partition.start, partition.end) == (2, 9)
    partition.acknowledge("a", said(2, 3, AcknowledgeType.ACCEPT), 0.0)
    partition.acknowledge("a", said(6, 6, AcknowledgeType.GAP), 0.0)
    assert partition.start == 9


def test_deleted_records_are_complete() -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 9)
    partition.on_log_start(5)
    assert partition.start == 5
    partition.acknowledge("a", said(0, 9, AcknowledgeType.ACCEPT), 0.0)
    assert partition.start == 10
    partition.on_log_start(50)
    assert partition.next_offset() == 50


@pytest.mark.parametrize(
    ("acknowledgements", "code"),
    [
        ([Acknowledgement(3, 2, [1])], ErrorCode.INVALID_REQUEST),
        ([Acknowledgement(0, 2, [1, 1])], ErrorCode.INVALID_REQUEST),
        ([Acknowledgement(0, 2, [])], ErrorCode.INVALID_REQUEST),
        ([Acknowledgement(0, 2, [5])], ErrorCode.INVALID_REQUEST),
        ([Acknowledgement(0, 2, [1]), Acknowledgement(2, 3, [1])], ErrorCode.INVALID_REQUEST),
        ([Acknowledgement(0, 5, [1])], ErrorCode.INVALID_RECORD_STATE),
        ([Acknowledgement(0, 1, [1]), Acknowledgement(9, 11, [1])], ErrorCode.INVALID_RECORD_STATE),
    ],
)
def test_wrong_acknowledgements_change_nothing(
    acknowledgements: list[Acknowledgement], code: ErrorCode
) -> None:
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 9, 4)
    take(partition, "b", 9, 6)
    with pytest.raises(AcknowledgeError) as refused:
        partition.acknowledge("a", acknowledgements, 0.0)
    assert refused.value.code is code
    assert not partition.has_changes
    partition.acknowledge("a", said(0, 3, AcknowledgeType.ACCEPT), 0.0)


def test_where_a_group_begins_is_written_at_once() -> None:
    partition = SharePartition(LIMITS, 7, is_new=True)
    assert partition.has_changes
    assert partition.take_changes() == (7, (), 0)
    assert not partition.has_changes


def test_records_that_nobody_has_spoken_of_are_available_to_the_next_leader() -> None:
    persisted = [
        StateBatch(5, 6, DeliveryState.AVAILABLE, 2),
        StateBatch(9, 9, DeliveryState.COMPLETE, 1),
    ]
    partition = SharePartition(LIMITS, 3, persisted)
    assert take(partition, "a", 11) == [(3, 4, 1)]
    assert take(partition, "a", 11) == [(5, 5, 3)]
    assert take(partition, "a", 11) == [(6, 6, 3)]
    assert take(partition, "a", 11) == [(7, 8, 1), (10, 11, 1)]


class Persister:
    """What the persister knows, offset by offset."""

    def __init__(self) -> None:
        self.start = 0
        self.states: dict[int, StateBatch] = {}

    def write(self, partition: SharePartition) -> None:
        changes = partition.take_changes()
        self.start = changes.start
        for batch in changes.batches:
            for offset in range(batch.first, batch.last + 1):
                self.states[offset] = batch._replace(first=offset, last=offset)
        self.states = {at: state for at, state in self.states.items() if at >= self.start}


class History:
    """Random steps of members, with the leader killed now and then."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.now = 0.0
        self.limits = ShareLimits(max_deliveries=4, lock_seconds=5.0, max_locks=15)
        self.partition = SharePartition(self.limits, 0)
        self.persister = Persister()
        self.log_end = 0
        # Of the offsets in the log, those with a record.
        self.records: set[int] = set()
        self.held: dict[str, dict[int, float]] = {name: {} for name in "abc"}
        self.delivered: Counter[int] = Counter()  # since the last change of leader
        self.ever: set[int] = set()
        self.accepted: set[int] = set()
        self.written: set[int] = set()

    def produce(self) -> None:
        for _ in range(self.random.randrange(10)):
            if self.random.random() < 0.9:
                self.records.add(self.log_end)
            self.log_end += 1

    def acquire(self) -> None:
        member, begin = self.random.choice("abc"), self.partition.next_offset()
        if begin is None or begin >= self.log_end:
            return
        up_to = self.random.randint(begin + 1, self.log_end)
        spans: list[tuple[int, int]] = []
        for offset in sorted(each for each in self.records if begin <= each < up_to):
            if spans and spans[-1][1] + 1 == offset and self.random.random() < 0.8:
                spans[-1] = (spans[-1][0], offset)
            else:
                spans.append((offset, offset))
        taken = self.partition.acquire(
            member,
            spans,
            up_to,
            self.random.randint(1, 6),
            self.now,
            whole=self.random.random() < 0.5,
        )
        for first, last, deliveries in taken:
            for offset in range(first, last + 1):
                assert offset in self.records
                assert offset not in self.written, "an accepted record came again"
                assert offset not in self.accepted, "an accepted record came again"
                assert not any(self.held[other].get(offset, 0.0) > self.now for other in "abc"), (
                    "two members hold a record"
                )
                self.delivered[offset] += 1
                assert self.delivered[offset] <= deliveries <= self.limits.max_deliveries
                self.ever.add(offset)
                self.held[member][offset] = self.now + self.limits.lock_seconds

    def acknowledge(self) -> None:
        member = self.random.choice("abc")
        held = sorted(at for at, until in self.held[member].items() if until > self.now)
        if not held:
            return
        chosen = self.random.sample(held, self.random.randint(1, len(held)))
        acknowledgements = []
        for offset in sorted(chosen):
            kind = self.random.choice(list(AcknowledgeType)[1:])
            acknowledgements.append(Acknowledgement(offset, offset, [kind]))
            if kind is AcknowledgeType.RENEW:
                self.held[member][offset] = self.now + self.limits.lock_seconds
                continue
            del self.held[member][offset]
            if kind is not AcknowledgeType.RELEASE:
                self.accepted.add(offset)
        self.partition.acknowledge(member, acknowledgements, self.now)

    def leave(self) -> None:
        member = self.random.choice("abc")
        self.partition.release_all(member)
        self.held[member].clear()

    def wait(self) -> None:
        self.now += self.random.random() * 4
        self.partition.on_time(self.now)

    def write(self) -> None:
        self.persister.write(self.partition)
        self.written |= self.accepted

    def kill(self) -> None:
        """What was not written yet is forgotten."""
        saved = self.persister
        self.partition = SharePartition(self.limits, saved.start, saved.states.values())
        self.delivered.clear()
        self.accepted = set(self.written)
        for held in self.held.values():
            held.clear()

    def run(self, steps: int) -> None:
        acts = [self.produce, self.acquire, self.acknowledge, self.leave, self.wait, self.write]
        for _ in range(steps):
            self.random.choices([*acts, self.kill], [3, 8, 8, 1, 3, 5, 1])[0]()
            runs = list(self.partition._runs)
            assert self.partition.in_flight == sum(r.size for r in runs if r.state < 2)
            assert len(runs) <= 2 * self.partition.in_flight + 1

    def finish(self) -> None:
        """Everything that is left is delivered, until nothing is."""
        for _ in range(10_000):
            self.now += self.limits.lock_seconds
            self.partition.on_time(self.now)
            if self.partition.start == self.log_end:
                return
            self.acquire()
        raise AssertionError(f"stuck at {self.partition.start} of {self.log_end}")


@pytest.mark.parametrize("seed", quick_first(range(300), quick=6, ci=7))
def test_no_record_is_lost_and_none_comes_again_once_accepted(seed: int) -> None:
    history = History(seed)
    history.run(300)
    history.finish()
    assert history.ever == history.records


@pytest.mark.parametrize("error", ["", "KeyError"])
def test_records_that_wait_for_a_retry_are_told_from_those_that_run(error: str) -> None:
    """Workers of 0.2.0 send no error."""
    partition, renew = SharePartition(LIMITS, 0), [AcknowledgeType.RENEW]
    take(partition, "a", 2)
    partition.acknowledge("a", [Acknowledgement(0, 1, renew, True, error)], 1)
    partition.acknowledge("a", [Acknowledgement(0, 1, renew, True)], 2)
    assert (partition.retrying, partition.failed_in_a_row) == (2, 2)
    assert partition.held() == {"a": (3, 2, 0)}
    assert partition.failures.last_error == ((1, error, 1) if error else None)
    partition.acknowledge("a", said(0, 0, AcknowledgeType.RENEW), 3)
    partition.acknowledge("a", said(2, 2, AcknowledgeType.ACCEPT), 3)
    assert (partition.retrying, partition.failed_in_a_row) == (1, 0)
    assert partition.held() == {"a": (2, 0, 3)}
    partition.release_all("a")
    partition.let_wait("b", take(partition, "b", 2), 1)
    partition.acknowledge("b", [Acknowledgement(0, 1, renew, True)], 4)
    assert partition.retrying == 0


def test_the_attempt_after_which_a_record_is_rejected_counts_once() -> None:
    """A worker lets the record wait while it writes the dead letter."""
    partition = SharePartition(LIMITS, 0)
    take(partition, "a", 1)
    partition.acknowledge("a", [Acknowledgement(0, 0, [AcknowledgeType.RENEW], True)], 1)
    partition.acknowledge("a", [Acknowledgement(0, 0, [AcknowledgeType.REJECT], False, "bad")], 2)
    assert partition.failed_in_a_row == 1
