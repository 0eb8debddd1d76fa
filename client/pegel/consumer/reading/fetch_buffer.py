"""Returns fetched batches to the reader one at a time, and raises the fetcher's errors.

Partitions take turns, batch by batch. Fetched data is released only when the reader comes back to
its partition, so ``PartitionState.has_unread`` includes the batch that is being processed.

While a partition is paused, what was fetched for it waits here. If that takes too much memory, it
is dropped and fetched again later.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection
from typing import NamedTuple

from pegel.config import ConsumerOptions
from pegel.consumer.fetching.completed_fetch import JOINED_BYTES, CompletedFetch
from pegel.consumer.fetching.fetcher import Fetcher
from pegel.consumer.reading.batch_sizing import SHORTEST_RUN, BatchSizer, Shares
from pegel.consumer.reading.loop_turns import Runs
from pegel.consumer.subscription import PartitionState
from pegel.errors import CorruptResponseError
from pegel.metrics.clients import ConsumerStats
from pegel.protocol.record_batch import CorruptBatchError, RecordColumns
from pegel.runtime.clock import Clock
from pegel.types import ConsumerBatch, TopicPartition

# A read across partitions may have so many records, however slow the reader is.
_SHORTEST_ROUND = 100
# Batches grow only while they are expected to take at most this share of ``max_poll_interval``.
_POLL_INTERVAL_SHARE = 0.25
# Returns the most records to take from a partition, and up to how many to join small batches.
_Size = Callable[[TopicPartition], tuple[int, int]]


class _Rest(NamedTuple):
    """The part of a batch that the reader did not get to; ``end`` is the offset after it."""

    state: PartitionState
    fetch_generation: int
    batch: ConsumerBatch
    end: int


class FetchBuffer:
    """Takes batches out of ``fetcher.ready``, decoding one at a time.

    Args:
        moved: called with a partition and its earlier position, after the position has passed
            batches without records for the reader, such as those of an aborted transaction.
    """

    def __init__(
        self,
        fetcher: Fetcher,
        stats: ConsumerStats,
        clock: Clock,
        *,
        options: ConsumerOptions,
        moved: Callable[[PartitionState, int], None],
    ) -> None:
        self._fetcher, self._stats, self._clock = fetcher, stats, clock
        self._options, self._moved = options, moved
        self._sizer = BatchSizer(options.max_poll_interval * _POLL_INTERVAL_SHARE)
        self._shares = Shares(0, {})  # of the current read across partitions
        self._has_raised = False
        self._rests: dict[TopicPartition, list[_Rest]] = {}  # the last one is read first
        self._paused: dict[TopicPartition, deque[CompletedFetch]] = {}
        self._paused_bytes = 0
        self._most_paused_bytes = options.prefetch_bytes // 2  # the others need the rest
        self._open_bytes = 0  # of decompressed batches that have been returned in part
        self._most_open_bytes = options.prefetch_bytes

    def is_filling(self, records: int, *, across: bool) -> bool:
        """Whether a read would get some but fewer than ``records``, while more are on their way.

        Args:
            across: the read takes from all partitions, not only from the one that has the turn.
        """
        waiting = 0
        for state in self._fetcher.ready:
            waiting += state.readable
            if waiting >= records:
                return False
            if waiting and not across:
                return self._fetcher.expects_more(state)
        return waiting > 0 and self._fetcher.expects_more()

    def next_batch(self, records: int | None, *, singly: bool = False) -> ConsumerBatch | None:
        """The next batch already fetched; ``None`` if there is none.

        Args:
            records: the size that the program has asked for; ``None``: ``BatchSizer`` decides.
            singly: the reader takes single records, and so does not notice where batches end. It
                gets about a second's work at most, because everything else waits meanwhile.
        """
        self._sizer.on_back(self._clock.monotonic())
        most = self._options.max_records
        wanted = records or min(most, self._sizer.wanted)
        if singly:
            most = wanted = min(most, max(self._sizer.per_second, SHORTEST_RUN))
        batch = self._take(lambda _: (most, wanted), (), is_exact=records is not None)
        if batch is not None:
            self._sizer.on_taken(len(batch), self._clock.monotonic())
        return batch

    def next_run(self, size: int, runs: Runs) -> ConsumerBatch | None:
        """Like ``next_batch``, but return the records for one or more reads of this size."""

        def length(tp: TopicPartition) -> tuple[int, int]:
            rests = self._rests.get(tp)
            waiting = len(rests[-1].batch) if rests else self._fetcher.ready.first().state.readable
            records = runs.length(size, waiting)
            return records, records

        return self._take(length, (), is_exact=True)

    def next_share(
        self, records: int | None, served: Collection[TopicPartition]
    ) -> ConsumerBatch | None:
        """The next partition's share in a read across partitions.

        Args:
            records: the most in the whole read; ``None``: ``BatchSizer`` decides.
            served: the partitions that have had their share.
        """
        if not served:
            self._sizer.on_back(self._clock.monotonic())
            usual = min(self._options.max_records, max(self._sizer.wanted, _SHORTEST_ROUND))
            waiting = {s.topic_partition: n for s in self._fetcher.ready if (n := s.readable)}
            self._shares = Shares(records or usual, waiting)
        shares = self._shares
        if shares.taken == shares.records:
            return None

        def size(tp: TopicPartition) -> tuple[int, int]:
            share = shares.claim(tp)
            return share, share

        batch = self._take(size, served, is_exact=records is not None)
        if batch is not None:
            shares.taken += len(batch)
            self._sizer.on_taken(shares.taken, self._clock.monotonic())
        return batch

    def _take(
        self, size: _Size, served: Collection[TopicPartition], *, is_exact: bool
    ) -> ConsumerBatch | None:
        """Return the next partition's records; ``is_exact``: the program has chosen the size."""
        room = max(JOINED_BYTES, self._options.prefetch_bytes) if is_exact else JOINED_BYTES
        rest = self._next_rest(size, served) if self._rests else None
        if rest is not None:
            return rest
        ready = self._fetcher.ready
        while ready:
            fetched = ready.first()
            state = fetched.state
            if state.topic_partition in served:
                break
            if fetched.stale:
                self._discard(fetched)
            elif state.paused:
                ready.remove(fetched)
                self._keep(fetched)
            elif (columns := self._read(fetched, size, room)) is not None:
                # With too much decompressed data waiting, the partition finishes its batch first.
                if self._open_bytes <= self._most_open_bytes or not ready.first().open_bytes:
                    ready.end_turn(state)
                self._stats.on_records(len(columns), columns.timestamps[-1], self._clock.wall_ms())
                return ConsumerBatch(*state.topic_partition, columns)
        self._fetcher.wake()
        return None

    def _read(self, fetched: CompletedFetch, size: _Size, room: int) -> RecordColumns | None:
        """Decode the next records; data that has none left is discarded."""
        state = fetched.state
        most, wanted = size(state.topic_partition)
        before, was_open = state.position, fetched.open_bytes
        try:
            columns = fetched.next_columns(most, wanted, room)
        except CorruptBatchError as error:
            columns = None
            where = f"{state.topic_partition} at offset {state.position}"
            state.fetch_again()  # returning later data would skip the malformed batch
            self._fetcher.stop(state, CorruptResponseError(f"{where}: {error.message}"))
        self._open_bytes += fetched.open_bytes - was_open
        if columns is None:
            self._discard(fetched)
            if state.position != before:
                self._moved(state, before)
        elif len(columns) < wanted:
            self._join(fetched, columns, wanted, room)
        return columns

    def _join(
        self, fetched: CompletedFetch, columns: RecordColumns, wanted: int, room: int
    ) -> None:
        """Add the records of later responses: those that trickle in come one to a response."""
        while len(columns) < wanted:
            room -= max(fetched.size, fetched.decoded_bytes)
            following = self._fetcher.ready.after(fetched)
            if room <= 0 or following is None or not following.continues(fetched):
                return
            self._discard(fetched)
            fetched = following
            fetched.add_to(columns, wanted, room)
            self._open_bytes += fetched.open_bytes

    def _discard(self, fetched: CompletedFetch) -> None:
        self._fetcher.ready.remove(fetched)
        self._release(fetched)

    def _release(self, fetched: CompletedFetch) -> None:
        self._open_bytes -= fetched.open_bytes
        self._fetcher.release(fetched)

    def put_back(self, state: PartitionState, batch: ConsumerBatch) -> None:
        """Return ``batch``, the end of the last one returned, before anything else."""
        rest = _Rest(state, state.fetch_generation, batch, state.position)
        self._rests.setdefault(state.topic_partition, []).append(rest)
        state.position = batch.offsets[0]

    def _next_rest(self, size: _Size, served: Collection[TopicPartition]) -> ConsumerBatch | None:
        for tp, rests in list(self._rests.items()):
            state, generation, batch, end = rests[-1]
            if state.fetch_generation != generation:
                del self._rests[tp]
            elif not state.paused and tp not in served:
                most, _ = size(tp)
                rests.pop()
                if not rests:
                    del self._rests[tp]
                state.position = end
                if len(batch) <= most:
                    return batch
                self.put_back(state, batch.part(most, len(batch)))
                return batch.part(0, most)
        return None

    # -- paused partitions

    def _keep(self, fetched: CompletedFetch) -> None:
        """Set aside the data of a paused partition, or drop it if that takes too much memory."""
        if self._paused_bytes + fetched.size > self._most_paused_bytes:
            fetched.state.fetch_again()
            self._release(fetched)
            self.drop_stale()
            return
        self._paused.setdefault(fetched.state.topic_partition, deque()).append(fetched)
        self._paused_bytes += fetched.size

    def resume(self, tp: TopicPartition) -> None:
        """The partition is no longer paused: what was kept comes before anything fetched since."""
        kept = self._paused.pop(tp, None)
        if kept is not None:
            self._paused_bytes -= sum(fetched.size for fetched in kept)
            self._fetcher.ready.put_back(kept)
        self._fetcher.wake()
        # A reader may already be waiting, and no new data may ever arrive.
        self._fetcher.wake_readers()

    def raise_trouble(self, *, before_reading: bool = False) -> None:
        """Raise any error that the reader must know about.

        Args:
            before_reading: a stopped partition's error takes turns with the batches of the other
                partitions, so that a reader that catches the error still gets those.
        """
        error = self._fetcher.trouble(of_partitions=not (before_reading and self._has_raised))
        self._has_raised = error is not None
        if error is not None:
            # The same error may be raised many times; its traceback would grow each time.
            raise error.with_traceback(None)

    def drop_stale(self) -> None:
        """After a seek: drop what was fetched for the old position."""
        for fetched in self._fetcher.ready.stale():
            self._discard(fetched)
        for tp in [tp for tp, kept in self._paused.items() if kept[0].stale]:
            for fetched in self._paused.pop(tp):
                self._paused_bytes -= fetched.size
                self._release(fetched)
        self._fetcher.wake()
