"""Returns fetched batches to the reader one at a time, and raises the fetcher's errors.

While a partition is paused, what was fetched for it waits here. If that takes too much memory, it
is dropped and fetched again later.
"""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

from pegel.consumer.batch_sizing import BatchSizer
from pegel.consumer.completed_fetch import CompletedFetch
from pegel.consumer.fetcher import Fetcher
from pegel.consumer.subscription import PartitionState
from pegel.errors import CorruptResponseError
from pegel.metrics.clients import ConsumerStats
from pegel.protocol.record_batch import CorruptBatchError
from pegel.runtime.clock import Clock
from pegel.types import ConsumerBatch, TopicPartition


class _Rest(NamedTuple):
    """The part of a batch that the reader did not get to; ``end`` is the offset after it."""

    state: PartitionState
    fetch_generation: int
    batch: ConsumerBatch
    end: int


class FetchBuffer:
    """Takes batches out of ``fetcher.ready``, decoding one at a time.

    Args:
        max_records: of one batch.
        most_paused_bytes: how much to keep for paused partitions; the others need the rest of the
            prefetched bytes.
    """

    def __init__(
        self,
        fetcher: Fetcher,
        stats: ConsumerStats,
        clock: Clock,
        *,
        max_records: int,
        most_paused_bytes: int,
    ) -> None:
        self._fetcher, self._stats, self._clock = fetcher, stats, clock
        self._max_records = max_records
        self._sizer = BatchSizer()
        self._current: CompletedFetch | None = None
        self._rests: dict[TopicPartition, _Rest] = {}
        self._paused: dict[TopicPartition, deque[CompletedFetch]] = {}
        self._paused_bytes = 0
        self._most_paused_bytes = most_paused_bytes

    def next_batch(self) -> ConsumerBatch | None:
        """The next batch already fetched; ``None`` if there is none.

        Raises:
            CorruptResponseError: the batch is malformed; its partition is stopped.
            Exception: nothing has been fetched, because of an error of the fetcher or the group.
        """
        self._sizer.on_back(self._clock.monotonic())
        batch = self._next_batch()
        if batch is not None:
            self._sizer.on_taken(len(batch), self._clock.monotonic())
        return batch

    def _next_batch(self) -> ConsumerBatch | None:
        fetcher = self._fetcher
        rest = self._next_rest() if self._rests else None
        if rest is not None:
            return rest
        while True:
            current = self._current
            if current is None:
                if not fetcher.ready:
                    break
                current = self._current = fetcher.ready.popleft()
            state = current.state
            if not current.stale:
                if state.paused:
                    self._current = None
                    self._keep(current)
                    continue
                try:
                    batch = self._read(current)
                except CorruptBatchError as error:
                    self._current = None
                    fetcher.stop(
                        state,
                        CorruptResponseError(
                            f"{state.topic_partition} at offset {state.position}: {error.message}"
                        ),
                    )
                    fetcher.release(current)
                    self.raise_trouble()
                    continue
                if batch is not None:
                    return batch
            self._current = None
            fetcher.release(current)
        fetcher.wake()
        self.raise_trouble()
        return None

    def _read(self, fetched: CompletedFetch) -> ConsumerBatch | None:
        columns = fetched.next_columns(self._max_records, self._sizer.wanted)
        if columns is None:
            return None
        self._stats.on_records(len(columns), columns.timestamps[-1], self._clock.wall_ms())
        return ConsumerBatch(*fetched.state.topic_partition, columns)

    def put_back(self, state: PartitionState, batch: ConsumerBatch) -> None:
        """Return ``batch``, the end of the last one returned, before anything else."""
        rest = _Rest(state, state.fetch_generation, batch, state.position)
        self._rests[state.topic_partition] = rest
        state.position = batch.offsets[0]

    def _next_rest(self) -> ConsumerBatch | None:
        for tp, (state, generation, batch, end) in list(self._rests.items()):
            if state.fetch_generation != generation:
                del self._rests[tp]
            elif not state.paused:
                del self._rests[tp]
                state.position = end
                return batch
        return None

    # -- paused partitions

    def _keep(self, fetched: CompletedFetch) -> None:
        """Set aside the data of a paused partition, or drop it if that takes too much memory."""
        if self._paused_bytes + fetched.size > self._most_paused_bytes:
            fetched.state.fetch_again()
            self._fetcher.release(fetched)
            self.drop_stale()
            return
        self._paused.setdefault(fetched.state.topic_partition, deque()).append(fetched)
        self._paused_bytes += fetched.size

    def resume(self, tp: TopicPartition) -> None:
        """The partition is no longer paused: what was kept comes before anything fetched since."""
        kept = self._paused.pop(tp, None)
        if kept is not None:
            self._paused_bytes -= sum(fetched.size for fetched in kept)
            self._fetcher.ready.extendleft(reversed(kept))
        self._fetcher.wake()
        # A reader may already be waiting, and no new data may ever arrive.
        self._fetcher.wake_readers()

    def raise_trouble(self) -> None:
        """Raise any error that the reader must know about."""
        error = self._fetcher.trouble()
        if error is not None:
            # The same error may be raised many times; its traceback would grow each time.
            raise error.with_traceback(None)

    def drop_stale(self) -> None:
        """After a seek: drop what was fetched for the old position."""
        if self._current is not None and self._current.stale:
            self._fetcher.release(self._current)
            self._current = None
        for tp in [tp for tp, kept in self._paused.items() if kept[0].stale]:
            for fetched in self._paused.pop(tp):
                self._paused_bytes -= fetched.size
                self._fetcher.release(fetched)
        self._fetcher.drop_stale()
        self._fetcher.wake()
