"""Batches that were read from the log, for all members that work on a partition.

They take records from the same place in the log, so one read serves many of them.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import OrderedDict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pegel.protocol.record_batch.batch import BatchHeader, iter_batches
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.retain import BatchSlicer

# Smaller batches are sent whole, even if a member gets only some of the records. So are those that
# are larger than this without compression: they would stay in memory.
_DIVIDED_FROM = 1_024
_DIVIDED_MAX = 16 << 20
# The memory for all caches of a broker, and what a batch takes beside its data.
CACHED_BYTES_MAX, _BATCH_BYTES = 32 << 20, 600
# How much is read from a log at a time: usually, and once half of that memory is in use.
_READ_BYTES, _LEAST_READ_BYTES = 256 << 10, 16 << 10


class CachedBatch(NamedTuple):
    """A record batch from the log. ``data`` is the whole batch."""

    first: int
    last: int
    data: memoryview
    header: BatchHeader


class AbortedBatches:
    """Says which batches belong to aborted transactions; ask in the order of the log.

    ``transactions`` are producer ids with the first offset of their aborted transaction.
    """

    def __init__(self, transactions: Iterable[tuple[int, int]]) -> None:
        self._ahead = sorted(transactions, key=lambda each: each[1], reverse=True)
        self._open: set[int] = set()

    def has(self, header: BatchHeader) -> bool:
        while self._ahead and self._ahead[-1][1] <= header.last_offset:
            self._open.add(self._ahead.pop()[0])
        if header.is_control:
            self._open.discard(header.producer_id)
            return False
        return header.is_transactional and header.producer_id in self._open


class BatchCache:
    """What the log has from ``start`` up to ``end`` (exclusive); offsets in no batch are empty."""

    __slots__ = ("_divided", "_lasts", "_parts", "_size", "batches", "end", "start")

    def __init__(self, start: int, end: int, batches: Sequence[CachedBatch] = ()) -> None:
        self.start = start
        self.end = end
        self.batches = batches
        self._lasts = [batch.last for batch in batches]
        self._size = sum([batch.header.size + _BATCH_BYTES for batch in batches])
        # The batch that members share at present, by its first offset; without compression it may
        # be large. None: it cannot be divided.
        self._divided = -1
        self._parts: BatchSlicer | None = None

    @property
    def size(self) -> int:
        """About how many bytes this takes in memory."""
        return self._size + (0 if self._parts is None else self._parts.size)

    def clear(self) -> None:
        self.end, self.batches, self._lasts = self.start, (), []
        self._size, self._parts = 0, None

    def covers(self, offset: int) -> bool:
        return self.start <= offset < self.end

    def take(
        self, offset: int, max_records: int, max_bytes: int
    ) -> tuple[Sequence[CachedBatch], int]:
        """Batches from ``offset`` on, at least one if there is any, and the offset after them."""
        begin = at = bisect_left(self._lasts, offset)
        records = size = 0
        while at < len(self.batches):
            batch = self.batches[at]
            size += len(batch.data)
            if at > begin and (records >= max_records or size > max_bytes):
                return self.batches[begin:at], self.batches[at - 1].last + 1
            records += batch.last - max(batch.first, offset) + 1
            at += 1
        return self.batches[begin:], self.end

    def part(self, batch: CachedBatch, first: int, last: int) -> memoryview:
        """What a member needs of the batch that got the records from ``first`` to ``last``."""
        first, last = max(first, batch.first), min(last, batch.last)
        if len(batch.data) < _DIVIDED_FROM or 2 * (last - first + 1) > batch.last - batch.first:
            return batch.data
        try:
            if batch.first != self._divided:
                self._divided, self._parts = batch.first, None
                self._parts = BatchSlicer(batch.data, batch.header, _DIVIDED_MAX)
            return batch.data if self._parts is None else memoryview(self._parts.part(first, last))
        except CorruptBatchError:  # the member will say so
            self._parts = None
            return batch.data


class CacheMemory:
    """Limits all ``BatchCache`` objects of a broker, by clearing the least recently used ones."""

    def __init__(self) -> None:
        self._sizes: OrderedDict[BatchCache, int] = OrderedDict()
        self._bytes = 0

    def read_bytes(self) -> int:
        """How much to read next. With small reads, many partitions do not evict each other."""
        return _READ_BYTES if self._bytes < CACHED_BYTES_MAX // 2 else _LEAST_READ_BYTES

    def keep(self, cache: BatchCache) -> None:
        """Count a cache that was just used. That cache stays, however large it is."""
        self.forget(cache)
        size = cache.size
        while self._sizes and self._bytes + size > CACHED_BYTES_MAX:
            oldest = next(iter(self._sizes))
            self.forget(oldest)
            oldest.clear()
        self._sizes[cache] = size
        self._bytes += size

    def forget(self, cache: BatchCache) -> None:
        self._bytes -= self._sizes.pop(cache, 0)


def cache_of(
    offset: int, end: int, pieces: Iterable[memoryview], aborted: Iterable[tuple[int, int]]
) -> BatchCache:
    """From what was read at ``offset``: without markers and aborted transactions."""
    batches = []
    is_aborted = AbortedBatches(aborted).has
    for piece in pieces:
        for position, header in iter_batches(piece):
            if not is_aborted(header) and not header.is_control:
                data = piece[position : position + header.size]
                batches.append(CachedBatch(header.base_offset, header.last_offset, data, header))
    return BatchCache(offset, end, batches)
