"""A share partition: who works on which records of a partition, for one share group (KIP-932).

Its leader is the partition's leader. Records are acquired by a member, which then accepts, releases
or rejects them, or has their lock renewed. A record that is released, or whose lock has run out, is
available again, until it has been delivered as often as the limit says. A delivery does not count
if the member has said that the record was only waiting: it cannot be why the member failed.
If the group has a dead-letter topic, a record that is rejected or given up is not complete before
its dead letter is written (KIP-1191).

The core is pure: the caller passes in the time and what the log contains. After each change, it
writes ``take_changes`` to the group's persister, so that the next leader knows it. Acquisitions are
not written: a record that somebody works on while the leader dies is available at the next one.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from itertools import islice
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.state.runs import DeliveryState, Run, Runs, StateBatch
from pegel_broker.coordinator.runtime.timers import Timers

# Groups whose failed records are counted; each is a series of a metric.
_GROUPS_MAX = 1_000


class AcknowledgeType(IntEnum):
    """What a member says about a record. GAP: there is no record at this offset."""

    GAP = 0
    ACCEPT = 1
    RELEASE = 2
    REJECT = 3
    RENEW = 4


class Acknowledgement(NamedTuple):
    """What a member says about the records from ``first`` to ``last``.

    ``kinds`` has one entry for all records, or one for each.

    ``is_waiting``: the member does not work on the records that it renews or releases.
    ``error``: why an attempt at the records has just failed, if the member says so.
    """

    first: int
    last: int
    kinds: Sequence[int]
    is_waiting: bool = False
    error: str = ""


class Acquired(NamedTuple):
    """Records that a member may now work on; ``deliveries`` includes this one."""

    first: int
    last: int
    deliveries: int


class HeldRecords(NamedTuple):
    """How many records a member holds, and which one it has worked on longest, and since when.

    ``longest`` is -1 if all of them only wait.
    """

    records: int
    longest: int
    since: float


class GivenUpRecord(NamedTuple):
    """A record that waits for its dead letter: it was rejected, or its last delivery has failed."""

    offset: int
    deliveries: int
    is_rejected: bool


class StateChanges(NamedTuple):
    """What to write to the persister. Everything before ``start`` is complete.

    ``completed`` is the number of complete records from there on.
    """

    start: int
    batches: tuple[StateBatch, ...]
    completed: int


class LastError(NamedTuple):
    """What a member has said about a failed record, and when (in seconds)."""

    offset: int
    text: str
    at: float


class Failures(NamedTuple):
    """What the members of a group did not manage in one partition.

    Attributes:
        given_up: records that nobody gets any more, because their last delivery has failed as well.
        last_given_up: the highest offset of those.
        redelivered: deliveries after the first one of a record.
        rejected: records that a member rejected.
        lock_timeouts: records whose locks have run out.
        skipped: records that were there when the group began at the end of the partition.
        last_error: the latest one that a member has reported.
    """

    given_up: int = 0
    last_given_up: int = -1
    redelivered: int = 0
    rejected: int = 0
    lock_timeouts: int = 0
    skipped: int = 0
    last_error: LastError | None = None

    def plus(self, other: Failures) -> Failures:
        return Failures(
            self.given_up + other.given_up,
            max(self.last_given_up, other.last_given_up),
            self.redelivered + other.redelivered,
            self.rejected + other.rejected,
            self.lock_timeouts + other.lock_timeouts,
            self.skipped + other.skipped,
            other.last_error or self.last_error,
        )


class AcknowledgeError(Exception):
    """An acknowledgement is refused; none of its request was applied."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code


@dataclass(frozen=True, slots=True)
class ShareLimits:
    """Limits of deliveries and locks.

    ``lock_seconds``: how long a member may work on a record without renewing its lock.

    ``max_locks``: how many records may be delivered and not complete. Records that have been
    completed do not count, so one slow job does not hold up the others. Those that wait for their
    dead letters do, which limits how many can wait.
    """

    max_deliveries: int = 5
    lock_seconds: float = 30.0
    max_locks: int = 2_000
    may_renew: bool = True
    has_dead_letters: bool = False


