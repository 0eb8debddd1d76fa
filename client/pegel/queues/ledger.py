"""What one worker knows about its jobs: which run, which wait for a retry, and which have ended.

Pure. A job outlasts its deliveries: when a leader changes or a lock expires, the broker delivers
the job again, and the new delivery takes the place of the old one. So the job does not run beside
itself, keeps its failures, and is not repeated if it is done.

Who is to blame if the worker dies is not known here, but the brokers count a delivery for every job
that was running. A job therefore runs alone in its last delivery, and becomes a dead letter only if
it ends that worker too.
"""

from __future__ import annotations

import heapq
import itertools
import uuid
from collections import OrderedDict, deque
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum, auto
from random import Random
from typing import Generic, Protocol, TypeVar

from pegel.queues.job import Job
from pegel.queues.work_options import WorkOptions

# A worker fetches no more jobs while it holds this many failed ones, or this many of their bytes.
# The renewal of their locks has to fit into one request.
FAILED_MAX = 4_000
FAILED_BYTES_MAX = 64 << 20
# Jobs that are remembered, without their contents, after they have ended or were lost.
REMEMBERED_MAX = 20_000

# The topic, the partition, the offset, and a hash of the record: an offset may get another record
# after an unclean election.
_Key = tuple[uuid.UUID, int, int, int]


class Delivery(Protocol):
    """A job that a broker has locked for this worker."""

    job: Job

    @property
    def is_lost(self) -> bool: ...


D = TypeVar("D", bound=Delivery)


class Stage(Enum):
    """Where a job is. In the last three stages, the worker holds no delivery of it."""

    READY = auto()
    RUNNING = auto()
    PAUSED = auto()
    GIVING_UP = auto()
    LOST = auto()
    ACCEPTED = auto()
    REJECTED = auto()


class Step(Enum):
    """What the worker has to do with a job next."""

    CALL = auto()
    # An earlier call is still running, so this attempt fails without a call of its own.
    SKIP = auto()
    GIVE_UP = auto()


@dataclass(slots=True, eq=False)
class Work(Generic[D]):
    """One job in one worker, over all its deliveries.

    Attributes:
        failures: how many attempts have failed; ``error`` says why the last one did.
        due: when the next attempt may start, in seconds.
        is_overdue: a call is still running after its timeout.
        is_hopeless: there will be no further attempt.
        counted_bytes: its part of ``FAILED_BYTES_MAX``; None if it is not counted.
    """

    key: _Key
    delivery: D | None
    stage: Stage = Stage.READY
    must_be_alone: bool = False
    failures: int = 0
    error: str = ""
    due: float = 0.0
    is_overdue: bool = False
    is_hopeless: bool = False
    counted_bytes: int | None = None

    @property
    def held(self) -> D:
        """The latest delivery."""
        assert self.delivery is not None
        return self.delivery


