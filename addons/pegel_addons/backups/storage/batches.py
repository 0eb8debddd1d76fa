"""Record batches on their way into a backup, and back into a log. Pure, and mostly headers only."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from types import MappingProxyType
from typing import NamedTuple

from pegel.batches import Batch
from pegel.consumer.fetching.aborted import AbortedTransactions
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    NO_PRODUCER_ID,
    NO_SEQUENCE,
    NO_TIMESTAMP,
    BatchHeader,
    iter_batches,
    write_header,
)
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError, compress
from pegel.protocol.record_batch.decode import records_section
from pegel.protocol.record_batch.examine import check_records
from pegel.protocol.record_batch.retain import empty_batch

_TRANSACTIONAL = 0x10
_DELTA_MAX = 2**31 - 1


class Seen(NamedTuple):
    """Batches that readers see; ``next_offset`` is where to continue.

    ``gaps_end``: the log no longer has a record for each offset before this one; 0 without a gap.
    """

    buffers: list[memoryview]
    next_offset: int
    gaps_end: int = 0


def seen_by_readers(
    records: Buffer, aborted: Sequence[AbortedTransaction] | None, position: int, end: int
) -> Seen:
    """What a fetch from ``position`` returned, up to ``end`` and without aborted transactions.

    The markers of transactions are kept: they tell when each was committed.
    """
    view, transactions = memoryview(records), AbortedTransactions(aborted)
    found: list[memoryview] = []
    first = last = 0  # of the bytes that are kept, up to the next batch that is not
    gaps_end = 0
    for at, header in iter_batches(records):
        if position < min(header.base_offset, end):
            gaps_end = header.base_offset
        if header.base_offset >= end:
            position = end
            break
        if header.next_offset <= position:
            continue
        position = header.next_offset
        if header.record_count <= header.last_offset_delta:
            gaps_end = position
        if header.is_control:
            transactions.on_control(records, at, header)
        elif transactions.cover(header):
            continue
        if at != last:
            found.append(view[first:last])
            first = at
        last = at + header.size
    found.append(view[first:last])
    if sum(map(len, found)) < len(records):  # a view would keep what was left out in memory
        found = [memoryview(b"".join(found))]
    return Seen([part for part in found if len(part)], position, gaps_end)


def split(stored: Buffer) -> Iterator[Batch]:
    """The batches of a piece."""
    view = memoryview(stored)
    for at, header in iter_batches(stored):
        yield Batch(header, view[at : at + header.size])


class Cut(NamedTuple):
    """Where a partition ends at a time between two backups.

    A batch belongs to it if it starts before ``offset``, and if its transaction was committed by
    then: ``committed`` has the offset of the last marker of each producer. The transactions
    before ``sure_until`` were committed, except those in ``left_out``, which has the first offset
    of each by its producer.
    """

    offset: int
    sure_until: int
    committed: dict[int, int]
    left_out: Mapping[int, int] = MappingProxyType({})

    def has(self, header: BatchHeader) -> bool:
        at = header.base_offset
        is_sure = at < self.left_out.get(header.producer_id, self.sure_until)
        if is_sure or not header.is_transactional:
            return at < self.offset
        return at < self.offset and at < self.committed.get(header.producer_id, -1)


def cut_at(batches: Iterable[Batch], sure_until: int, end: int, until_ms: int) -> Cut:
    """Find the first batch after offset ``sure_until`` with a record later than ``until_ms``.

    Whatever was acknowledged by then is in a batch before it, as producers set timestamps before
    they send.
    """
    committed: dict[int, int] = {}
    for header, _ in batches:
        if header.base_offset < sure_until:
            continue
        if header.newest_ms > until_ms:
            return Cut(header.base_offset, sure_until, committed)
        if header.is_control:
            committed[header.producer_id] = header.base_offset
    return Cut(end, sure_until, committed)


def at_their_offsets(batches: Iterable[Batch], end: int) -> Iterator[Batch]:
    """The batches as they can be appended to an empty log, so that each record keeps its offset.

    Batches without records take the offsets that have none, up to ``end``. Producers and
    transactions are left out: all records are committed.
    """
    next_offset = 0
    for header, data in batches:
        if header.is_control:
            continue
        yield from _fill(next_offset, header.base_offset)
        yield _without_producer(header, data)
        next_offset = header.next_offset
    yield from _fill(next_offset, end)


def _fill(start: int, end: int) -> Iterator[Batch]:
    while start < end:
        delta = min(end - start - 1, _DELTA_MAX)
        header = BatchHeader(
            base_offset=start,
            batch_length=0,
            partition_leader_epoch=-1,
            magic=MAGIC,
            crc=0,
            attributes=0,
            last_offset_delta=delta,
            base_timestamp=NO_TIMESTAMP,
            max_timestamp=NO_TIMESTAMP,
            producer_id=NO_PRODUCER_ID,
            producer_epoch=-1,
            base_sequence=NO_SEQUENCE,
            record_count=0,
        )
        yield from split(empty_batch(header))
        start += delta + 1


def _without_producer(header: BatchHeader, data: memoryview) -> Batch:
    if not header.has_producer_id and not header.is_transactional:
        return Batch(header, data)
    plain = header._replace(
        attributes=header.attributes & ~_TRANSACTIONAL,
        producer_id=NO_PRODUCER_ID,
        producer_epoch=-1,
        base_sequence=NO_SEQUENCE,
    )
    changed = bytearray(data)
    write_header(changed, 0, plain)
    return next(split(changed))


def made_readable(batch: Batch) -> Batch:
    """The batch itself, or a replacement for the same offsets if brokers would refuse it.

    Brokers before 0.3.0 could store such a batch from a faulty client. If only some clients can
    decompress it, it is compressed again. If its records cannot be read, the replacement has none.
    """
    header, data = batch
    with suppress(CorruptBatchError):
        check_records(data, 0, header)
        return batch
    with suppress(CorruptBatchError):
        again = bytearray(data[:HEADER_SIZE])
        again += compress(header.codec, records_section(data, 0, header))
        write_header(again, 0, header._replace(batch_length=len(again) - LENGTH_OVERHEAD))
        repaired = next(split(again))
        check_records(again, 0, repaired.header)
        return repaired
    return next(split(empty_batch(header)))


def in_portions(batches: Iterable[Batch], most_bytes: int, most: int) -> Iterator[list[Batch]]:
    """Consecutive batches of at most so many bytes, but at least one batch."""
    portion: list[Batch] = []
    size = 0
    for batch in batches:
        if portion and (size + len(batch.data) > most_bytes or len(portion) == most):
            yield portion
            portion, size = [], 0
        portion.append(batch)
        size += len(batch.data)
    if portion:
        yield portion
