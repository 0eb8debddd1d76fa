"""The leader of a share partition: reads the log, delivers records, and persists what follows.

Members wait in a queue. New or released records go to the first ones there, and the others are not
disturbed. All that changes while a write is on its way to the persister is in the next one.
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Callable, Sequence
from typing import Protocol

from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.alarm import Alarm
from pegel.runtime.scheduling.callbacks import ignore
from pegel_addons.queues.broker.leader.archiver import Archiver
from pegel_addons.queues.broker.leader.batch_cache import BatchCache, CacheMemory, cache_of
from pegel_addons.queues.broker.leader.dead_letters import DeadLetterWriter
from pegel_addons.queues.broker.leader.fetch import Delivery, ShareFetch
from pegel_addons.queues.broker.leader.letters import JobOrigin
from pegel_addons.queues.broker.leader.options import EARLIEST, LATEST, ShareOptions
from pegel_addons.queues.broker.leader.partition import (
    AcknowledgeError,
    Acknowledgement,
    Failures,
    GivenUpRecord,
    ShareCounters,
    SharePartition,
    StateChanges,
)
from pegel_addons.queues.broker.leader.persister import PersistedState, StateSummary
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import FindAborted, ReadResult
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.delayed_operations import FetchWaiter, WakeUrgency
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.standing import WAIT
from pegel_broker.replication.results import OffsetResult

_log = logging.getLogger("pegel.broker")

# Seconds between attempts to reach the persister, and until members are told that it fails.
RETRY = 0.1
GIVE_UP = 10.0
# How long followers are kept up to date for members that wait, in seconds.
EXPEDITE_SECONDS_MAX = 60.0
_EMPTY = BatchCache(0, 0)
# Somebody else leads, or the group was made to begin elsewhere.
_FENCED = (ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.FENCED_STATE_EPOCH)


class StatePersister(Protocol):
    """What a leader needs of the ``Persister``."""

    async def read(self, key: SharePartitionKey, leader_epoch: int) -> PersistedState: ...

    async def summary(self, key: SharePartitionKey) -> StateSummary: ...

    def write(
        self, key: SharePartitionKey, state_epoch: int, leader_epoch: int, changes: StateChanges
    ) -> asyncio.Future[ErrorCode]: ...

    async def initialize(self, key: SharePartitionKey, start: int) -> ErrorCode: ...


class _Watcher(FetchWaiter):
    """Learns of new records, and of the end of the leadership."""

    __slots__ = ("on_change",)

    def __init__(self, on_change: Callable[[], None]) -> None:
        super().__init__(float("inf"), -1)
        self.on_change = on_change

    def signal(self, item: int, wake: WakeUrgency) -> None:
        self.on_change()


class ShareLeader:
    """A share partition, as long as this broker leads its partition in one epoch.

    ``options()`` returns the group's current settings. ``on_gone()`` is called when it is over.
    """

    def __init__(
        self,
        key: SharePartitionKey,
        replica: LocalReplica,
        replicas: ReplicaManager,
        persister: StatePersister,
        dead_letters: DeadLetterWriter,
        options: Callable[[], ShareOptions],
        counters: ShareCounters,
        corrections: Corrections,
        memory: CacheMemory,
        on_gone: Callable[[], None],
    ) -> None:
        state = replica.core.state
        assert isinstance(state, Leader)
        self.key = key
        self.core: SharePartition | None = None
        # Members with a session that includes this partition.
        self.members: set[str] = set()
        # Of the persisted state, and whether there was none yet.
        self.state_epoch = 0
        self.is_first = False
        self.is_start_stored = False  # whether the coordinator has had the group's start offset
        self._replica = replica
        self._state = state
        self._replicas = replicas
        self._persister = persister
        self._dead_letters = dead_letters
        self._options = options
        self._counters = counters
        self._corrections = corrections
        self._counted_failed = 0  # of the core's records, how many are in ``counters.failed``
        self._memory = memory
        self._on_gone = on_gone
        self._loop = asyncio.get_running_loop()
        self._stock = _EMPTY
        self._queue: OrderedDict[ShareFetch, None] = OrderedDict()
        self._scheduled = False
        self._reading: asyncio.Task[None] | None = None
        self._writing: asyncio.Task[None] | None = None
        # Who waits for the next write, and for the one that is on its way.
        self._unwritten: list[asyncio.Future[ErrorCode]] = []
        self._sent: list[asyncio.Future[ErrorCode]] = []
        self._alarm = Alarm(replicas.clock.monotonic)
        self._is_gone = False
        self._origin = JobOrigin(key.group_id, *replica.key)
        self.archiver = Archiver(
            f"share group {key.group_id!r} in {self._origin.topic}-{key.partition}"
        )
        self._fetched_at = self._now()
        self._watcher = _Watcher(self._serve_soon)
        replica.watchers[self._watcher] = 0
        self._loading = asyncio.create_task(self._load(), name="load share state")

    @property
    def is_current(self) -> bool:
        return self._replica.core.state is self._state and self._replica.log.offline is None

    @property
    def is_idle(self) -> bool:
        """Nobody waits for jobs or works on one, and the persister knows everything.

        Dead letters that cannot be written do not count: the next leader tries just as well.
        """
        core = self.core
        if core is None or (core.archiving and not self.archiver.problem):
            return False
        return not (
            core.is_held or core.has_changes or self._queue or self._writing or self._unwritten
        )

    def may_be_outdated(self, member: str) -> bool:
        """Whether the group may have been empty, and so been reset or deleted, before this fetch.

        A member that was suspended keeps its share session while the coordinator removes it. Its
        last heartbeat is older than its last fetch, so half of the session timeout is enough.
        """
        is_quiet = self._now() - self._fetched_at > self._options().session_seconds / 2
        return (is_quiet or member not in self.members) and self.is_idle

    def _now(self) -> float:
        return self._replicas.clock.monotonic()

    # -- the beginning and the end

    async def _load(self) -> None:
        while self.is_current:
            if not await self._forget_lost_records():
                await asyncio.sleep(RETRY)
                continue
            persisted = await self._persister.read(self.key, self._state.epoch)
            if persisted.error in _FENCED:
                break
            start = persisted.start
            if not persisted.error and start < 0:
                start = await self._beginning()
            if not persisted.error and start >= 0:
                self._begin(persisted, start)
                return
            await asyncio.sleep(RETRY)
        self.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    async def _forget_lost_records(self) -> bool:
        """Move the state back if an unclean election has lost records that the state refers to.

        New jobs may have those offsets by now. Returns False if this has to be tried again.
        """
        metadata = self._replicas.image.partition(*self._replica.key)
        if metadata is None or not metadata.unclean_epochs:
            return True
        summary = await self._persister.summary(self.key)
        epoch = metadata.last_epoch_before_loss(summary.leader_epoch)
        if summary.error or summary.start < 0 or epoch is None:
            return not summary.error
        # A read with the current epoch would erase the evidence that this check is still due.
        persisted = await self._persister.read(self.key, max(summary.leader_epoch, 0))
        _, end = self._replica.log.end_offset_for_epoch(epoch)
        if persisted.error or end < 0 or not self.is_current:
            return False
        if _reaches_beyond(persisted, end):
            start = min(persisted.start, end)
            if await self._persister.initialize(self.key, start):
                return False
            what = f"share group {self.key.group_id} was moved back to offset {start}"
            self._corrections.add(self._replica.name, what)
        return True

    def _begin(self, persisted: PersistedState, start: int) -> None:
        end = self._replica.log.log_end_offset
        if _reaches_beyond(persisted._replace(start=start), end):
            # Records were lost, and others will get their offsets: those are not complete.
            _log.warning("the state of %s is ahead of the log, which ends at %d", self.key, end)
            self._loading = asyncio.create_task(self._start_again(min(start, end)))
            return
        self.state_epoch, self.is_first = persisted.state_epoch, persisted.start < 0
        self.is_start_stored = not self.is_first
        self.core = SharePartition(
            self._options().limits,
            start,
            persisted.batches,
            is_new=self.is_first,
            counters=self._counters,
        )
        if self.is_first and self._options().begin_ms == LATEST:
            self.core.failures = Failures(skipped=start - self._replica.log.log_start_offset)
        self.serve()

    async def _start_again(self, start: int) -> None:
        """After an unclean election: from ``start`` on, nothing is complete."""
        if await self._persister.initialize(self.key, start):
            await asyncio.sleep(RETRY)
        await self._load()

    async def _beginning(self) -> int:
        """Where the group begins; -1 if that cannot be said yet."""
        begin_ms = self._options().begin_ms
        if begin_ms in (LATEST, EARLIEST):
            return (await self._list_offset(begin_ms)).offset
        # The end is read first, so that records which arrive during the search are not skipped.
        end = await self._list_offset(LATEST)
        found = await self._list_offset(max(self._replicas.clock.wall_ms() - begin_ms, 0))
        return found.offset if found.error or found.offset >= 0 else end.offset

    async def _list_offset(self, timestamp: int) -> OffsetResult:
        found = self._replicas.list_offset(*self._replica.key, timestamp)
        return await found if isinstance(found, asyncio.Future) else found

    def end(self, error: ErrorCode) -> None:
        """Tell everybody who is waiting; members have to ask the next leader."""
        if self._is_gone:
            return
        self._is_gone = True
        self._memory.forget(self._stock)
        self._count_failed()
        self._replica.watchers.pop(self._watcher, None)
        self._watcher.on_change = ignore
        for task in (self._loading, self._reading, self._writing, self.archiver.task):
            if task is not None and task is not asyncio.current_task():
                task.cancel()
        self._alarm.cancel()
        for fetch in list(self._queue):
            fetch.deliver(self.key, Delivery(error))
        _settle(self._sent + self._unwritten, error)
        self._on_gone()

    # -- records for members

    def fetch(self, fetch: ShareFetch) -> None:
        """Deliver to this member now, or when it is its turn."""
        self._fetched_at = self._now()
        self._queue[fetch] = None
        fetch.join(self)
        now = self._now()
        self._replica.expedite_followers(
            now, min(max(fetch.deadline - now, 0.0), EXPEDITE_SECONDS_MAX)
        )
        self.serve()

    def leave(self, fetch: ShareFetch) -> None:
        self._queue.pop(fetch, None)

    def _serve_soon(self) -> None:
        if not self._scheduled:
            self._scheduled = True
            self._loop.call_soon(self.serve)

    def serve(self) -> None:
        """Deliver what there is to the members that wait, in their order."""
        self._scheduled = False
        if self._is_gone:
            return
        self._count_failed()
        if not self.is_current:
            self.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            return
        core = self.core
        if core is None:
            return
        if self._replicas.standing(self._replica).timers is WAIT:
            self._alarm.set(self._now() + RETRY, self.serve)  # Nothing reports a new lease.
            return
        options = self._options()
        core.limits = options.limits
        core.on_log_start(self._replica.log.log_start_offset)
        while self._queue:
            offset = core.next_offset()
            if offset is None or not self._has(offset, options):
                break
            fetch = next(iter(self._queue))
            is_alone = core.next_is_alone
            if not fetch.takes_more or (is_alone and fetch.has_records):
                del self._queue[fetch]
                continue
            self._deliver(core, fetch, offset)
            if is_alone and fetch.has_records:
                fetch.max_records = 0
        if core.end < self._stock.end:
            self._memory.keep(self._stock)
        elif self._stock is not _EMPTY:
            self._memory.forget(self._stock)
            self._stock = _EMPTY
        self._arm(core)
        self._write_soon()
        self.archiver.start(core, self._persisted, self._write_letters, self._serve_soon)
        if self._writing is None and not (self.members or self._queue or core.archiving):
            self.end(ErrorCode.NONE)

    def _deliver(self, core: SharePartition, fetch: ShareFetch, offset: int) -> None:
        batches, up_to = self._stock.take(offset, fetch.max_records, fetch.max_bytes)
        acquired = core.acquire(
            fetch.member,
            [(batch.first, batch.last) for batch in batches],
            up_to,
            fetch.max_records,
            self._now(),
            whole=fetch.whole,
        )
        if fetch.waiting_from:
            core.let_wait(fetch.member, acquired, fetch.waiting_from)
        if acquired:
            del self._queue[fetch]
            first, last = acquired[0].first, acquired[-1].last
            sent = [
                self._stock.part(batch, first, last)
                for batch in batches
                if batch.last >= first and batch.first <= last
            ]
            self._replica.stats.sent_bytes += sum(map(len, sent))
            fetch.deliver(self.key, Delivery(ErrorCode.NONE, acquired, sent))

    # -- the log

    def _has(self, offset: int, options: ShareOptions) -> bool:
        """Whether the stock has what follows this offset; if it must come from disk, not yet."""
        if self._stock.covers(offset):
            return True
        log = self._replica.log
        limit = self._replica.core.high_watermark
        if options.read_committed:
            limit = log.last_stable_offset(limit)
        if offset >= limit or self._reading is not None:
            return False
        aborted = log.aborted_from(offset) if options.read_committed else None
        try:
            read = log.read(offset, self._memory.read_bytes(), limit_offset=limit)
        except LogError as error:
            self._on_read_error(error)
            return False
        if isinstance(read, asyncio.Future):
            self._reading = asyncio.create_task(self._read(offset, read, aborted), name="read")
            return False
        self._put(offset, read, aborted)
        return self._stock.covers(offset)

    async def _read(
        self, offset: int, read: asyncio.Future[ReadResult], aborted: FindAborted | None
    ) -> None:
        try:
            self._put(offset, await read, aborted)
        except LogError as error:
            self._on_read_error(error)
        self._reading = None
        self.serve()

    def _put(self, offset: int, read: ReadResult, aborted: FindAborted | None) -> None:
        pieces = [memoryview(piece) for piece in read.records]
        end = read.next_offset
        self._memory.forget(self._stock)
        self._stock = cache_of(offset, end, pieces, aborted(end) if aborted else ())

    def _on_read_error(self, error: LogError) -> None:
        for fetch in list(self._queue):
            del self._queue[fetch]
            fetch.deliver(self.key, Delivery(error.code))

    # -- what members say

    def acknowledge(
        self, member: str, acknowledgements: Sequence[Acknowledgement]
    ) -> asyncio.Future[ErrorCode]:
        """The future completes when the next leader will know it.

        Raises:
            AcknowledgeError: it is refused, and nothing has changed.
        """
        if self.core is None:
            raise AcknowledgeError(
                ErrorCode.INVALID_RECORD_STATE, "no records have been delivered by this leader"
            )
        self.core.limits = self._options().limits
        self.core.acknowledge(member, acknowledgements, self._now())
        done: asyncio.Future[ErrorCode] = self._loop.create_future()
        if self.core.has_changes:
            self._unwritten.append(done)
        else:  # locks were renewed
            done.set_result(ErrorCode.NONE)
        self._serve_soon()
        return done

    def release(self, member: str) -> None:
        """The member's session is over."""
        self.members.discard(member)
        for fetch in [fetch for fetch in self._queue if fetch.member == member]:
            fetch.finish()  # Nothing would release the records that it gets from now on.
        if self.core is not None:
            self.core.limits = self._options().limits
            self.core.release_all(member)
            self._serve_soon()

    def _count_failed(self) -> None:
        if self.core is None:
            return
        failed = self.core.failures.given_up + self.core.failures.rejected
        if failed > self._counted_failed:
            self._counters.count_failed(self.key.group_id, failed - self._counted_failed)
            self._counted_failed = failed

    def _arm(self, core: SharePartition) -> None:
        deadline = core.next_deadline()
        if deadline is not None:
            self._alarm.set(deadline, self._on_timer)

    def _on_timer(self) -> None:
        if self.core is not None:
            self.core.limits = self._options().limits
            self.core.on_time(self._now())
            self.serve()

    # -- dead letters

    async def _write_letters(self, jobs: Sequence[GivenUpRecord]) -> Sequence[GivenUpRecord]:
        options = self._options().dead_letters
        if not options.topic:
            return jobs
        written = await self._dead_letters.write(options, self._origin, self._replica.log, jobs)
        self._counters.dead_letters += len(written)
        return written

    # -- the persister

    def _persisted(self) -> asyncio.Future[ErrorCode]:
        """Completes when the next leader will know all changes so far."""
        done: asyncio.Future[ErrorCode] = self._loop.create_future()
        if self.core is not None and self.core.has_changes:
            self._unwritten.append(done)
            self._write_soon()
        elif self._writing is not None:
            self._sent.append(done)
        else:
            done.set_result(ErrorCode.NONE)
        return done

    def _write_soon(self) -> None:
        if self._writing is None and self.core is not None and self.core.has_changes:
            self._writing = asyncio.create_task(self._write(self.core), name="write share state")

    async def _write(self, core: SharePartition) -> None:
        failing_since: float | None = None
        while core.has_changes:
            self._sent += self._unwritten
            self._unwritten = []
            changes = core.take_changes()
            error = await self._persister.write(
                self.key, self.state_epoch, self._state.epoch, changes
            )
            if error in _FENCED:
                if error is ErrorCode.FENCED_STATE_EPOCH:
                    self.core = None  # none of it counts any more
                self.end(ErrorCode.NOT_LEADER_OR_FOLLOWER)
                return
            if error:
                # What members have said counts here, and is written later.
                core.put_back(changes)
                failing_since = failing_since or self._now()
                if self._now() - failing_since > GIVE_UP:
                    _settle(self._sent, ErrorCode.COORDINATOR_NOT_AVAILABLE)
                await asyncio.sleep(RETRY)
                continue
            failing_since, self.is_start_stored = None, True
            _settle(self._sent, ErrorCode.NONE)
        self._writing = None
        self._serve_soon()


def _settle(waiting: list[asyncio.Future[ErrorCode]], error: ErrorCode) -> None:
    for done in waiting:
        if not done.done():
            done.set_result(error)
    waiting.clear()


def _reaches_beyond(persisted: PersistedState, end: int) -> bool:
    return persisted.start > end or any(batch.last >= end for batch in persisted.batches)
