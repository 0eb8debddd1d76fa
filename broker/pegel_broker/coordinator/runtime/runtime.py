"""The coordinator runtime, shared by all kinds: load, append, replay, timers, unload.

It has a ``StateMachine`` for each partition of an internal topic that this broker leads. Each kind
of coordinator (groups, transactions, share state) has its own topic, and all of them work the same
way:

- *Stand by* on every replica: replay what is committed, in the background (``standby.py``).
- *Load* on becoming leader: wait until everything in the log is committed, then replay the records
  that the standby has not replayed yet. Until that is done, requests get
  COORDINATOR_LOAD_IN_PROGRESS.
- *Serve*: a call returns effects. Replies are sent, and each write is appended as one batch and
  replayed once the high watermark has passed it, strictly in log order. A write that is too large
  for a batch is compressed.
- *Transactions* of producers may include records here. Their markers are appended at the request of
  a transaction coordinator. The runtime is notified of each marker, and replays it in log order.
- *Unload* on losing the partition: pending requests get NOT_COORDINATOR, and the state is dropped.
  A new standby replays the log.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from functools import cached_property, partial
from typing import Generic, Protocol, TypeVar, TypeVarTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.alarm import Alarm
from pegel.text.plurals import counted
from pegel_broker.coordinator.runtime import replaying
from pegel_broker.coordinator.runtime.effects import (
    TOO_LARGE,
    WRITE_MAX_BYTES,
    AheadOfLog,
    Cumulative,
    Effects,
    InTransactions,
    Large,
    Moment,
    StateMachine,
    Transaction,
    Write,
)
from pegel_broker.coordinator.runtime.load_order import LoadOrder
from pegel_broker.coordinator.runtime.standby import Standbys
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.expiry import Jumps

_log = logging.getLogger("pegel.broker")

# If another broker may have become the coordinator, this broker must not expire any member or
# transaction. In that situation, this broker postpones its timers, and checks again after this many
# seconds.
NO_LEASE_RETRY = 0.1
# The maximum number of state machines whose timers run in one iteration of the event loop.
TIMERS_AT_ONCE = 4
# Once this many committed records have been replayed, the remaining writes wait for the next
# iteration of the event loop.
REPLAYED_AT_ONCE = 1_000
# A partition may have at most this many uncommitted writes. Further writes are rejected.
MAX_PENDING_WRITES = 10_000
# Records that the state machine no longer needs are deleted once this many have accumulated.
DELETE_AT_ONCE = 10_000
_NO_TRANSACTION = Transaction(-1, -1)

S = TypeVar("S", bound=StateMachine)
Arguments = TypeVarTuple("Arguments")
Partition = tuple[str, int]
# This callback is called with a transaction marker and the offset that follows the marker.
OnMarker = Callable[[EndMarker, int], None]


class CoordinatorLog(Protocol):
    """One partition of an internal topic, for as long as this broker leads it without a break.

    ``epoch`` is the leader epoch in which this leadership began.
    """

    epoch: int

    @property
    def epoch_start_offset(self) -> int:
        """The log end offset at the time when this leadership began.

        A new coordinator has to replay all records below this offset.
        """
        ...

    @property
    def may_serve(self) -> bool:
        """Whether this broker may answer requests.

        It may do so as long as nothing shows that another broker has become the coordinator.
        """
        ...

    @property
    def may_act(self) -> bool:
        """Whether timers may run.

        They may run only if it has recently been confirmed that this broker is the leader.
        """
        ...

    @property
    def start_offset(self) -> int: ...

    @property
    def high_watermark(self) -> int: ...

    def append(self, batch: bytearray) -> tuple[ErrorCode, int]:
        """Append a batch in the same way as a produce request with acks=all does.

        Returns an error code and the offset that follows the batch.
        """
        ...

    def watch_markers(self, on_marker: OnMarker) -> None:
        """Call ``on_marker`` for each marker that is appended from now on.

        The call is made before the marker is committed.
        """
        ...

    async def read(self, offset: int, max_bytes: int) -> tuple[list[memoryview], int]:
        """Read whole batches below the high watermark; return them and the next offset.

        Raises LogError.
        """
        ...

    def watch(self, on_high_watermark: Callable[[], None] | None) -> None:
        """Set the function to call whenever the high watermark advances. None removes it."""
        ...

    def delete_before(self, offset: int) -> None:
        """Delete the records before ``offset``, which the state machine no longer needs."""
        ...


class _Pending:
    """A write or transaction marker that is appended but not yet committed.

    The flag ``told`` is true if no requester is left to be told the outcome, either because the
    request has timed out or because there never was a request. Other callers can wait for this
    write through the future ``settled``. The attribute ``marker`` is set only for a transaction
    marker, which does not come from the state machine.
    """

    __slots__ = ("deadline", "end_offset", "marker", "settled", "told", "write")

    def __init__(
        self, write: Write, end_offset: int, deadline: float, marker: EndMarker | None = None
    ) -> None:
        self.write = write
        self.end_offset = end_offset
        self.deadline = deadline
        self.marker = marker
        self.settled: asyncio.Future[ErrorCode] | None = None
        self.told = marker is not None

    def settle(self, error: ErrorCode) -> None:
        if self.settled is not None and not self.settled.done():
            self.settled.set_result(error)


class LoadedShard(Generic[S]):
    """A state machine and its log. ``ready`` is set once the state machine is loaded."""

    def __init__(self, machine: S, log: CoordinatorLog) -> None:
        self.use(machine)
        self.log = log
        self.ready = False
        # The reason why loading failed, such as an invalid record in the log; empty if it has not
        # failed.
        self.failed = ""
        self.pending: deque[_Pending] = deque()
        # How many writes at the front of ``pending`` have already timed out.
        self.given_up = 0
        self.task: asyncio.Task[None] | None = None

    def use(self, machine: S) -> None:
        """Set the state machine.

        Checking which protocols the machine implements is slow, so the results are cached.
        """
        self.machine = machine
        self.cumulative = _cumulative(machine)
        self.in_transactions = _in_transactions(machine)

    def replay(self, pending: _Pending) -> None:
        """Apply a write or a marker that is committed."""
        records, _, transaction = pending.write
        if (marker := pending.marker) is not None:
            assert self.in_transactions is not None
            self.in_transactions.replay_end(marker.producer_id, committed=marker.committed)
        elif transaction is not None:
            assert self.in_transactions is not None
            for record in records:
                self.in_transactions.replay_open(transaction.producer_id, record)
        elif self.cumulative is not None:
            for offset, record in enumerate(records, pending.end_offset - len(records)):
                self.cumulative.replay_at(offset, record)
        else:
            for record in records:
                self.machine.replay(record)


class CoordinatorRuntime(Generic[S]):
    """All partitions of one internal topic on this broker. Used only on the event loop.

    The function ``make`` creates the state machine of a given partition. ``commit_timeout`` limits
    how many seconds a requester waits for its write. A write that times out is not undone. The
    callback ``on_loaded`` is called with a partition's number when that partition is ready.
    ``expiry_ms`` returns the time by which stored state expires, which leaves out the ``jumps``.
    """

    def __init__(
        self,
        topic: str,
        clock: Clock,
        make: Callable[[int], S],
        *,
        commit_timeout: float = 5.0,
        on_loaded: Callable[[int], None] | None = None,
        expiry_ms: Callable[[], int] | None = None,
        jumps: Callable[[], Jumps] = Jumps,
    ) -> None:
        self.topic = topic
        self._clock = clock
        self._jumps = jumps
        self._expiry_ms = expiry_ms or clock.wall_ms
        self._make = make
        self._commit_timeout = commit_timeout
        self._on_loaded = on_loaded
        self._shards: dict[int, LoadedShard[S]] = {}
        self._load_order = LoadOrder()
        # The number of partitions that are being loaded. Clients are waiting for those partitions,
        # so the replay of other partitions in the background (``standbys``) pauses until the number
        # is 0.
        self._replaying = 0
        self.standbys = Standbys(topic, clock, make, self.is_loading)
        self._alarm = Alarm(clock.monotonic)

    # -- queries

    def shard(self, partition: int) -> LoadedShard[S] | None:
        return self._shards.get(partition)

    def partitions(self) -> list[int]:
        return sorted(self._shards)

    def is_loading(self) -> bool:
        """Whether clients have to wait for a partition whose log is being replayed."""
        return self._replaying > 0

    def check(self, partition: int) -> ErrorCode:
        """Return NONE if this broker can serve as coordinator of ``partition``, else the error."""
        shard = self._shards.get(partition)
        if shard is None or shard.failed or not shard.log.may_serve:
            return ErrorCode.NOT_COORDINATOR
        return ErrorCode.NONE if shard.ready else ErrorCode.COORDINATOR_LOAD_IN_PROGRESS

    def machine(self, partition: int) -> S:
        """Return the state machine, for reading. Call this only if ``check`` returned NONE."""
        return self._shards[partition].machine

    @cached_property
    def loop(self) -> asyncio.AbstractEventLoop:
        """The event loop. It is cached because Python 3.11 needs a system call to look it up."""
        return asyncio.get_running_loop()

    def _now(self) -> Moment:
        return Moment(self._clock.monotonic(), self._clock.wall_ms())

    # -- load, unload

    def load(self, partition: int, log: CoordinatorLog) -> None:
        """Start loading the partition, because this broker has become its leader."""
        assert partition not in self._shards
        shard = self._shards[partition] = LoadedShard(self._make(partition), log)
        if shard.in_transactions is not None:
            log.watch_markers(lambda marker, end: self._on_marker(shard, marker, end))
        shard.task = asyncio.create_task(
            self._load(partition, shard), name=f"load {self.topic}-{partition}"
        )

    async def _load(self, partition: int, shard: LoadedShard[S]) -> None:
        log = shard.log
        committed = asyncio.Event()
        log.watch(committed.set)
        while log.high_watermark < log.epoch_start_offset:
            committed.clear()
            await committed.wait()
        started = self._clock.monotonic()
        offset = log.start_offset
        standby = self.standbys.get(partition)
        if standby is not None:
            machine, offset = await standby.take()
            shard.use(machine)
        count, end = 0, log.high_watermark
        pieces: list[memoryview] = []
        self._replaying += 1
        try:
            while offset < end:
                records_left = end - offset
                pieces, offset = await log.read(offset, replaying.LOAD_CHUNK_BYTES)
                async with self._load_order.turn(records_left):
                    count += await replaying.replay_batches(shard.machine, pieces)
        except Exception as error:
            # Skipping a record would leave the state wrong, so this broker refuses to coordinate
            # the partition.
            shard.failed = f"{type(error).__name__}: {error}"
            if not isinstance(error, CorruptLogError):  # The log has reported its damage.
                _log.exception("cannot load %s-%d at offset %d", self.topic, partition, offset)
            return
        finally:
            self._replaying -= 1
        await self._restore(shard.machine)
        took = self._clock.monotonic() - started
        # Transaction markers that were appended while the partition was loading have been queued in
        # ``shard.pending``. Drop those that have already been replayed from the log.
        while shard.pending and shard.pending[0].end_offset <= offset:
            shard.pending.popleft().settle(ErrorCode.NONE)
        log.watch(partial(self._on_high_watermark, shard))
        shard.ready = True
        self._on_high_watermark(shard)
        if count:
            _log.info(
                "coordinator of %s-%d: %s replayed in %.3f s",
                self.topic,
                partition,
                counted(count, "record"),
                took,
            )
        now = self._now()
        self._perform(shard, now, shard.machine.on_loaded(now))
        if self._on_loaded is not None:
            self._on_loaded(partition)

    async def _restore(self, machine: StateMachine) -> None:
        if isinstance(machine, Large):
            while machine.restore_some(self._now()):  # noqa: ASYNC110 (it does not poll)
                await asyncio.sleep(0)

    def unload(self, partition: int) -> None:
        """Drop the partition's state, and fail its pending requests.

        Call this when this broker no longer leads the partition, or if another broker may have led
        it meanwhile.
        """
        shard = self._shards.pop(partition)
        shard.log.watch(None)
        if shard.task is not None:
            shard.task.cancel()
        now = self._now()
        while shard.pending:
            pending = shard.pending.popleft()
            pending.settle(ErrorCode.NOT_COORDINATOR)
            if not pending.told:
                # If the state machine returns further writes, they are ignored, because the
                # partition is unloaded.
                effects = shard.machine.on_failed(now, pending.write, ErrorCode.NOT_COORDINATOR)
                _send_replies(effects)
        _release(shard.machine)
        shard.ready = False
        standby = self.standbys.get(partition)
        if standby is not None:
            standby.resume()

    async def close(self) -> None:
        tasks = [h.task for h in self._shards.values() if h.task is not None]
        for partition in self.partitions():
            self.unload(partition)
        self._alarm.cancel()
        await self.standbys.close()
        await asyncio.gather(*tasks, return_exceptions=True)

    # -- calls

    def call(
        self,
        partition: int,
        operation: Callable[[S, Moment, *Arguments], Effects],
        *arguments: *Arguments,
    ) -> ErrorCode:
        """Run ``operation`` and apply its effects, or return the error that prevents this."""
        error = self.check(partition)
        if not error:
            shard, now = self._shards[partition], self._now()
            self._perform(shard, now, operation(shard.machine, now, *arguments))
        return error

    def notify(self, partition: int, operation: Callable[[S, Moment], Effects]) -> None:
        """Like ``call``, but for an event that the state machine must not miss.

        The operation runs even if this broker is not allowed to serve requests, but in that case
        its writes are refused. Nothing happens unless the partition is loaded.
        """
        shard = self._shards.get(partition)
        if shard is not None and shard.ready:
            now = self._now()
            self._perform(shard, now, operation(shard.machine, now))

    def is_settled(self, partition: int) -> bool:
        """Whether all appended records are committed, so that the state machine is up to date."""
        shard = self._shards.get(partition)
        return shard is None or not shard.pending

    async def settle(self, partition: int) -> ErrorCode:
        """Wait until everything appended so far is committed. Returns an error if that fails."""
        shard = self._shards.get(partition)
        if shard is None or not shard.pending:
            return self.check(partition)
        last = shard.pending[-1]
        if last.settled is None:
            last.settled = self.loop.create_future()
        await asyncio.wait({last.settled}, timeout=self._commit_timeout)
        if not last.settled.done():
            return ErrorCode.REQUEST_TIMED_OUT
        return last.settled.result() or self.check(partition)

    def _perform(self, shard: LoadedShard[S], now: Moment, effects: Effects) -> None:
        self._carry_out(shard, now, effects)
        self._arm(shard)

    def _carry_out(self, shard: LoadedShard[S], now: Moment, effects: Effects) -> None:
        """Send the replies and append the writes. A rejected write may cause further effects."""
        todo = deque([effects])
        while todo:
            current = todo.popleft()
            for write in current.writes:
                error = self._append(shard, now, write)
                if error:
                    todo.append(shard.machine.on_failed(now, write, error))
            for name, fields in current.events:
                _log.info(Event(name, **fields))
            if current.replies:
                _send_replies(current)

    def _append(self, shard: LoadedShard[S], now: Moment, write: Write) -> ErrorCode:
        if len(shard.pending) >= MAX_PENDING_WRITES:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        batch = _encoded(write, now, Codec.NONE)
        error, end_offset = shard.log.append(batch)
        if error in TOO_LARGE and len(batch) <= WRITE_MAX_BYTES:
            error, end_offset = shard.log.append(_encoded(write, now, Codec.ZSTD))
        if error:
            return coordinator_error(error)
        pending = _Pending(write, end_offset, now.seconds + self._commit_timeout)
        shard.pending.append(pending)
        self._arm_at(pending.deadline)
        return ErrorCode.NONE

    def _on_marker(self, shard: LoadedShard[S], marker: EndMarker, end_offset: int) -> None:
        """Queue a transaction marker, so that it is replayed after the pending writes."""
        shard.pending.append(_Pending(Write(()), end_offset, float("-inf"), marker))

    def _on_high_watermark(self, shard: LoadedShard[S]) -> None:
        """Replay the newly committed writes, and then notify the callers that wait for them."""
        if not shard.ready:
            # The partition was unloaded after this call was scheduled.
            return
        reached, replayed, now = shard.log.high_watermark, 0, self._now()
        while shard.pending and shard.pending[0].end_offset <= reached:
            if replayed >= REPLAYED_AT_ONCE:
                self.loop.call_soon(self._on_high_watermark, shard)
                break
            pending = shard.pending.popleft()
            replayed += len(pending.write.records)
            shard.given_up = max(0, shard.given_up - 1)
            shard.replay(pending)
            pending.settle(ErrorCode.NONE)
            if not pending.told:
                self._carry_out(shard, now, shard.machine.on_committed(now, pending.write))
        self._arm(shard)
        if shard.cumulative is not None:
            needed = shard.cumulative.needed_from
            if needed - shard.log.start_offset >= DELETE_AT_ONCE:
                shard.log.delete_before(needed)

    # -- time

    def _arm(self, shard: LoadedShard[S]) -> None:
        deadline = shard.machine.next_deadline()
        if deadline is not None:
            self._arm_at(deadline)

    def _arm_at(self, deadline: float) -> None:
        self._alarm.set(deadline, self._on_timer)

    def _on_timer(self) -> None:
        ready = [shard for _, shard in sorted(self._shards.items()) if shard.ready]
        ran = 0
        for shard in sorted(ready, key=_next_deadline):
            now = self._now()
            due = _next_deadline(shard) <= now.seconds
            if due and not shard.log.may_act:
                # Another broker may have become the coordinator, so this broker must not run
                # timers. The timers stay due. Check again shortly, when either the leadership is
                # confirmed or the partition has moved.
                self._arm_at(now.seconds + NO_LEASE_RETRY)
            elif due and ran < TIMERS_AT_ONCE:
                ran += 1
                now = now._replace(trusted_ms=self._expiry_ms(), jumps=self._jumps())
                self._perform(shard, now, shard.machine.on_time(now))
            else:
                self._arm(shard)
            self._time_out_writes(shard, now)

    def _time_out_writes(self, shard: LoadedShard[S], now: Moment) -> None:
        """Report a timeout for writes that take too long.

        The writes stay in the log, and take effect once they are committed.
        """
        while shard.given_up < len(shard.pending):
            pending = shard.pending[shard.given_up]
            if pending.deadline > now.seconds:
                self._arm_at(pending.deadline)
                return
            shard.given_up += 1
            if pending.told:
                # This is a transaction marker, and no requester is waiting for it here.
                continue
            pending.told = True
            error = coordinator_error(ErrorCode.REQUEST_TIMED_OUT)
            machine = shard.machine
            on_late = machine.on_late if isinstance(machine, AheadOfLog) else machine.on_failed
            self._perform(shard, now, on_late(now, pending.write, error))


def _release(machine: StateMachine) -> None:
    effects = Effects()
    if isinstance(machine, Large) and machine.release_some(effects):
        asyncio.get_running_loop().call_soon(_release, machine)
    else:
        effects = machine.on_unload()
    _send_replies(effects)


def _next_deadline(shard: LoadedShard[S]) -> float:
    deadline = shard.machine.next_deadline()
    return float("inf") if deadline is None else deadline


def _encoded(write: Write, now: Moment, codec: Codec) -> bytearray:
    producer_id, producer_epoch = write.transaction or _NO_TRANSACTION
    keys, values, _ = zip(*write.records, strict=True)
    return encode_batch(
        values,
        keys=keys,
        timestamps=now.wall_ms,
        codec=codec,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
        transactional=write.transaction is not None,
    )


def _in_transactions(machine: StateMachine) -> InTransactions | None:
    return machine if isinstance(machine, InTransactions) else None


def _cumulative(machine: StateMachine) -> Cumulative | None:
    return machine if isinstance(machine, Cumulative) else None


def _send_replies(effects: Effects) -> None:
    for handle, answer in effects.replies:
        assert isinstance(handle, asyncio.Future)
        if not handle.done():  # the client may have disconnected
            handle.set_result(answer)


def coordinator_error(error: ErrorCode) -> ErrorCode:
    """Return the error that a coordinator's client gets after a failed append, as in Kafka.

    Errors for writes that are too large are passed on unchanged, because the state machine decides
    what they mean.
    """
    match error:
        case (
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode.NOT_ENOUGH_REPLICAS
            | ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
            | ErrorCode.REQUEST_TIMED_OUT
        ):
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        case ErrorCode.NOT_LEADER_OR_FOLLOWER | ErrorCode.KAFKA_STORAGE_ERROR:
            return ErrorCode.NOT_COORDINATOR
        case _:
            return error
