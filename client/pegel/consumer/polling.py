"""One read of the program: notes what it has processed, then waits for its next records.

Every way of reading ends up in ``Poller._poll``. A ``reader`` identifies one ``for`` loop over the
consumer, or is ``BY_HAND`` for calls such as ``next_batch``. ``ends`` is a deadline on the event
loop's clock.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Generic, cast

from pegel.cluster.owners import current_owner
from pegel.config import ConsumerOptions
from pegel.consumer.commits.group_offsets import GroupOffsets
from pegel.consumer.commits.output_gate import ConsumerResults
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.group.session import GroupSession
from pegel.consumer.group.standalone import StandaloneGroup
from pegel.consumer.lifecycle import Lifecycle
from pegel.consumer.reading.deserialized import DeserializedBatch, Deserializers
from pegel.consumer.reading.fetch_buffer import FetchBuffer
from pegel.consumer.reading.loop_turns import RUN_SECONDS, LoopTurns, Runs
from pegel.consumer.reading.progress import BY_HAND, Progress
from pegel.consumer.subscription import Subscription
from pegel.errors import PegelError
from pegel.runtime.clock import Clock
from pegel.types import CommittedOffset, ConsumerBatch, ConsumerRecord, K, TopicPartition, V

# The default of ``auto.commit.interval.ms`` in Kafka's own consumer, in seconds.
_COMMIT_INTERVAL = 5.0
# Reads of at most this many records are prepared in runs: one poll takes the records for several
# reads, and ``Progress`` returns them without the event loop.
_SMALL_READ = 10
# Seconds for which a read may wait for a backlog to be fetched, to return ``max_records``.
_FILL_TIMEOUT = 0.5
# How a read takes its records out of the buffer.
_Take = Callable[[FetchBuffer], ConsumerBatch | None]


class Poller(Generic[K, V]):
    """Returns fetched records to the program, whenever the group allows that."""

    def __init__(
        self,
        *,
        clock: Clock,
        options: ConsumerOptions,
        lifecycle: Lifecycle,
        subscription: Subscription,
        progress: Progress,
        fetcher: Fetcher,
        buffer: FetchBuffer,
        group: GroupSession | StandaloneGroup | None,
        results: ConsumerResults,
        deserializers: Deserializers[K, V] | None,
    ) -> None:
        self._lifecycle, self._subscription, self._progress = lifecycle, subscription, progress
        self._fetcher, self._buffer, self._group = fetcher, buffer, group
        self._results, self._deserializers = results, deserializers
        self._batch_size = options.max_records if options.fill_batches else None
        self._turns, self._runs = LoopTurns(clock), Runs(clock)
        self._run_timer: asyncio.TimerHandle | None = None
        self._commit_timer: asyncio.TimerHandle | None = None  # while records are read singly

    async def next_batch(self, reader: object, ends: float | None) -> ConsumerBatch[K, V] | None:
        """Return a batch of one partition; ``None`` at the deadline, or after ``stop``."""
        size = self._batch_size
        if size is not None and size <= _SMALL_READ:
            return await self._first_of_run(reader, ends, size)
        return await self._poll(reader, ends, partial(FetchBuffer.next_batch, records=size), size)

    async def _first_of_run(
        self, reader: object, ends: float | None, size: int
    ) -> ConsumerBatch[K, V] | None:
        """Take a run, and return its first ``size`` records."""
        run = await self._next_run(reader, ends, size, fills=True)
        if run is None or len(run) <= size:
            return run
        first = self._progress.open_parts(run, size)
        if self._lifecycle.is_stopped:  # by another thread or a signal, just now
            self._progress.interrupt()
        return first

    async def _next_run(
        self, reader: object, ends: float | None, size: int, *, fills: bool
    ) -> ConsumerBatch[K, V] | None:
        self._runs.on_back()
        take = partial(FetchBuffer.next_run, size=size, runs=self._runs)
        run = await self._poll(reader, ends, take, size if fills else None)
        if run is not None:
            self._progress.expire_at(self._runs.on_taken(), self._runs.now)
            if len(run) > size and self._group is not None:
                # If one record takes long, the timer commits the records before it.
                if self._run_timer is not None:
                    self._run_timer.cancel()
                self._run_timer = asyncio.get_running_loop().call_later(
                    RUN_SECONDS, self._end_run, self._group.offsets
                )
        return run

    def _end_run(self, offsets: GroupOffsets) -> None:
        self._progress.interrupt()
        offsets.note_processed()

    async def next_batches(
        self, ends: float | None, max_records: int | None
    ) -> list[ConsumerBatch[K, V]]:
        """Return one batch for each partition that has records."""
        batches: dict[TopicPartition, ConsumerBatch[K, V]] = {}
        records = max_records or self._batch_size
        if records == 1:
            only = await self._first_of_run(BY_HAND, ends, 1)
            return [] if only is None else [only]

        def take(buffer: FetchBuffer) -> ConsumerBatch | None:
            return buffer.next_share(records, batches)

        batch = await self._poll(BY_HAND, ends, take, records, across=True)
        while batch is not None:
            batches[TopicPartition(batch.topic, batch.partition)] = batch
            batch = self._hand_out(BY_HAND, take)
        return list(batches.values())

    async def open_batch(self, reader: object) -> ConsumerRecord[K, V]:
        """Return the first record of the next batch; ``Progress`` returns the others.

        Raises:
            StopAsyncIteration: ``stop`` was called.
        """
        size = self._batch_size
        if size is not None and size <= _SMALL_READ:
            batch = await self._next_run(reader, None, size, fills=False)
        else:
            take = partial(FetchBuffer.next_batch, records=None, singly=reader is not BY_HAND)
            batch = await self._poll(reader, None, take)
        if batch is None:
            raise StopAsyncIteration
        if self._commit_timer is None:
            self._commit_later({})
        record = self._progress.open(batch)
        if self._lifecycle.is_stopped:  # by another thread or a signal, just now
            self._progress.interrupt()
        return record

    def close(self) -> None:
        self._progress.interrupt()
        for timer in self._commit_timer, self._run_timer:
            if timer is not None:
                timer.cancel()

    async def _poll(
        self,
        reader: object,
        ends: float | None,
        take: _Take,
        records: int | None = None,
        *,
        across: bool = False,
    ) -> ConsumerBatch[K, V] | None:
        """Count the previous read's records as processed, and wait for the next batch.

        Args:
            records: while a backlog is being fetched, wait briefly until this many have arrived.
            across: count those records over all partitions, instead of in one.
        """
        if (pause := self._turns.pause()) is not None:
            await asyncio.sleep(pause)  # so that heartbeats and fetches run during a backlog
        group, buffer = self._group, self._buffer
        self._results.on_read(current_owner())
        self._progress.come_back(reader)
        if group is not None:
            group.offsets.note_processed()
            group.came_back()
        batch = None
        try:
            self._raise_failed_send()
            if not self._lifecycle.is_stopped:
                if group is not None:
                    group.offsets.gate.on_reading()
                self._results.forget_told()
            while True:
                if records is not None and buffer.is_filling(records, across=across):
                    await self._wait_while(partial(buffer.is_filling, records, across=across), ends)
                batch = self._batch_if_allowed(reader, take)
                if batch is not None or self._lifecycle.is_stopped:
                    break
                if isinstance(group, GroupSession) and group.reader_work.due is not None:
                    await group.reader_work.run()  # a rebalance callback
                    continue
                try:
                    await self._fetcher.wait(ends)
                except TimeoutError:
                    break
        except PegelError:
            if group is not None:  # the program has yet to deal with this error
                group.offsets.gate.is_reading = False
            await asyncio.sleep(0)  # a caller that retries at once lets other tasks run
            raise
        finally:
            if group is not None:
                group.offsets.gate.is_reading = False
                group.went_away(busy=batch is not None)
        return batch

    def _raise_failed_send(self) -> None:
        if (error := self._results.take()) is not None:
            raise error

    async def _wait_while(self, is_filling: Callable[[], bool], ends: float | None) -> None:
        self._fetcher.wake()
        soon = asyncio.get_running_loop().time() + _FILL_TIMEOUT
        with suppress(TimeoutError):
            while is_filling() and not self._lifecycle.is_stopped:
                await self._fetcher.wait(soon if ends is None else min(soon, ends))

    def _batch_if_allowed(self, reader: object, take: _Take) -> ConsumerBatch[K, V] | None:
        """Return a batch if the reader may have one now. Errors come before any backlog."""
        group, buffer = self._group, self._buffer
        # The unread rest of an interrupted batch comes first, even if another task had that batch.
        for rest in self._progress.take_rests():
            buffer.put_back(*rest)
        if group is not None and group.failure is not None:  # others may own the partitions now
            raise group.failure.with_traceback(None)
        self._lifecycle.check_open()
        self._raise_failed_send()
        if self._lifecycle.is_stopped:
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
        batch, deserializers = take(self._buffer), self._deserializers
        if batch is None:
            return None
        if deserializers and not deserializers.can_read(batch.columns, self._fetcher.wake_readers):
            state = self._subscription.states[TopicPartition(batch.topic, batch.partition)]
            self._buffer.put_back(state, batch)
            return None
        self._progress.hand(batch, reader)
        self._turns.on_batch()
        if deserializers:
            return DeserializedBatch(batch, deserializers)
        return cast("ConsumerBatch[K, V]", batch)

    def _commit_later(self, before: Mapping[TopicPartition, CommittedOffset]) -> None:
        if self._group is not None:
            self._commit_timer = asyncio.get_running_loop().call_later(
                _COMMIT_INTERVAL, self._commit_records, self._group.offsets, before
            )

    def _commit_records(
        self, offsets: GroupOffsets, before: Mapping[TopicPartition, CommittedOffset]
    ) -> None:
        """Commit what a loop over records has processed so far; one batch may take minutes."""
        self._commit_timer = None
        if not self._progress.busy or self._lifecycle.is_closed:
            return
        finished = self._progress.finished()
        if finished != before:
            offsets.note_processed()
        self._commit_later(finished)