@dataclass(slots=True)
class ShareCounters:
    """Records of all share partitions that this broker has led since it was started."""

    acquired: int = 0
    redelivered: int = 0
    lock_timeouts: int = 0
    # Given up after the last delivery.
    exhausted: int = 0
    dead_letters: int = 0
    acknowledged: Counter[AcknowledgeType] = field(default_factory=Counter)
    # By group: records that were rejected, or given up after the last delivery.
    failed: dict[str, int] = field(default_factory=dict)

    def count_failed(self, group_id: str, records: int) -> None:
        """Beyond ``_GROUPS_MAX`` groups, the one whose last failure is the oldest is forgotten."""
        self.failed[group_id] = self.failed.pop(group_id, 0) + records
        if len(self.failed) > _GROUPS_MAX:
            del self.failed[next(iter(self.failed))]


class SharePartition:
    """The delivery state of one partition for one share group. Pure.

    Call everything with the time in seconds, which never goes back.

    ``start`` and ``batches`` are the persisted state; ``is_new``: there is none yet, and ``start``
    is where the group begins. That has to be written too: the end of the log would be elsewhere for
    the next leader.
    """

    def __init__(
        self,
        limits: ShareLimits,
        start: int,
        batches: Iterable[StateBatch] = (),
        *,
        is_new: bool = False,
        counters: ShareCounters | None = None,
    ) -> None:
        self.limits = limits
        self.counters = counters or ShareCounters()
        self.failures = Failures()
        # When a member last got a record; None: not yet.
        self.acquired_at: float | None = None
        self._runs = Runs(start)
        self._runs.apply(start, batches)
        # The first offsets of available runs, in order.
        self._available = [run.first for run in self._runs if run.state is DeliveryState.AVAILABLE]
        # By the first offset of an acquired run: when its lock runs out.
        self._locks: Timers[int] = Timers()
        # Records that wait for their dead letters.
        self.archiving = sum(run.size for run in self._runs if run.state is DeliveryState.ARCHIVING)
        # Records that have failed, and that members keep for another attempt.
        self.retrying = 0
        # Attempts that have failed since a record was last accepted.
        self.failed_in_a_row = 0
        self._log_start = 0
        self._written_start = -1 if is_new else start
        self._changed: list[tuple[int, int]] = []
        for run in list(self._runs):  # one may have been on its last delivery when the leader died
            if run.state is DeliveryState.AVAILABLE and run.deliveries >= limits.max_deliveries:
                self._release(run)
            elif run.state is DeliveryState.ARCHIVING and run.deliveries < limits.max_deliveries:
                self._put(run._replace(is_rejected=True))
        self._runs.drop_complete()

    # -- what there is

    @property
    def start(self) -> int:
        """Everything before this offset is complete."""
        return self._runs.start

    @property
    def end(self) -> int:
        """Nothing from this offset on has been delivered."""
        return self._runs.end

    @property
    def in_flight(self) -> int:
        """Records that were delivered and are not complete."""
        return self._runs.open_count

    @property
    def completed(self) -> int:
        """Complete records after the start."""
        return self.end - self.start - self._runs.open_count

    @property
    def is_held(self) -> bool:
        """Whether any member works on a record."""
        return len(self._locks) > 0

    def held(self) -> dict[str, HeldRecords]:
        """By member."""
        found: dict[str, HeldRecords] = {}
        for run in self._runs:
            if run.state is DeliveryState.ACQUIRED:
                records, first, since = found.get(run.member, (0, -1, run.since))
                if not run.is_waiting and (first < 0 or run.since < since):
                    first, since = run.first, run.since
                found[run.member] = HeldRecords(records + run.size, first, since)
        return found

    def most_failed(self) -> tuple[int, int]:
        """The record in flight that was delivered in vain most often, and how often; -1 if none."""
        failed, first = max(
            (
                (run.deliveries - (run.state is DeliveryState.ACQUIRED), -run.first)
                for run in self._runs
                if run.state is not DeliveryState.ARCHIVING
            ),
            default=(0, 1),
        )
        return (-first, failed) if failed > 0 else (-1, 0)

    def next_offset(self) -> int | None:
        """Where to read for the next member; None if the limit is reached."""
        if self._available:
            return self._available[0]
        return self.end if self._runs.open_count < self.limits.max_locks else None

    # -- acquiring

    def acquire(
        self,
        member: str,
        records: Iterable[tuple[int, int]],
        up_to: int,
        max_records: int,
        now: float,
        *,
        whole: bool = False,
    ) -> list[Acquired]:
        """Acquire up to ``max_records`` for a member, from ``next_offset()`` on.

        ``records`` are the offsets (inclusive, in order) at which the log has records for this
        group, before the offset ``up_to``; others there are skipped for good: they were compacted
        away, belong to an aborted transaction, or hold markers. ``whole``: take all of such a range
        once any of it is taken (but no more than the limit allows).
        """
        found: list[Acquired] = []
        deadline = now + self.limits.lock_seconds
        begin = self.next_offset()
        at = up_to if begin is None else begin
        for first, last in records:
            if last < at:
                continue
            self._skip(at, first - 1)
            most = max_records - sum(each.last - each.first + 1 for each in found)
            if most <= 0:
                return found
            most = last - first + 1 if whole else most
            if not self._acquire_range(member, max(first, at), last, most, deadline, found):
                return found
            at = last + 1
        self._skip(at, up_to - 1)
        return found

    def _acquire_range(
        self, member: str, first: int, last: int, most: int, deadline: float, found: list[Acquired]
    ) -> bool:
        """Acquire the available records of this range in order, and then the new ones.

        Returns whether no record of the range is left to acquire.
        """
        while (run := self._next_available(first, last)) is not None:
            is_last = self._is_last(run)
            if not most or (is_last and found):
                return False
            count = 1 if is_last else min(run.size, most)
            self._lock(run, count, member, deadline, found)
            most -= count
            if is_last:
                return False
        if last >= self.end:
            free = self.limits.max_locks - self._runs.open_count
            count = min(last - self.end + 1, most, free)
            if count > 0:
                fresh = Run(self.end, self.end + count - 1, DeliveryState.AVAILABLE)
                self._lock(fresh, count, member, deadline, found)
        return last < self.end

    def _is_last(self, run: Run) -> bool:
        """A record may be the reason why members die: on its last delivery it is alone."""
        return 0 < run.deliveries >= self.limits.max_deliveries - 1

    @property
    def next_is_alone(self) -> bool:
        """Whether a member gets the next record only if it gets no others, of any partition."""
        run = self._runs.starting_at(self._available[0]) if self._available else None
        return run is not None and self._is_last(run)

    def _lock(
        self, run: Run, count: int, member: str, deadline: float, found: list[Acquired]
    ) -> None:
        last, deliveries = run.first + count - 1, run.deliveries + 1
        self.acquired_at = now = deadline - self.limits.lock_seconds
        self._put(
            Run(
                first=run.first,
                last=last,
                state=DeliveryState.ACQUIRED,
                deliveries=deliveries,
                member=member,
                deadline=deadline,
                since=now,
            )
        )
        self.counters.acquired += count
        if deliveries > 1:
            self.counters.redelivered += count
            self.failures = self.failures.plus(Failures(redelivered=count))
        if found and found[-1].last + 1 == run.first and found[-1].deliveries == deliveries:
            found[-1] = found[-1]._replace(last=last)
        else:
            found.append(Acquired(run.first, last, deliveries))

    def _next_available(self, first: int, last: int) -> Run | None:
        """What is available between these offsets, as far as one run goes."""
        at = bisect_left(self._available, first)
        if at == len(self._available) or self._available[at] > last:
            return None
        run = self._runs.starting_at(self._available[at])
        assert run is not None
        return run._replace(last=min(run.last, last))

    def _skip(self, first: int, last: int) -> None:
        """There are no records for this group at these offsets."""
        if first > last:
            return
        while (run := self._next_available(first, last)) is not None:
            self._complete(run.first, run.last)
        if last >= self.end:
            self._complete(self.end, last)
        self._runs.drop_complete()

    # -- what members say

    def let_wait(self, member: str, acquired: Iterable[Acquired], from_delivery: int) -> None:
        """Of what a member has just acquired, it will say when it begins these deliveries."""
        for first, last, deliveries in acquired:
            if deliveries >= from_delivery:
                for run in self._held(member, first, last):
                    self._put(run._replace(is_waiting=True))

    def acknowledge(
        self, member: str, acknowledgements: Sequence[Acknowledgement], now: float
    ) -> None:
        """Apply what a member says about its records: all of it or nothing.

        Records before the start are ignored: they were deleted in the meantime.

        Raises:
            AcknowledgeError: INVALID_REQUEST, or INVALID_RECORD_STATE if the member does not hold
                one of the records (any more), or renews a lock although its group may not.
        """
        steps = []
        before: int | None = None
        for each in acknowledgements:
            _validate(each, before)
            before = each.last
            for first, last, kind in _pieces(each):
                if kind is AcknowledgeType.RENEW and not self.limits.may_renew:
                    raise AcknowledgeError(
                        ErrorCode.INVALID_RECORD_STATE,
                        "To renew locks, set the group's share.renew.acknowledge.enable=true.",
                    )
                steps.append((kind, each, self._held(member, first, last)))
        for kind, each, held in steps:
            for run in held:
                self._apply(self._note_attempt(run, kind, each, now), kind, now)
                self.counters.acknowledged[kind] += run.size
                if kind is AcknowledgeType.REJECT:
                    self.failures = self.failures.plus(Failures(rejected=run.size))
        self._runs.drop_complete()

    def _note_attempt(
        self, run: Run, kind: AcknowledgeType, said: Acknowledgement, now: float
    ) -> Run:
        """Note whether an attempt has begun or failed, and return the run as the member has it.

        Workers of earlier releases send no errors, but they let a record wait only after a failure.
        """
        is_paused = kind is AcknowledgeType.RENEW and said.is_waiting and not run.is_waiting
        has_failed = is_paused or bool(said.error)
        if kind is AcknowledgeType.ACCEPT:
            self.failed_in_a_row = 0
        elif has_failed and not run.is_retrying:  # otherwise, that attempt was counted already
            self.failed_in_a_row += run.size
        if said.error:
            self.failures = self.failures._replace(last_error=LastError(run.last, said.error, now))
        return run._replace(
            is_waiting=said.is_waiting,
            is_retrying=said.is_waiting and (has_failed or run.is_retrying),
            since=now if run.is_waiting and not said.is_waiting else run.since,
        )

    def _held(self, member: str, first: int, last: int) -> list[Run]:
        first = max(first, self.start, self._log_start)
        if last < first:
            return []
        runs = self._runs.within(first, last)
        if last >= self.end:
            raise AcknowledgeError(
                ErrorCode.INVALID_RECORD_STATE, f"offset {last} has not been delivered"
            )
        for run in runs:
            if run.state is not DeliveryState.ACQUIRED or run.member != member:
                raise AcknowledgeError(
                    ErrorCode.INVALID_RECORD_STATE,
                    f"the member does not hold offset {run.first}: its lock has expired, or it "
                    "was already acknowledged",
                )
        return runs

    def _apply(self, run: Run, kind: AcknowledgeType, now: float) -> None:
        match kind:
            case AcknowledgeType.ACCEPT | AcknowledgeType.GAP:
                self._complete(run.first, run.last)
            case AcknowledgeType.REJECT:
                self._give_up(run, is_rejected=True)
            case AcknowledgeType.RELEASE:
                self._release(run)
            case AcknowledgeType.RENEW:
                self._put(run._replace(deadline=now + self.limits.lock_seconds))

    def release_all(self, member: str) -> int:
        """The member is gone: others may have its records. Returns how many there were."""
        held = [run for run in self._runs if run.member == member]
        for run in held:
            self._release(run)
        self._runs.drop_complete()
        return sum(run.size for run in held)

    # -- time

    def next_deadline(self) -> float | None:
        """When to call ``on_time``, in seconds. It may be too early, but never too late."""
        return self._locks.next_deadline()

    def on_time(self, now: float) -> None:
        """Release records whose lock has run out."""
        for first in self._locks.due(now):
            run = self._runs.starting_at(first)
            assert run is not None
            self.counters.lock_timeouts += run.size
            self.failures = self.failures.plus(Failures(lock_timeouts=run.size))
            self._release(run)
        self._runs.drop_complete()

    # -- the log

    def on_log_start(self, log_start: int) -> None:
        """Records before this offset were deleted from the log. Dead letters are still due."""
        if log_start <= max(self.start, self._log_start):
            return
        self._log_start = log_start
        for run in self._runs.within(self.start, log_start - 1):
            if run.state is not DeliveryState.ARCHIVING:
                self._complete(run.first, run.last)
        if log_start > self.end:
            self._complete(self.end, log_start - 1)
        self._runs.drop_complete()

    # -- dead letters

    def given_up(self, most: int) -> list[GivenUpRecord]:
        """The first records that wait for their dead letters."""
        found = (
            GivenUpRecord(offset, run.deliveries, run.is_rejected)
            for run in self._runs
            if run.state is DeliveryState.ARCHIVING
            for offset in range(run.first, run.last + 1)
        )
        return list(islice(found, most))

    def on_archived(self, records: Iterable[GivenUpRecord]) -> None:
        """Their dead letters are written, or the group wants none any more."""
        for first, last in _united([(record.offset, record.offset) for record in records]):
            self._complete(first, last)
        self._runs.drop_complete()

    # -- the persister

    @property
    def has_changes(self) -> bool:
        return bool(self._changed) or self.start != self._written_start

    def take_changes(self) -> StateChanges:
        """Everything that changed since the last call, as it is now."""
        batches: list[StateBatch] = []
        for first, last in _united(self._changed):
            if last < self.start:
                continue
            for run in self._runs.within(max(first, self.start), last):
                # To the next leader, a record that is being worked on is available.
                state = (
                    DeliveryState.AVAILABLE if run.state is DeliveryState.ACQUIRED else run.state
                )
                batches.append(StateBatch(run.first, run.last, state, run.counted))
        self._changed = []
        self._written_start = self.start
        return StateChanges(self.start, tuple(batches), self.completed)

    def put_back(self, changes: StateChanges) -> None:
        """These could not be written: ``take_changes`` returns them again."""
        self._changed += [(batch.first, batch.last) for batch in changes.batches]
        self._written_start = -1

    # -- changes

    def _complete(self, first: int, last: int) -> None:
        self._put(Run(first, last, DeliveryState.COMPLETE))
        self._changed.append((first, last))

    def _release(self, run: Run) -> None:
        run = run._replace(deliveries=run.counted, is_waiting=False)
        if run.deliveries >= self.limits.max_deliveries:
            self.counters.exhausted += run.size
            self.failures = self.failures.plus(Failures(run.size, run.last))
            self._give_up(run, is_rejected=False)
            return
        self._put(Run(run.first, run.last, DeliveryState.AVAILABLE, run.deliveries))
        self._changed.append((run.first, run.last))

    def _give_up(self, run: Run, *, is_rejected: bool) -> None:
        if not self.limits.has_dead_letters:
            self._complete(run.first, run.last)
            return
        self._put(
            Run(
                run.first,
                run.last,
                DeliveryState.ARCHIVING,
                run.deliveries,
                is_rejected=is_rejected,
            )
        )
        self._changed.append((run.first, run.last))

    def _put(self, new: Run) -> None:
        gone, fresh = self._runs.put(new)
        for run in gone:
            self._forget(run)
        for run in fresh:
            if run.state is DeliveryState.ACQUIRED:
                self._locks.set(run.first, run.deadline)
                self.retrying += run.size * run.is_retrying
            elif run.state is DeliveryState.AVAILABLE:
                insort(self._available, run.first)
            elif run.state is DeliveryState.ARCHIVING:
                self.archiving += run.size

    def _forget(self, run: Run) -> None:
        if run.state is DeliveryState.ACQUIRED:
            self._locks.cancel(run.first)
            self.retrying -= run.size * run.is_retrying
        elif run.state is DeliveryState.AVAILABLE:
            del self._available[bisect_left(self._available, run.first)]
        elif run.state is DeliveryState.ARCHIVING:
            self.archiving -= run.size


