"""The consumer: reads partitions record by record or in batches, from positions that can be set."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from types import TracebackType
from typing import Generic, SupportsIndex, cast

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.ending import closing, leave_block, within_deadline
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.cluster.list_offsets import EARLIEST, LATEST, find_offsets
from pegel.cluster.patience import SHORT_WAIT
from pegel.config import ConsumerOptions
from pegel.consumer.commits.group_offsets import GroupOffsets
from pegel.consumer.commits.offsets import commit_offsets, next_offsets
from pegel.consumer.commits.starts import StartPoints
from pegel.consumer.commits.topic_ids import TopicIds
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.fetching.positions import find_partitions
from pegel.consumer.group.hooks import RebalanceCallbacks
from pegel.consumer.group.in_transaction import InTransaction
from pegel.consumer.group.session import GroupSession
from pegel.consumer.group.standalone import StandaloneGroup
from pegel.consumer.members.classic_heartbeats import Identity
from pegel.consumer.opening import Opening
from pegel.consumer.reading.cursor import Loop
from pegel.consumer.reading.deserialized import DeserializedBatch, Deserializers
from pegel.consumer.reading.fetch_buffer import FetchBuffer
from pegel.consumer.reading.loop_turns import LoopTurns
from pegel.consumer.reading.progress import BY_HAND, Progress, RewindPoint
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.consumer.topics import Topics, TopicWatch
from pegel.errors import (
    ClosedError,
    CommitFailedError,
    ConnectionFailedError,
    PegelError,
    RequestTimeoutError,
)
from pegel.metrics import clients
from pegel.runtime.arguments import check_time_left
from pegel.runtime.deprecation import deprecated_plumbing
from pegel.runtime.parsing.times import to_milliseconds
from pegel.runtime.plurals import span
from pegel.types import (
    CommittedOffset,
    ConsumerBatch,
    ConsumerRecord,
    K,
    TopicPartition,
    V,
    as_partition,
)

_log = logging.getLogger("pegel.consumer")

# The default of ``auto.commit.interval.ms`` in Kafka's own consumer, in seconds.
_COMMIT_INTERVAL = 5.0
# Seconds for which a read may wait for a backlog to be fetched, to return ``max_records``.
_FILL_TIMEOUT = 0.5
# How a call takes its records out of the buffer.
_Take = Callable[[FetchBuffer], ConsumerBatch | None]
# A mapping's key type is invariant, and users write plain pairs, so both types are listed.
Offsets = (
    Mapping[TopicPartition, int | CommittedOffset] | Mapping[tuple[str, int], int | CommittedOffset]
)


class _StillOpeningError(RequestTimeoutError):
    """The call's time is up, but the look-ups go on."""