class Ledger(Generic[D]):
    """The jobs of one worker. Times are in seconds, and never go back."""

    def __init__(self, options: WorkOptions, random: Random) -> None:
        self._options = options
        self._random = random
        self._held: dict[_Key, Work[D]] = {}
        self._remembered: OrderedDict[_Key, Work[D]] = OrderedDict()
        # Both may have entries of jobs that have gone on to another stage; those are skipped.
        self._ready: deque[Work[D]] = deque()
        self._paused: list[tuple[float, int, Work[D]]] = []  # a heap
        self._order = itertools.count()
        self._running: set[Work[D]] = set()
        self._alone: Work[D] | None = None
        self._failed = self._failed_bytes = 0
        self._expects_redeliveries = True

    # -- what there is

    @property
    def running(self) -> int:
        return len(self._running)

    @property
    def is_full(self) -> bool:
        """Whether so many jobs have failed that the others have to stay with the brokers."""
        return self._failed >= FAILED_MAX or self._failed_bytes >= FAILED_BYTES_MAX

    def wanted(self) -> int:
        """How many jobs to fetch now.

        Redeliveries come first, and are fetched one by one. Each may have to run alone, and if it
        ends the worker, Apache Kafka also counts a delivery for the jobs that wait behind it.
        """
        if self._ready or not self._free_slots() or self.is_full:
            return 0
        return 1 if self._expects_redeliveries else max(self._free_slots(), self._options.prefetch)

    def next_due(self) -> float | None:
        """When to call ``steps`` for a retry. It may be too early, but never too late."""
        return self._paused[0][0] if self._paused else None

    def idle(self) -> list[Work[D]]:
        """The jobs that wait for an attempt."""
        return [work for work in self._held.values() if work.stage in (Stage.READY, Stage.PAUSED)]

    def in_calls(self) -> list[Work[D]]:
        """The held jobs whose handlers are running, within their timeouts or not."""
        return [work for work in self._held.values() if work in self._running or work.is_overdue]

    def _free_slots(self) -> int:
        return 0 if self._alone is not None else self._options.slots - len(self._running)

    # -- deliveries

    def on_delivery(self, delivery: D, *, is_last: bool, used_up: str = "") -> Work[D]:
        """Take in a delivery. If the job has ended already, its stage says how to acknowledge it.

        Args:
            is_last: the job becomes a dead letter if this worker dies while it runs.
            used_up: the error to give the job up with, if its last delivery is over. That does not
                apply to a job that has run here: this worker has survived it.
        """
        job = delivery.job
        contents = job.timestamp, job.key, job.value, job.headers
        key = job.topic_id, job.partition, job.offset, hash(contents)
        self._expects_redeliveries = job.deliveries > 1
        work = self._held.get(key) or self._remembered.get(key)
        if work is None:
            work = self._held[key] = Work(key, delivery)
            self._ready.append(work)
        elif work.stage in (Stage.ACCEPTED, Stage.REJECTED):
            return work
        work.delivery, work.must_be_alone = delivery, is_last
        if work.stage is Stage.LOST:
            self._held[key] = self._remembered.pop(key)
            self._pause(work)
        elif used_up and work.stage is Stage.READY and not work.failures:
            work.failures, work.error, work.is_hopeless = job.deliveries - 1, used_up, True
        return work

    def forget_lost(self) -> None:
        """Free the memory of waiting jobs that the brokers have taken back."""
        for work in self.idle():
            if work.held.is_lost:
                self.end(work, Stage.LOST)
        self._paused = [entry for entry in self._paused if entry[2].stage is Stage.PAUSED]
        heapq.heapify(self._paused)

    # -- attempts

    def steps(self, now: float) -> Iterator[tuple[Step, Work[D]]]:
        """Start all that can start now. Report how each step ends to ``on_failure`` or ``end``."""
        while self._paused and self._paused[0][0] <= now:
            due, _, work = heapq.heappop(self._paused)
            if work.stage is Stage.PAUSED and work.due == due:
                work.stage = Stage.READY
                self._ready.append(work)
        while self._ready:
            work = self._ready[0]
            if work.stage is not Stage.READY:
                self._ready.popleft()
                continue
            step = self._start(work)
            if step is None:
                return
            yield step, self._ready.popleft()

    def _start(self, work: Work[D]) -> Step | None:
        if work.is_hopeless:
            self._begin_giving_up(work)
            return Step.GIVE_UP
        if work.is_overdue:
            return Step.SKIP
        if not self._free_slots() or (work.must_be_alone and self._running):
            return None
        work.stage = Stage.RUNNING
        self._running.add(work)
        if work.must_be_alone:
            self._alone = work
        return Step.CALL

    def on_failure(self, work: Work[D], error: str, now: float, *, is_final: bool = False) -> None:
        """An attempt has failed: the job is paused until ``work.due``, or has to be given up."""
        assert work.stage in (Stage.RUNNING, Stage.READY)
        self._free_slot(work)
        work.failures += 1
        work.error = error
        if is_final or work.failures >= self._options.attempts:
            self._begin_giving_up(work)
        else:
            work.due = now + self._options.pause(work.failures, self._random)
            self._pause(work)

    def on_overdue(self, work: Work[D]) -> None:
        """A call has exceeded its timeout, and could not be ended."""
        work.is_overdue = True

    def on_overdue_ended(self, work: Work[D], *, has_succeeded: bool) -> bool:
        """Returns whether to accept the job now."""
        assert work.stage is not Stage.RUNNING
        work.is_overdue = False
        if has_succeeded and work.stage is Stage.LOST:
            work.stage = Stage.ACCEPTED
        return has_succeeded and work.stage in (Stage.READY, Stage.PAUSED)

    def end(self, work: Work[D], stage: Stage) -> None:
        """The worker does not hold the job any more, but remembers it in this stage."""
        assert stage in (Stage.LOST, Stage.ACCEPTED, Stage.REJECTED)
        self._free_slot(work)
        del self._held[work.key]
        if work.counted_bytes is not None:
            self._failed -= 1
            self._failed_bytes -= work.counted_bytes
        work.stage, work.delivery, work.counted_bytes = stage, None, None
        if stage is not Stage.LOST or work.failures:
            self._remembered[work.key] = work
            if len(self._remembered) > REMEMBERED_MAX:
                self.forget(next(old for old in self._remembered.values() if not old.is_overdue))

    def forget(self, work: Work[D]) -> None:
        """Treat a later delivery of this ended job as a new job, unless its call still runs."""
        if self._remembered.get(work.key) is work and not work.is_overdue:
            del self._remembered[work.key]

    def _pause(self, work: Work[D]) -> None:
        work.stage = Stage.PAUSED
        self._count_as_failed(work)
        heapq.heappush(self._paused, (work.due, next(self._order), work))

    def _begin_giving_up(self, work: Work[D]) -> None:
        work.stage, work.is_hopeless = Stage.GIVING_UP, True
        self._count_as_failed(work)

    def _count_as_failed(self, work: Work[D]) -> None:
        if work.counted_bytes is None:
            work.counted_bytes = _size(work.held.job)
            self._failed += 1
            self._failed_bytes += work.counted_bytes

    def _free_slot(self, work: Work[D]) -> None:
        self._running.discard(work)
        if self._alone is work:
            self._alone = None


def _size(job: Job) -> int:
    headers = sum(len(name) + len(value or b"") for name, value in job.headers)
    return len(job.key or b"") + len(job.value or b"") + headers
