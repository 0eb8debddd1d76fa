"""The consumer: reads partitions record by record or in batches, from positions that can be set."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from types import TracebackType
from typing import Generic

from pegel.arguments.checks import as_timeout, created_by
from pegel.arguments.integers import as_int
from pegel.cluster.cluster import Cluster
from pegel.cluster.ending import AFTER_ANY_EXCEPTION, closing, leave_block
from pegel.cluster.keep_alive import HeartbeatRunner
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.outbox import Results
from pegel.cluster.overlapping_closes import OverlappingCloses
from pegel.cluster.owners import owner_behind
from pegel.cluster.patience import SHORT_WAIT
from pegel.config import ConsumerOptions
from pegel.consumer.choice import Choice
from pegel.consumer.commits.offsets import Keep, commit_offsets, next_offsets
from pegel.consumer.commits.quick_commits import BRIEFLY, QuickCommit
from pegel.consumer.group.hooks import RebalanceCallbacks
from pegel.consumer.group.in_transaction import InTransaction
from pegel.consumer.group.session import GroupSession
from pegel.consumer.lifecycle import Lifecycle
from pegel.consumer.members.group_protocol import NO_GENERATION
from pegel.consumer.opening import Opening
from pegel.consumer.polling import Poller
from pegel.consumer.reading.cursor import Loop
from pegel.consumer.reading.deserialized import Deserializers
from pegel.consumer.reading.lag import has_reached, lag_of
from pegel.consumer.reading.progress import BY_HAND, Progress
from pegel.consumer.running import RunningConsumer
from pegel.consumer.seeking import as_offset
from pegel.consumer.subscription import PartitionState, Subscription
from pegel.consumer.topics import Topics
from pegel.errors import (
    CommitFailedError,
    ConnectionFailedError,
    RequestTimeoutError,
    TopicNotFoundError,
)
from pegel.metrics import clients
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.parsing.times import to_milliseconds
from pegel.text.plurals import span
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

# A mapping's key type is invariant, and users write plain pairs, so both types are listed.
Offsets = (
    Mapping[TopicPartition, int | CommittedOffset] | Mapping[tuple[str, int], int | CommittedOffset]
)


class _StillOpeningError(RequestTimeoutError):
    """The call's time is up, but the look-ups go on."""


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

    @created_by('pegel.AsyncClient("host:9092").consumer("topic")', first=Cluster)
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
        self._hooks, self._heartbeat_runner = hooks or RebalanceCallbacks(), heartbeat_runner
        self._deserializers, self._transaction_wait = deserializers, transaction_wait
        # The program may assign, seek, pause and stop before the consumer starts.
        self._lifecycle = Lifecycle(cluster.options.request_timeout)
        self._subscription = Subscription(options.partition_fetch_bytes)
        self._choice = Choice(cluster, options, self._subscription, topics, partitions)
        self._progress = Progress(self._subscription)
        self._read_size = options.max_records
        self._keep: Keep = commit_offsets  # for commits by hand, and for automatic ones
        self._commits_quickly = False  # as the latest commit did; for the synchronous client
        self._opening = Opening(cluster, options)
        self._running: RunningConsumer[K, V] | None = None
        self._stats = clients.watch_consumer(self)
        self._closing: asyncio.Task[None] | None = None  # after ``_on_dropped``
        self._closes = OverlappingCloses(
            "the consumer", has_writes=False, has_callbacks=self._has_hooks
        )

    # -- starting and ending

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

    async def start(self) -> None:
        """Look up the topics and join the group. Fetching starts when records are first awaited.

        Without a group, the records that are written from now on are read.

        Raises:
            TopicNotFoundError, ConnectionFailedError, ValueError: a partition that does not exist.
        """
        await self._started()

    def stop(self) -> None:
        """End all loops over this consumer at their next step; safe in any thread or signal.

        A loop finishes its current record or batch, which is committed when the consumer is closed.
        A loop that is waiting for records ends at once, and ``next_batch`` returns ``None``. From
        now on, the last commit, or a transaction of this consumer, fails if brokers confirm nothing
        for 5 seconds.
        """
        self._lifecycle.is_stopped = True
        self._progress.interrupt()
        if self._running is not None:
            self._running.fetcher.wake_readers_threadsafe()

    @property
    def stopped(self) -> bool:
        """Whether ``stop`` was called: ``next_batch`` returns ``None`` from then on."""
        return self._lifecycle.is_stopped

    async def close(self, timeout: float | None = None) -> None:
        """Stop reading; a group member commits what has been processed and leaves its group.

        The record or batch currently being processed is not committed. ``on_revoked`` runs inside
        this call, for as long as it needs. If another thread or task has already called ``close``,
        this call waits for that one, and raises the same failure.

        Args:
            timeout: seconds to wait for the coordinator; a commit that fails is then only logged.
                By default, the last commit may take the client's ``request_timeout``, but only 5
                seconds after ``stop``, a commit's timeout or an exception.

        Raises:
            PegelError: what has been processed could not be committed. If the reason is a
                rebalance, or an exception is being handled, that is only logged.
        """
        timeout = as_timeout(timeout)
        self._on_closing()
        with closing("the consumer", logs=AFTER_ANY_EXCEPTION):
            close = partial(self._close, timeout)
            await self._closes.run(close, self._cluster.options.request_timeout, limit=timeout)

    async def _close(self, timeout: float | None) -> None:
        self._lifecycle.is_closed = True
        clients.retire(self._stats)
        if self._running is None:
            await self._opening.close()
        else:
            self._cluster.metadata.unlisten(self._on_metadata)
            await self._running.close(timeout)

    # -- partitions

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads.

        A new partition may appear here before the read that passes it to ``on_assigned``.
        """
        return list(self._subscription.states)

    @property
    def has_group(self) -> bool:
        """Whether offsets can be committed."""
        return self._options.group is not None and self._options.commit != "none"

    @property
    def rebalances(self) -> int:
        """How many rebalances this consumer has taken part in."""
        group = None if self._running is None else self._running.group
        return group.core.counts.generations if isinstance(group, GroupSession) else 0

    async def wait_for_assignment(self, timeout: float | None = None) -> list[TopicPartition]:
        """Wait until the group's rebalance is complete, and return the assigned partitions.

        Raises:
            RequestTimeoutError: the rebalance was not complete within ``timeout`` seconds.
            GroupError, PegelError: the rebalance cannot complete.
        """
        timeout = as_timeout(timeout)
        ends = _deadline(timeout)
        running = await self._started(timeout)
        if isinstance(running.group, GroupSession):
            if not await running.group.settle(ends):
                raise RequestTimeoutError(
                    f"timed out after {span(timeout or 0)} while waiting for group "
                    f"{self._options.group!r} to finish its rebalance"
                )
            running.buffer.raise_trouble()
        return self.assignment

    # -- reading

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[K, V]]:
        """Iterate over records endlessly, starting with the record an earlier loop left, if any."""
        return Loop(self._next_record)

    async def __anext__(self) -> ConsumerRecord[K, V]:
        """The next record; calling this means that the previous one has been processed."""
        return await self._next_record(BY_HAND)

    def batches(self) -> AsyncIterator[ConsumerBatch[K, V]]:
        """Iterate over batches of records endlessly; this is the fastest way to read.

        A batch counts as processed when the loop asks for the next one. A new loop starts with the
        batch that an earlier one did not finish. To wait for a limited time, use ``next_batch``.
        """
        return Loop(self._read_on)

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
            PegelError: a send has failed that nobody has waited for, and that may be the result of
                an earlier record. Automatic commits resume if you read on.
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
            max_records = as_int(max_records)
            if type(max_records) is not int or max_records < 1:
                raise ValueError(f"max_records must be 1 or more, not {max_records!r}")
        if (max_records or self._read_size) == 1 and (only := self._progress.next_part(BY_HAND, 1)):
            return [only]
        ends = _deadline(timeout)
        poller = await self._poller(BY_HAND, timeout)
        return [] if poller is None else await poller.next_batches(ends, max_records)

    # -- committed offsets

    async def commit(self, offsets: Offsets | None = None, *, timeout: float | None = None) -> None:
        """Commit the consumer's position, or the given offsets (of the next records to read).

        Without ``offsets``, everything returned so far counts as processed, including the current
        batch or record; if the loop then ends, a new loop does not get that batch or record again.
        In a rebalance callback, a batch or record that the reader has not finished is left out.

        Every commit first waits for earlier sends, and raises a failure that no sender has got.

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
        running = await self._started_or_leaving(timeout)
        chosen = self._to_commit(running, offsets)
        wait = self._lifecycle.timeout(timeout)
        if not chosen:
            return
        loop = asyncio.get_running_loop()
        ended: asyncio.Future[None] = loop.create_future()
        quick = self._commit_quickly(chosen, offsets is None, wait, partial(_complete, ended))
        if quick is None:
            await self._commit(chosen, offsets is None, wait)
            return
        began, timer = loop.time(), loop.call_later(BRIEFLY, _complete, ended)
        try:
            await ended
            if not quick.is_confirmed:
                await self._finish_commit(quick, wait, loop.time() - began)
        finally:
            timer.cancel()
            quick.end()

    def _to_commit(
        self, running: RunningConsumer[K, V], offsets: Offsets | None
    ) -> dict[TopicPartition, CommittedOffset]:
        """Return the offsets that a call of ``commit`` means, or raise why it cannot commit."""
        group = running.group
        if group is None or not self.has_group:
            raise ValueError('cannot commit: this consumer has no group, or has commit="none"')
        if self._progress.in_transaction:
            raise ValueError(
                "the open transaction commits what this consumer reads: leave out this commit()"
            )
        if offsets is not None:
            return next_offsets(offsets)
        if isinstance(group, GroupSession):
            group.check_positions()
        return self._progress.positions(processed=group.is_in_hook)

    def _commit_quickly(
        self,
        chosen: Mapping[TopicPartition, CommittedOffset],
        are_positions: bool,
        wait: float,
        wake: Callable[[], object],
    ) -> QuickCommit | None:
        """Begin a quick commit, unless there is anything to wait for, to report or to show."""
        running, quick = self._running, None
        if (
            running is not None
            and (group := running.group) is not None
            and wait > BRIEFLY
            and self._keep is commit_offsets
            and not (self._lifecycle.is_closed or group.is_in_hook or running.results.have_failed())
            and self._cluster.outbox.is_idle
        ):
            if not isinstance(group, GroupSession):
                quick = group.offsets.commit_quickly(chosen, None, wake, moved_only=False)
            elif (who := group.identity).generation != NO_GENERATION:
                quick = group.offsets.commit_quickly(chosen, who, wake, moved_only=are_positions)
        self._commits_quickly = quick is not None
        return quick

    async def _finish_commit(self, quick: QuickCommit, wait: float, waited: float) -> None:
        assert self._running is not None
        assert self._running.group is not None
        with _for_good():
            await self._running.group.offsets.finish(quick, wait, waited)

    async def _commit(
        self, chosen: Mapping[TopicPartition, CommittedOffset], are_positions: bool, wait: float
    ) -> None:
        running = self._running
        assert running is not None
        group = running.group
        assert group is not None
        if not self._cluster.outbox.is_idle:
            wait = await _deliver(running.results, wait)
        if running.results.have_failed():
            caller = owner_behind(Consumer.commit.__code__)
            wait -= await running.results.wait_for_owners(caller, wait / 2)
            if (failure := running.results.take_for(caller)) is not None:
                raise failure
        # Without members, a group's offsets expire unless they are repeated.
        moved_only = are_positions and isinstance(group, GroupSession)
        with _for_good():
            await group.offsets.commit(
                chosen, wait, in_hook=group.is_in_hook, moved_only=moved_only
            )
        self._progress.committed(chosen)

    async def committed(
        self, *partitions: TopicPartition | tuple[str, int], timeout: float | None = None
    ) -> dict[TopicPartition, CommittedOffset]:
        """The group's committed offsets for these partitions (default: all that are assigned).

        Partitions without a committed offset are omitted.

        Raises:
            ValueError: no group. TopicNotFoundError: no such topic.
            PegelError: the coordinator cannot be reached or refuses.
        """
        group = (await self._started_or_leaving(timeout)).group
        if group is None:
            raise ValueError(
                "committed offsets belong to a group, and this consumer has none: create it with "
                "group=..."
            )
        wait = self._lifecycle.timeout(timeout)
        chosen = [as_partition(p) for p in partitions] or await self._assigned(wait)
        found = await group.offsets.committed(chosen, wait)
        for topic in {tp.topic: None for tp in chosen if partitions and tp not in found}:
            await self._cluster.metadata.topic(topic, timeout=wait)  # a typo is no empty answer
        return found

    # -- positions

    def seek(self, partition: TopicPartition | tuple[str, int], offset: int) -> None:
        """Continue reading from ``offset``, also after an error that stopped the partition.

        A paused partition stays paused. A partition that the group has revoked is ignored. With
        ``commit="batch"``, seeking to a record of the current batch means that the records before
        it have been processed.

        Raises:
            KeyError: the partition is not assigned. ValueError: a negative offset.
        """
        offset = as_offset(offset)
        if self._is_revoked(partition):
            return
        if self._running is None:
            self._state(partition).seek(offset)
        else:
            self._running.seeker.seek(self._state(partition), offset)

    async def seek_to_beginning(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Read these partitions (default: all) from the first record that still exists."""
        await self._seek_to_time(EARLIEST, partitions)

    async def seek_to_end(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Read only what is written to these partitions (default: all) from now on.

        With ``read_committed``, an open transaction moves the start back to its first record.
        """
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
        await self._seek_to_time(to_milliseconds(as_int(timestamp)), partitions)

    async def position(self, partition: TopicPartition | tuple[str, int]) -> int:
        """Offset of the next record that will be returned."""
        running = await self._started_or_leaving(None)
        state, group = self._state(partition), running.group
        await running.seeker.find_position(state)
        return self._progress.position(state, processed=group is not None and group.is_in_hook)

    def lag(self, partition: TopicPartition | tuple[str, int]) -> int | None:
        """Return the number of records between the position and the partition's end.

        That includes the records behind an open transaction.
        The result is ``None`` until a broker has responded, and for a revoked partition.
        """
        if self._is_revoked(partition):
            return None
        return lag_of(self._state(partition), self._progress)

    def reached(self, ends: Mapping[TopicPartition, int]) -> bool:
        """Whether every partition in ``ends`` has been read up to that offset.

        The result is False if one of the partitions is not, or not yet, assigned to this consumer.

        In a loop that checks this, call ``next_batch`` with a time-out. If a partition has no more
        records, its position is known only after a broker has responded, and that does not produce
        a batch.
        """
        return not self._is_new and has_reached(ends, self._subscription, self._progress)

    async def beginning_offsets(self) -> dict[TopicPartition, int]:
        """Offset of the first record in each assigned partition."""
        return await self._offsets_at(EARLIEST)

    async def end_offsets(self) -> dict[TopicPartition, int]:
        """Offset after the last record in each assigned partition.

        A new member of a group first waits for its partitions. An open transaction is not the end:
        with ``read_committed``, these offsets are ``reached`` only after the transaction has ended.

        Raises:
            TopicNotFoundError: the consumer's patterns match no topic.
        """
        running, topics = await self._started(), self._choice.topics
        partitions = await self._assigned()
        if topics.patterns and not (partitions or topics.names):
            existing = await self._cluster.metadata.fetch(
                None, timeout=self._lifecycle.timeout(None)
            )
            if not any(topics.match(topic.name or "") for topic in existing.topics):
                patterns = " or ".join(repr(pattern.pattern) for pattern in topics.patterns)
                raise TopicNotFoundError(f"no topic that this user may see matches {patterns}")
        return await running.seeker.ends(partitions)

    async def _readable_ends(self) -> dict[TopicPartition, int]:
        """Like ``end_offsets``, but stop at an open transaction that blocks this consumer."""
        return await self._offsets_at(LATEST)

    async def offsets_at(self, timestamp: int | datetime) -> dict[TopicPartition, int]:
        """Return each assigned partition's first offset at or after ``timestamp``.

        A partition without such a record gets its end offset. For ``timestamp``, see
        ``seek_to_time``.
        """
        return await self._offsets_at(to_milliseconds(as_int(timestamp)))

    # -- choosing what to read

    def pause(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Return no records of these partitions until ``resume``.

        That includes records already fetched, and the rest of a batch that is being read record by
        record. The consumer stays in its group and keeps the partitions. Partitions that the group
        has revoked are ignored. To pause all partitions, call ``pause(*consumer.assignment)``.

        Raises:
            KeyError: a partition that is not assigned. ValueError: no partitions.
        """
        if not partitions and self._subscription.states:
            raise _no_partitions("pause")
        for state in self._still_assigned(partitions):
            state.paused = True
            self._progress.interrupt(state)

    def resume(self, *partitions: TopicPartition | tuple[str, int]) -> None:
        """Continue with these partitions where they were paused, or stopped by an error.

        Partitions that the group has revoked are ignored.

        Raises:
            KeyError: a partition that is not assigned. ValueError: no partitions.
        """
        if not partitions and any(state.paused for state in self._subscription.states.values()):
            raise _no_partitions("resume")
        for state in self._still_assigned(partitions):
            state.paused, state.stopped = False, None
            if self._running is not None:
                self._running.buffer.resume(state.topic_partition)

    def assign(self, partitions: Iterable[TopicPartition | tuple[str, int]]) -> None:
        """Read exactly these partitions from now on; those already assigned keep their positions.

        The others start at the group's committed offsets, or else according to ``offset_reset``.

        Raises:
            ValueError: the partitions of this consumer are assigned by a group.
        """
        if self._options.group is not None and (self._choice.topics or self._running is None):
            raise ValueError(
                "assign() cannot be used, because the group decides which partitions its members "
                "read; to choose them yourself, create the consumer with partitions=[...] instead "
                "of topics, and start it first"
            )
        chosen = [as_partition(p) for p in partitions]
        if self._running is None:
            self._choice.replace(chosen)
        else:
            self._running.assign(chosen)

    # -- internal: starting on the first call that needs it

    async def _started(self, timeout: float | None = None) -> RunningConsumer[K, V]:
        self._cluster.pool.check_loop()
        if self._running is None and not self._closed:
            await self._start(timeout)
        self._lifecycle.check_open()
        assert self._running is not None
        return self._running

    async def _started_or_leaving(self, timeout: float | None) -> RunningConsumer[K, V]:
        """As ``_started``, but callbacks that run while the consumer is being closed get it too."""
        if self._running is not None and self._running.is_leaving:
            return self._running
        return await self._started(timeout)

    async def _start(self, timeout: float | None) -> None:
        metadata, choice, timeout = self._cluster.metadata, self._choice, as_timeout(timeout)
        wait = self._lifecycle.timeout(timeout)
        ends = asyncio.get_running_loop().time() + wait
        partitions = await choice.find_partitions(wait)
        if choice.topics.patterns and not self._cluster.pool.greeted:
            await metadata.refresh(timeout=wait)  # to know which protocol the brokers offer
        if self._closed:
            return
        left = None if timeout is None else ends - asyncio.get_running_loop().time()
        origin = await self._opening.origin(choice.topics, partitions, left)
        if origin is None:
            raise _StillOpeningError(
                f"timed out after {span(wait)} while looking up the starting offsets"
            )
        # The look-ups have refreshed the metadata, and a topic may have other partitions now.
        partitions = await choice.find_partitions(wait)
        watch = await choice.watch_patterns(self._wake_fetcher)
        if self._closed or self._running is not None:
            if watch is not None:
                watch.end()
            return  # closed in the meantime, or another call was faster
        # No await until ``_running`` is set: a second fetcher would take records that nobody reads.
        self._running = RunningConsumer(
            cluster=self._cluster,
            options=self._options,
            lifecycle=self._lifecycle,
            choice=choice,
            subscription=self._subscription,
            progress=self._progress,
            stats=self._stats,
            hooks=self._hooks,
            heartbeat_runner=self._heartbeat_runner,
            deserializers=self._deserializers,
            transaction_wait=self._transaction_wait,
            keep=self._keep,
            ends=origin.ends,
        )
        metadata.listen(self._on_metadata)
        choice.follow(partitions, watch)
        await self._running.start_at(origin, wait)

    def _wake_fetcher(self) -> None:
        if self._running is not None:
            self._running.fetcher.wake()

    def _on_metadata(self) -> None:
        # The client refers to its consumers only weakly. This listener keeps a running one alive,
        # so that the client closes it even if the program has dropped it.
        self._choice.add_new_partitions()
        self._choice.look_for_missing()

    # -- internal: reading. A ``reader`` is one loop over the consumer, or ``BY_HAND``.

    async def _poller(self, reader: object, timeout: float | None) -> Poller[K, V] | None:
        """Begin a read; returns ``None`` if starting takes longer than ``timeout`` seconds."""
        self._progress.enter(reader)
        try:
            return (await self._started(timeout)).poller
        except _StillOpeningError:
            return None
        except ConnectionFailedError:
            if timeout is not None and self._cluster.metadata.trouble is None:
                return None  # no error so far, it just takes longer
            raise

    async def _read(self, timeout: float | None, reader: object) -> ConsumerBatch[K, V] | None:
        if (part := self._progress.next_part(reader, self._read_size)) is not None:
            return part
        ends = _deadline(timeout)
        poller = await self._poller(reader, timeout)
        return None if poller is None else await poller.next_batch(reader, ends)

    async def _read_on(self, reader: object) -> ConsumerBatch[K, V]:
        batch = await self._read(None, reader)
        if batch is None:
            raise StopAsyncIteration  # ``stop`` was called
        return batch

    async def _next_record(self, reader: object) -> ConsumerRecord[K, V]:
        record = self._next_of_batch(reader)
        if record is not None:
            return record
        self._progress.enter(reader)
        return await (await self._started()).poller.open_batch(reader)

    def _next_of_batch(self, reader: object = BY_HAND) -> ConsumerRecord[K, V] | None:
        """The next record if that needs no wait, because its batch is already being read."""
        return self._progress.next_record(reader)

    def _next_of_run(self, reader: object, size: int) -> ConsumerBatch[K, V] | None:
        """The next small batch, if an earlier read has prepared it; for the synchronous client."""
        return self._progress.next_part(reader, size)

    # -- internal: the partitions that the program names

    @property
    def _is_new(self) -> bool:
        """Whether this consumer's partitions are still unknown."""
        if self._subscription.states:
            return False
        if self._running is None:
            return True
        group = self._running.group
        return isinstance(group, GroupSession) and not group.stable.is_set()

    async def _assigned(self, timeout: float | None = None) -> list[TopicPartition]:
        """Return the assigned partitions; a new group member waits for its first assignment."""
        if not self._is_new:
            return self.assignment
        return await self.wait_for_assignment(self._lifecycle.timeout(timeout))

    async def _offsets_at(
        self, time: int, partitions: Sequence[TopicPartition | tuple[str, int]] = ()
    ) -> dict[TopicPartition, int]:
        """Look up the offsets of these partitions (default: all). Raises KeyError."""
        running = await self._started()
        chosen = [as_partition(p) for p in partitions] or await self._assigned()
        for tp in chosen:
            self._state(tp)  # refuses a partition that is not assigned
        return await running.seeker.offsets_at(time, chosen)

    async def _seek_to_time(
        self, time: int, partitions: Sequence[TopicPartition | tuple[str, int]]
    ) -> None:
        for tp, offset in (await self._offsets_at(time, partitions)).items():
            self.seek(tp, offset)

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

    # -- internal: for the client, its producers, and interceptors

    @property
    def _closed(self) -> bool:
        return self._lifecycle.is_closed

    @property
    def _has_hooks(self) -> bool:
        return self._hooks != RebalanceCallbacks()

    def _on_closing(self) -> None:
        """Decide on the commits that are held back; call this in the task that asks to close."""
        if self._running is not None and not self._closed:
            self._running.on_closing()

    def _on_dropped(self) -> None:
        """Start to close a synchronous consumer that the program can no longer reach.

        One with ``on_revoked`` or ``on_lost`` stays open until its client is closed: those may have
        records to store, and can run only inside a call of the program.
        """
        if self._closed or self._hooks.revoked or self._hooks.lost:
            return
        if self._choice.is_left_to_group:
            _log.info(
                "group %r: closing a consumer that the program no longer refers to",
                self._options.group,
            )
        self._closing = asyncio.create_task(self.close(SHORT_WAIT), name="close a consumer")

    async def _commit_at_exit(self) -> None:
        """Wait for the automatic commits, but stay open for other ``atexit`` functions."""
        if self._closing is not None:
            await asyncio.wait([self._closing])
        elif self._running is not None and not self._closed:
            await self._running.flush_commits()

    async def _take_part(self, cluster: Cluster) -> InTransaction:
        """Start a transaction that includes everything read since the last commit.

        Raises:
            ValueError: the consumer belongs to another client, has no group, or is in a
                transaction.
        """
        if cluster is not self._cluster:
            raise ValueError(
                "the consumer and the transaction's producer belong to different clients: create "
                "both with the same client"
            )
        running = await self._started()
        if running.group is None or not self.has_group:
            raise ValueError(
                "a transaction commits the consumer's offsets for its group: give the consumer a "
                'group, and commit="batch" or "manual"'
            )
        if self._progress.in_transaction:
            raise ValueError("the consumer is part of another transaction, which has to end first")
        return InTransaction(self._progress, running.group, self._options, running.seeker.rewind)


async def _deliver(results: Results, timeout: float) -> float:
    """Wait for the sends that a commit depends on; returns how much of ``timeout`` is left."""
    ends = asyncio.get_running_loop().time() + timeout
    try:
        async with time_limit(timeout):
            await results.settle()
    except TimeoutError:
        raise RequestTimeoutError(
            f"nothing was committed, because earlier sends were not acknowledged in {span(timeout)}"
        ) from None
    return max(0.0, ends - asyncio.get_running_loop().time())


@contextmanager
def _for_good() -> Iterator[None]:
    """A program must not repeat a refused commit: by then, a partition may have a new owner."""
    try:
        yield
    except CommitFailedError as error:
        error.retriable = False
        raise


def _complete(future: asyncio.Future[None]) -> None:
    if not future.done():
        future.set_result(None)


def _deadline(timeout: float | None) -> float | None:
    return None if timeout is None else asyncio.get_running_loop().time() + as_timeout(timeout)


def _no_partitions(method: str) -> ValueError:
    """No partitions cannot mean all of them, because programs pass lists that may be empty."""
    return ValueError(
        f"{method}() needs partitions: for all of them, call {method}(*consumer.assignment); if "
        "your list may be empty, call it only when it is not"
    )