@deprecated_plumbing("next_of_batch", "next_record", "read", "take_part")
class Consumer(Generic[K, V]):
    """Reads records; create one with ``AsyncClient.consumer(...)``, use it with ``async with``.

    Iterate over it for records, or over ``batches()`` for columns, which is several times faster.
    Records of one partition come in order; the partitions take turns. New partitions of a topic are
    read from their beginning.

    With a group, its members share the partitions. A rebalance can change which ones this consumer
    reads, but only between two batches or records, never while one is being processed.

    A record or batch counts as processed when the same loop asks for more. If the loop ends early,
    by ``break``, an exception, or because the consumer is closed, the current record or batch is
    not committed, and a new loop (or the partition's next owner) starts with it. Call ``commit()``
    before a ``break`` if it has been processed.
    """

    def __init__(
        self,
        cluster: Cluster,
        topics: Topics,
        partitions: Sequence[TopicPartition],
        options: ConsumerOptions,
        hooks: RebalanceCallbacks | None = None,
        heartbeat_runner: HeartbeatRunner | None = None,
        deserializers: Deserializers[K, V] | None = None,
        transaction_wait: Callable[[], float] = lambda: 0.0,
    ) -> None:
        self._cluster, self._options = cluster, options
        self._topics, self._partitions = topics, tuple(partitions)
        self._names = topics.names  # and those that match its patterns, unless in a group
        self._hooks, self._heartbeat_runner = hooks or RebalanceCallbacks(), heartbeat_runner
        self._deserializers, self._transaction_wait = deserializers, transaction_wait
        self._subscription = Subscription(options.partition_fetch_bytes)
        self._opening = Opening(cluster, options)
        self._fetcher: Fetcher | None = None
        self._group: GroupSession | StandaloneGroup | None = None
        self._buffer: FetchBuffer | None = None
        self._watch: TopicWatch | None = None
        self._progress = Progress(self._subscription)
        self._stats = clients.watch_consumer(self)
        self._closed = False
        self._departing = False
        self._closing: asyncio.Task[None] | None = None  # after ``_on_dropped``
        self._request_timeout = cluster.options.request_timeout
        self._stopped = False
        self._warned_of: set[str] = set()
        self._turns = LoopTurns(cluster.clock)
        self._committing: asyncio.TimerHandle | None = None  # while records are read singly
        self._batch_size = options.max_records if options.fill_batches else None
        self._reset_time = LATEST if options.offset_reset == "latest" else EARLIEST

    async def __aenter__(self) -> Consumer[K, V]:
        await self.start()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await leave_block(self.close, error, "the consumer")

    def _on_closing(self) -> None:
        """Decide on the commits that are held back; call this in the task that asks to close."""
        if self._group is not None and not self._closed:
            self._on_processed(self._progress.finished())
            self._group.offsets.on_closing()

    async def start(self) -> None:
        """Look up the topics and join the group. Fetching starts when records are first awaited.

        With ``offset_reset="latest"``, the records that are written from now on are read.

        Raises:
            TopicNotFoundError, ConnectionFailedError, ValueError: a partition that does not exist.
        """
        await self._started()

    async def _start(self, timeout: float | None) -> None:
        metadata, options = self._cluster.metadata, self._options
        wait = self._request_timeout if timeout is None else timeout
        ends = asyncio.get_running_loop().time() + wait
        assigned = await find_partitions(metadata, self._topics.names, self._partitions, wait)
        if self._topics.patterns and not self._cluster.pool.greeted:
            await metadata.refresh(timeout=wait)  # to know which protocol the brokers offer
        if self._closed:
            return
        left = None if timeout is None else ends - asyncio.get_running_loop().time()
        origin = await self._opening.origin(self._topics, assigned, left)
        if origin is None:
            raise _StillOpeningError(f"the consumer did not find its start within {span(wait)}")
        found, starts = origin
        # The look-ups have refreshed the metadata, and a topic may have other partitions now.
        assigned = await find_partitions(metadata, self._topics.names, self._partitions, wait)
        watch = None
        if options.group is None and self._topics.patterns:
            watch = TopicWatch(self._cluster, self._topics, self._on_topics)
            await watch.begin()
        if self._closed or self._fetcher is not None:
            if watch is not None:
                watch.end()
            return  # closed in the meantime, or another call was faster
        # No await until the fetcher is set: a second one would take records that nobody reads.
        fetcher = Fetcher(self._cluster, self._subscription, options, self._on_moved)
        self._fetcher, self._watch = fetcher, watch
        self._buffer = FetchBuffer(
            fetcher,
            self._stats,
            self._cluster.clock,
            options=options,
            moved=self._on_moved,
        )
        metadata.listen(self._on_metadata)
        if options.group is None:
            self._subscription.add(assigned, self._reset_time)
            if starts is not None:
                self._start_without_group(starts)
        else:
            self._group = self._open_group(options.group, fetcher, self._buffer, starts)
            if not self._is_member:
                self._subscription.add(assigned, None)
                states = list(self._subscription.states.values())
                await self._group.offsets.start_at(states, found, wait)
        if any(state.reset_time == LATEST for state in self._subscription.states.values()):
            fetcher.wake()  # the longer the look-up waits, the more records it skips

    @property
    def _has_hooks(self) -> bool:
        return self._hooks != RebalanceCallbacks()

    @property
    def _is_member(self) -> bool:
        return self._options.group is not None and bool(self._topics)

    def _start_without_group(self, starts: StartPoints) -> None:
        for tp, state in self._subscription.states.items():
            if state.position != UNKNOWN:
                continue
            if (start := starts.start(tp)) in {EARLIEST, LATEST}:
                state.request_reset(start)
            else:
                state.seek(start)

    def _open_group(
        self, name: str, fetcher: Fetcher, buffer: FetchBuffer, starts: StartPoints | None
    ) -> GroupSession | StandaloneGroup:
        new_offsets = partial(
            GroupOffsets,
            cluster=self._cluster,
            options=self._options,
            subscription=self._subscription,
            progress=self._progress,
            fetcher=fetcher,
            starts=starts,
            transaction_wait=self._transaction_wait,
        )
        if not self._is_member:
            return StandaloneGroup(
                cluster=self._cluster,
                group=name,
                fetcher=fetcher,
                new_offsets=new_offsets,
                keep=self._keep,
            )
        assert self._heartbeat_runner is not None
        return GroupSession(
            cluster=self._cluster,
            subscription=self._subscription,
            options=self._options,
            topics=self._topics,
            hooks=self._hooks,
            heartbeat_runner=self._heartbeat_runner,
            progress=self._progress,
            changed=buffer.drop_stale,
            fetcher=fetcher,
            new_offsets=new_offsets,
            stats=self._stats,
            keep=self._keep,
        )

    def stop(self) -> None:
        """End all loops over this consumer at their next step; safe in any thread or signal.

        A loop finishes its current record or batch, which is committed when the consumer is closed.
        A loop that is waiting for records ends at once, and ``next_batch`` returns ``None``. From
        now on, the last commit, or a transaction of this consumer, fails if brokers confirm nothing
        for 5 seconds.
        """
        self._stopped = True
        self._progress.interrupt()
        if self._fetcher is not None:
            self._fetcher.wake_readers_threadsafe()

    @property
    def stopped(self) -> bool:
        """Whether ``stop`` was called: ``next_batch`` returns ``None`` from then on."""
        return self._stopped

    async def close(self, timeout: float | None = None) -> None:
        """Stop reading; a group member commits what has been processed and leaves its group.

        The record or batch currently being processed is not committed. ``on_revoked`` runs inside
        this call, for as long as it needs.

        Args:
            timeout: seconds to wait for the coordinator; a commit that fails is then only logged.
                By default, the last commit may take the client's ``request_timeout``, but only 5
                seconds after ``stop``, a commit's timeout or an exception.

        Raises:
            PegelError: what has been processed could not be committed. If the reason is a
                rebalance, or another exception is propagating, that is only logged.
        """
        check_time_left("timeout", timeout)
        if self._closed:
            if self._closing is not None and self._closing is not asyncio.current_task():
                # The client's connections have to outlast it.
                await asyncio.wait([self._closing], timeout=within_deadline(2 * SHORT_WAIT))
            return
        self._on_closing()
        self._closed = True
        clients.retire(self._stats)
        if self._committing is not None:
            self._committing.cancel()
        fetcher = self._fetcher
        if fetcher is None:
            await self._opening.close()
            return
        self._cluster.metadata.unlisten(self._on_metadata)
        if self._watch is not None:
            self._watch.end()
        fetcher.close()
        if self._group is not None:
            with closing("the consumer"):
                await self._depart(self._group, timeout)

    async def _depart(self, group: GroupSession | StandaloneGroup, timeout: float | None) -> None:
        self._departing = True
        try:
            if timeout is None:
                await group.offsets.deliver_commits(is_stopped=self._stopped)
        except (asyncio.CancelledError, CommitFailedError):  # there is no time for anything else
            timeout = 0.0
            raise
        finally:
            timeout = within_deadline(SHORT_WAIT if timeout is None else timeout)
            self._request_timeout = min(self._request_timeout, timeout)  # for calls in the hook
            try:
                await group.close(timeout)
            finally:
                self._departing = False

    # -- for the synchronous client, if the program does not close the consumer

    def _on_dropped(self) -> None:
        """Start to close a consumer that the program can no longer reach.

        One with ``on_revoked`` or ``on_lost`` stays open until its client is closed: those may have
        records to store, and can run only inside a call of the program.
        """
        if self._closed or self._hooks.revoked or self._hooks.lost:
            return
        if self._is_member:
            _log.info("group %r: closing a consumer that was dropped", self._options.group)
        self._closing = asyncio.create_task(self.close(SHORT_WAIT), name="close a consumer")

    async def _commit_at_exit(self) -> None:
        """Wait for the automatic commits, but stay open for other ``atexit`` functions."""
        if self._closing is not None:
            await asyncio.wait([self._closing])
        elif self._group is not None and not self._closed:
            self._on_processed(self._progress.finished())
            await self._group.offsets.flush_or_warn(SHORT_WAIT)

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads."""
        return list(self._subscription.states)

    @property
    def has_group(self) -> bool:
        """Whether offsets can be committed."""
        return self._options.group is not None and self._options.commit != "none"

    @property
    def rebalances(self) -> int:
        """How many rebalances this consumer has taken part in."""
        return self._group.core.counts.generations if isinstance(self._group, GroupSession) else 0

    async def wait_for_assignment(self, timeout: float | None = None) -> list[TopicPartition]:
        """Wait until the group's rebalance is complete, and return the assigned partitions.

        Raises:
            RequestTimeoutError: the rebalance was not complete within ``timeout`` seconds.
            GroupError, PegelError: the rebalance cannot complete.
        """
        ends = None if timeout is None else asyncio.get_running_loop().time() + timeout
        _, buffer = await self._started(timeout)
        group = self._group
        if isinstance(group, GroupSession):
            group.came_back()
            try:
                if not await group.settle(ends):
                    raise RequestTimeoutError(
                        f"group {self._options.group!r} did not settle in {span(timeout or 0)}"
                    )
            finally:
                group.went_away(busy=self._progress.busy)
            buffer.raise_trouble()
        return self.assignment

    @property
    def _is_new(self) -> bool:
        """Whether this consumer's partitions are still unknown."""
        if self._subscription.states:
            return False
        group = self._group
        return self._fetcher is None or (
            isinstance(group, GroupSession) and not group.stable.is_set()
        )

    async def _assigned(self, timeout: float | None = None) -> list[TopicPartition]:
        """Return the assigned partitions; a new group member waits for its first assignment."""
        if not self._is_new:
            return self.assignment
        wait = self._request_timeout if timeout is None else timeout
        return await self.wait_for_assignment(wait)

    # -- reading

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[K, V]]:
        """Iterate over records endlessly, starting with the record an earlier loop left, if any."""
        return Loop(self._next_record)

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record; calling this means that the previous one has been processed."""
        return await self._next_record(BY_HAND)

    async def _next_record(self, reader: object) -> ConsumerRecord[K, V]:
        """The next record for ``reader``: a loop, or ``BY_HAND``."""
        record = self._next_of_batch(reader)
        if record is not None:
            return record
        take = partial(FetchBuffer.next_batch, records=None, singly=reader is not BY_HAND)
        batch = await self._next(None, reader, take)
        if batch is None:
            raise StopAsyncIteration  # ``stop`` was called
        if self._committing is None and self._group is not None:
            loop = asyncio.get_running_loop()
            self._committing = loop.call_later(_COMMIT_INTERVAL, self._commit_records, {})
        record = self._progress.open(batch)
        if self._stopped:  # by another thread or a signal, just now
            self._progress.interrupt()
        return record

    def _next_of_batch(self, reader: object = BY_HAND) -> ConsumerRecord[K, V] | None:
        """The next record if that needs no wait, because its batch is already being read."""
        return self._progress.next_record(reader)

    def batches(self) -> AsyncIterator[ConsumerBatch[K, V]]:
        """Iterate over batches of records endlessly; this is the fastest way to read.

        A batch counts as processed when the loop asks for the next one. A new loop starts with the
        batch that an earlier one did not finish. To wait for a limited time, use ``next_batch``.
        """
        return Loop(self._read_on)

    async def _read_on(self, reader: object) -> ConsumerBatch[K, V]:
        batch = await self._read(None, reader)
        if batch is None:
            raise StopAsyncIteration  # ``stop`` was called
        return batch

    async def next_batch(self, timeout: float | None = None) -> ConsumerBatch[K, V] | None:
        """The next batch, or ``None`` if there is none within ``timeout`` seconds.

        Calling this means that the batch or record returned by the previous call has been
        processed. Records that a loop did not finish are returned again first.

        Raises:
            OffsetOutOfRangeError, LogTruncationError, NoOffsetError: with ``offset_reset="none"``,
                until you seek in that partition or pause it. Every other call may still return a
                batch of another partition.
            GroupError: the group does not accept this consumer (any more).
            ConcurrentReadError: another thread or task is in a loop over this consumer.
            CorruptResponseError: a batch is damaged or malformed; the message says what to do.
            BrokerError: the partition cannot be read. ClosedError: the consumer is closed.
        """
        return await self._read(timeout, BY_HAND)

    async def next_batches(
        self, timeout: float | None = None, *, max_records: int | None = None
    ) -> list[ConsumerBatch[K, V]]:
        """The records that have arrived from all partitions, in one batch for each partition.

        Waits only for the first record, and briefly for the rest of a backlog. The list is empty if
        no record arrives within ``timeout`` seconds, or after ``stop``. As with ``next_batch``,
        calling this means that everything returned by the previous call has been processed.

        Args:
            max_records: how many records to return from a backlog, in all batches together. The
                default is the consumer's ``max_records``, or else 100 to 1,000 records, depending
                on the program's speed.

        Raises:
            PegelError: as ``next_batch``. ValueError: ``max_records`` is not 1 or more.
        """
        if max_records is not None and (type(max_records) is not int or max_records < 1):
            raise ValueError(f"max_records must be 1 or more, not {max_records!r}")
        batches: dict[TopicPartition, ConsumerBatch[K, V]] = {}
        records = max_records or self._batch_size

        def take(buffer: FetchBuffer) -> ConsumerBatch | None:
            return buffer.next_share(records, batches)

        batch = await self._next(timeout, BY_HAND, take, records, across=True)
        while batch is not None:
            batches[TopicPartition(batch.topic, batch.partition)] = batch
            batch = self._hand_out(BY_HAND, take)
        return list(batches.values())

    async def _read(self, timeout: float | None, reader: object) -> ConsumerBatch[K, V] | None:
        """``next_batch`` for ``reader``: a loop, or ``BY_HAND``."""
        take = partial(FetchBuffer.next_batch, records=self._batch_size)
        return await self._next(timeout, reader, take, self._batch_size)

    async def _next(
        self,
        timeout: float | None,
        reader: object,
        take: _Take,
        records: int | None = None,
        *,
        across: bool = False,
    ) -> ConsumerBatch[K, V] | None:
        """The next batch, to be returned or to be read record by record.

        For ``records`` and ``across``, see ``FetchBuffer.is_filling``.
        """
        self._progress.enter(reader)
        ends = None if timeout is None else asyncio.get_running_loop().time() + timeout
        try:
            fetcher, buffer = await self._started(timeout)
        except _StillOpeningError:
            return None
        except ConnectionFailedError:
            if timeout is not None and self._cluster.metadata.trouble is None:
                return None  # no error so far, it just takes longer
            raise
        if (pause := self._turns.pause()) is not None:
            await asyncio.sleep(pause)
        group = self._group
        self._progress.come_back(reader)
        if group is not None:
            self._on_processed(self._progress.finished())
            group.came_back()
        batch = None
        try:
            while True:
                if records is not None and buffer.is_filling(records, across=across):
                    await self._wait_while(partial(buffer.is_filling, records, across=across), ends)
                if (batch := self._poll(buffer, reader, take)) is not None or self._stopped:
                    break
                if isinstance(group, GroupSession) and group.reader_work.due is not None:
                    await group.reader_work.run()
                    continue
                try:
                    await fetcher.wait(ends)
                except TimeoutError:
                    break
        except PegelError:
            await asyncio.sleep(0)  # a caller that retries at once lets other tasks run
            raise
        finally:
            if group is not None:
                group.went_away(busy=batch is not None)
        return batch

    async def _wait_while(self, is_filling: Callable[[], bool], ends: float | None) -> None:
        assert self._fetcher is not None
        self._fetcher.wake()
        soon = asyncio.get_running_loop().time() + _FILL_TIMEOUT
        with suppress(TimeoutError):
            while is_filling() and not self._stopped:
                await self._fetcher.wait(soon if ends is None else min(soon, ends))

    def _poll(self, buffer: FetchBuffer, reader: object, take: _Take) -> ConsumerBatch[K, V] | None:
        """Return a batch if the reader may have one now. Errors come before any backlog."""
        group = self._group
        for rest in self._progress.take_rests():  # also those of another task that was waiting
            buffer.put_back(*rest)
        if group is not None and group.failure is not None:  # others may own the partitions now
            raise group.failure.with_traceback(None)
        if self._closed:
            raise ClosedError("the consumer is closed")
        if self._stopped:
            return None
        if group is not None and not group.is_ready:
            return None
        buffer.raise_trouble(before_reading=True)
        batch = self._hand_out(reader, take)
        if batch is None:
            buffer.raise_trouble()
        return batch

    def _hand_out(self, reader: object, take: _Take) -> ConsumerBatch[K, V] | None:
        """Give ``reader`` the next batch that has been fetched and can be deserialized."""
        assert self._fetcher is not None
        assert self._buffer is not None
        batch, deserializers = take(self._buffer), self._deserializers
        if batch is None:
            return None
        if deserializers and not deserializers.can_read(batch.columns, self._fetcher.wake_readers):
            self._buffer.put_back(self._state((batch.topic, batch.partition)), batch)
            return None
        self._progress.hand(batch, reader)
        self._turns.on_batch()
        if deserializers:
            return DeserializedBatch(batch, deserializers)
        return cast("ConsumerBatch[K, V]", batch)

    def _commit_records(self, before: Mapping[TopicPartition, CommittedOffset]) -> None:
        """Commit what a loop over records has processed so far; one batch may take minutes."""
        self._committing = None
        if not self._progress.busy or self._closed:
            return
        finished = self._progress.finished()
        if finished != before:
            self._on_processed(finished)
        loop = asyncio.get_running_loop()
        self._committing = loop.call_later(_COMMIT_INTERVAL, self._commit_records, finished)

    def _on_processed(self, positions: Mapping[TopicPartition, CommittedOffset]) -> None:
        if self._group is not None:
            for tp, position in positions.items():
                self._group.offsets.on_processed(tp, position)

    def _on_moved(self, state: PartitionState, before: int) -> None:
        if self._group is not None:
            self._group.offsets.on_moved(state, before)

    # -- committed offsets

    async def commit(self, offsets: Offsets | None = None, *, timeout: float | None = None) -> None:
        """Commit the consumer's position, or the given offsets (of the next records to read).

        Without ``offsets``, everything returned so far counts as processed, including the current
        batch or record; if the loop then ends, a new loop does not get that batch or record again.
        In a rebalance callback, a batch or record that the reader has not finished is left out.

        Offsets of partitions that the group has revoked are left out with a warning, because their
        new owner may have committed higher ones. If such a partition has come back, that applies to
        offsets below the one at which it came back, until you ``seek``.

        Raises:
            TypeError, ValueError: an invalid offset (they start at 0), or an open transaction,
                which commits the offsets itself.
            CommitFailedError: the group rebalanced without this consumer; other members will read
                again whatever was read since the last commit.
            ValueError: no group, or ``commit="none"``. PegelError: not committed.
        """
        group = await self._keeper(timeout)
        if group is None or not self.has_group:
            raise ValueError('commits need a group, and commit="batch" or "manual"')
        if self._progress.in_transaction:
            raise ValueError(
                "the open transaction commits what this consumer reads: leave out this commit()"
            )
        if offsets is None:
            if isinstance(group, GroupSession):
                group.check_positions()
            chosen = self._progress.positions(processed=group.is_in_hook)
        else:
            chosen = next_offsets(offsets)
        if chosen:
            wait = self._request_timeout if timeout is None else timeout
            try:
                await group.offsets.commit(chosen, wait, in_hook=group.is_in_hook)
            except CommitFailedError as error:
                error.retriable = False  # by then, a partition may have a new owner
                raise
            self._progress.committed(chosen)

    async def committed(
        self, *partitions: TopicPartition | tuple[str, int], timeout: float | None = None
    ) -> dict[TopicPartition, CommittedOffset]:
        """The group's committed offsets for these partitions (default: all that are assigned).

        Partitions without a committed offset are omitted.

        Raises:
            ValueError: no group. PegelError: the coordinator cannot be reached or refuses.
        """
        group = await self._keeper(timeout)
        if group is None:
            raise ValueError("offsets are kept by a group, and this consumer has none")
        wait = self._request_timeout if timeout is None else timeout
        chosen = [as_partition(p) for p in partitions] or await self._assigned(wait)
        return await group.offsets.committed(chosen, wait)

    async def _keep(
        self,
        coordinator: Coordinator,
        offsets: Mapping[TopicPartition, CommittedOffset],
        who: Identity | None,
        timeout: float,
        ids: TopicIds,
    ) -> None:
        """Commit offsets, by hand or automatically."""
        await commit_offsets(coordinator, offsets, who, timeout, ids)

    async def _keeper(self, timeout: float | None) -> GroupSession | StandaloneGroup | None:
        """Return the group, even to hooks that run while the consumer is being closed."""
        if not self._departing:
            await self._started(timeout)
        return self._group

    async def _take_part(self, cluster: Cluster) -> InTransaction:
        """Start a transaction that includes everything read since the last commit.

        Raises:
            ValueError: the consumer belongs to another client, has no group, or is in a
                transaction.
        """
        if cluster is not self._cluster:
            raise ValueError(
                "the consumer belongs to another client, and a transaction to one cluster: make "
                "consumer and producer with the same client"
            )
        await self._started()
        group = self._group
        if group is None or not self.has_group:
            raise ValueError(
                "a transaction commits what was read to a group: give the consumer a group, and "
                'commit="batch" or "manual"'
            )
        if self._progress.in_transaction:
            raise ValueError("the consumer is part of another transaction, which has to end first")
        return InTransaction(self._progress, group, self._options, self._go_back)

    def _go_back(self, marks: Sequence[RewindPoint]) -> None:
        assert self._fetcher is not None
        assert self._buffer is not None
        for mark in marks:
            if {mark.state.position, self._progress.position(mark.state)} != {mark.offset}:
                mark.state.seek(mark.offset)
                self._fetcher.hasten(mark.state.topic_partition)
        if marks:
            self._buffer.drop_stale()

    # -- positions

    def seek(self, partition: TopicPartition | tuple[str, int], offset: int) -> None:
        """Continue reading from ``offset``, also after an error that stopped the partition.

        A paused partition stays paused. A partition that the group has revoked is ignored. With
        ``commit="batch"``, seeking to a record of the current batch means that the records before
        it have been processed.

        Raises:
            KeyError: the partition is not assigned. ValueError: a negative offset.
        """
        if not isinstance(offset, SupportsIndex):
            raise TypeError(
                f"an offset must be an int, not {type(offset).__name__}: {offset!r:.200}"
            )
        offset = offset.__index__()
        if offset < 0:
            raise ValueError(f"an offset must be 0 or more, not {offset}")
        if self._is_revoked(partition):
            return
        state = self._state(partition)
        finished = self._progress.on_seek(state, offset)
        if finished is not None:
            self._on_processed({state.topic_partition: finished})
        if self._group is not None:
            self._group.offsets.on_seek(state.topic_partition, offset)
        state.seek(offset)
        if self._fetcher is not None and self._buffer is not None:
            self._buffer.drop_stale()
            self._fetcher.hasten(state.topic_partition)

    async def seek_to_beginning(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Read these partitions (default: all) from the first record that still exists."""
        await self._seek_to_time(EARLIEST, partitions)

    async def seek_to_end(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Read only what is written to these partitions (default: all) from now on."""
        await self._seek_to_time(LATEST, partitions)

    async def seek_to_time(
        self, timestamp: int | datetime, *partitions: TopicPartition | tuple[str, int]
    ) -> None:
        """Read from the first record with this timestamp or a later one.

        Args:
            timestamp: a datetime, or milliseconds since 1970.

        Raises:
            ValueError: the timestamp is negative, or appears to be in seconds.
        """
        await self._seek_to_time(to_milliseconds(timestamp), partitions)

    async def _seek_to_time(
        self, time: int, partitions: Sequence[TopicPartition | tuple[str, int]]
    ) -> None:
        await self._started()
        chosen = [as_partition(p) for p in partitions] or await self._assigned()
        for tp in chosen:
            self._state(tp)
        found = await self._offsets(dict.fromkeys(chosen, time))
        for tp, offset in found.items():
            self.seek(tp, offset)

    async def position(self, partition: TopicPartition | tuple[str, int]) -> int:
        """Offset of the next record that will be returned."""
        group = await self._keeper(None)
        assert self._fetcher is not None
        state = self._state(partition)
        tp = state.topic_partition
        if group is not None and state.needs_start:  # one request serves all partitions
            wait = self._request_timeout
            await group.offsets.find_positions(self.assignment, wait)
        while state.reset_time is not None and self._subscription.states.get(tp) is state:
            generation = state.generation
            found = await self._offsets({tp: state.reset_time})
            if state.generation == generation:
                self._fetcher.positions.on_found(state, found[tp])
        return self._progress.position(state, processed=group is not None and group.is_in_hook)

    def lag(self, partition: TopicPartition | tuple[str, int]) -> int | None:
        """Return the number of records between the position and the partition's end.

        The result is ``None`` until a broker has responded, and for a revoked partition.
        """
        if self._is_revoked(partition):
            return None
        state = self._state(partition)
        if UNKNOWN in {state.high_watermark, state.position}:
            return None
        committed = self._options.isolation_level == 1
        end = state.last_stable_offset if committed else state.high_watermark
        return max(0, end - self._progress.position(state))

    def reached(self, ends: Mapping[TopicPartition, int]) -> bool:
        """Whether every partition in ``ends`` has been read up to that offset.

        The result is False if one of the partitions is not, or not yet, assigned to this consumer.

        In a loop that checks this, call ``next_batch`` with a time-out. If a partition has no more
        records, its position is known only after a broker has responded, and that does not produce
        a batch.
        """
        states = self._subscription.states
        position = self._progress.position
        return not self._is_new and all(
            tp in states and (not end or position(states[tp]) >= end) for tp, end in ends.items()
        )

    async def beginning_offsets(self) -> dict[TopicPartition, int]:
        """Offset of the first record in each assigned partition."""
        await self._started()
        return await self._offsets(dict.fromkeys(await self._assigned(), EARLIEST))

    async def end_offsets(self) -> dict[TopicPartition, int]:
        """Offset after the last readable record in each assigned partition.

        A new member of a group first waits for its partitions.
        """
        await self._started()
        return await self._offsets(dict.fromkeys(await self._assigned(), LATEST))

    async def offsets_at(self, timestamp: int | datetime) -> dict[TopicPartition, int]:
        """Return each assigned partition's first offset at or after ``timestamp``.

        A partition without such a record gets its end offset. For ``timestamp``, see
        ``seek_to_time``.
        """
        time = to_milliseconds(timestamp)
        await self._started()
        return await self._offsets(dict.fromkeys(await self._assigned(), time))

    async def _offsets(self, times: Mapping[TopicPartition, int]) -> dict[TopicPartition, int]:
        timeout, level = self._request_timeout, self._options.isolation_level
        return await find_offsets(self._cluster, times, timeout=timeout, isolation_level=level)

    def pause(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Return no records of these partitions until ``resume``.

        That includes records already fetched, and the rest of a batch that is being read record by
        record. The consumer stays in its group and keeps the partitions. Partitions that the group
        has revoked are ignored. To pause all partitions, call ``pause(*consumer.assignment)``.

        Raises:
            KeyError: a partition that is not assigned.
        """
        if not partitions:
            self._warn_of_no_partitions("pause")
        for state in self._still_assigned(partitions):
            state.paused = True
            self._progress.interrupt(state)

    def resume(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Continue with these partitions where they were paused, or stopped by an error.

        Partitions that the group has revoked are ignored.

        Raises:
            KeyError: a partition that is not assigned.
        """
        states = self._subscription.states.values()
        if not partitions and states and all(state.paused for state in states):
            self._warn_of_no_partitions("resume")
        for state in self._still_assigned(partitions):
            state.paused, state.stopped = False, None
            if self._buffer is not None:
                self._buffer.resume(state.topic_partition)

    def _warn_of_no_partitions(self, method: str) -> None:
        """Warn once. "None" cannot mean "all", because programs pass lists that may be empty."""
        if method not in self._warned_of:
            self._warned_of.add(method)
            _log.warning(
                "%s() without partitions does nothing; for all of them, call "
                "%s(*consumer.assignment)",
                method,
                method,
            )

    def assign(self, partitions: Iterable[TopicPartition | tuple[str, int]]) -> None:
        """Read exactly these partitions from now on; those already assigned keep their positions.

        The others start at the group's committed offsets, or else according to ``offset_reset``.

        Raises:
            ValueError: the partitions of this consumer are assigned by a group.
        """
        if self._options.group is not None and (self._topics or self._fetcher is None):
            raise ValueError("a group decides which partitions its members read")
        chosen = [as_partition(p) for p in partitions]
        self._topics, self._names = Topics(), ()
        if self._watch is not None:
            self._watch.end()
        self._on_processed(self._progress.finished())
        kept = set(chosen)
        for tp in self.assignment:
            if tp not in kept:
                self._subscription.remove(tp)
        if isinstance(self._group, StandaloneGroup):
            self._subscription.add(chosen, None)
            self._group.on_assigned(chosen)
        else:
            self._subscription.add(chosen, self._reset_time)
        if self._buffer is not None:
            self._buffer.drop_stale()

    def _is_revoked(self, partition: TopicPartition | tuple[str, int]) -> bool:
        return as_partition(partition) in self._subscription.revoked

    def _still_assigned(
        self, partitions: Iterable[TopicPartition | tuple[str, int]]
    ) -> list[PartitionState]:
        return [self._state(each) for each in partitions if not self._is_revoked(each)]

    def _state(self, partition: TopicPartition | tuple[str, int]) -> PartitionState:
        tp = as_partition(partition)
        state = self._subscription.states.get(tp)
        if state is None:
            advice = " yet: call wait_for_assignment() first" if self._is_new else ""
            raise KeyError(f"{tp} is not assigned to this consumer{advice}")
        return state

    async def _started(self, timeout: float | None = None) -> tuple[Fetcher, FetchBuffer]:
        self._cluster.pool.check_loop()
        if self._fetcher is None and not self._closed:
            await self._start(timeout)
        if self._closed:
            raise ClosedError("the consumer is closed")
        assert self._fetcher is not None
        assert self._buffer is not None
        return self._fetcher, self._buffer

    def _on_metadata(self) -> None:
        """Start reading any new partitions of the topics, from their beginning."""
        if self._group is None:
            self._add_partitions(EARLIEST)

    def _on_topics(self, names: tuple[str, ...]) -> None:
        """Switch to the topics that now match the patterns."""
        self._names = names
        for tp in self.assignment:
            if tp.topic not in names:
                self._subscription.remove(tp)
        self._add_partitions(self._reset_time if self._fetcher is None else EARLIEST)

    def _add_partitions(self, reset_time: int) -> None:
        for name in self._names:
            topic = self._cluster.metadata.view.topics.get(name)
            if topic is not None:
                new = [TopicPartition(name, p.index) for p in topic.partitions]
                self._subscription.add(new, reset_time)