def _validate(each: Acknowledgement, before: int | None) -> None:
    count = each.last - each.first + 1
    if not (
        (before is None or before < each.first)
        and each.first <= each.last
        and len(each.kinds) in (1, count)
        and all(0 <= kind <= AcknowledgeType.RENEW for kind in each.kinds)
    ):
        raise AcknowledgeError(
            ErrorCode.INVALID_REQUEST,
            "acknowledgements must be in offset order, with either one type per range or one per "
            "offset",
        )


def _pieces(each: Acknowledgement) -> list[tuple[int, int, AcknowledgeType]]:
    """Neighbouring records with the same type, together."""
    if len(each.kinds) == 1:
        return [(each.first, each.last, AcknowledgeType(each.kinds[0]))]
    found: list[tuple[int, int, AcknowledgeType]] = []
    for offset, kind in enumerate(each.kinds, each.first):
        if found and found[-1][2] == kind:
            found[-1] = (found[-1][0], offset, found[-1][2])
        else:
            found.append((offset, offset, AcknowledgeType(kind)))
    return found


def _united(ranges: list[tuple[int, int]]) -> list[tuple[int, int]]:
    """Sorted, without overlaps."""
    found: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if found and first <= found[-1][1] + 1:
            found[-1] = (found[-1][0], max(found[-1][1], last))
        else:
            found.append((first, last))
    return found
