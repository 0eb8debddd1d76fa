"""Turns fetched batches into batches that a producer may send. Pure.

Most are forwarded as they are. The others are decoded and encoded again: those with offsets that
have no record, those whose timestamps are in the header, and small ones, because a request can
carry only one batch for each partition.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from pegel.batches import Batch
from pegel.protocol.record_batch import Codec, RecordColumns, decode_batch, encode_batch
from pegel.protocol.record_batch.batch import unreadable
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel_addons.mirror.progress.offset_map import Run

_SMALL_BYTES = 8 << 10
_MERGED_BYTES = 128 << 10


class Packed(NamedTuple):
    """A batch to send, and the offsets that its records have in the source."""

    data: Buffer
    offsets: Sequence[int]

    def runs(self, base_offset: int) -> Iterator[Run]:
        """Where its records are if it is written at ``base_offset``."""
        offsets, first = self.offsets, 0
        if offsets[-1] - offsets[0] >= len(offsets):
            for at in range(1, len(offsets)):
                if offsets[at] != offsets[at - 1] + 1:
                    yield Run(offsets[first], base_offset + first, at - first)
                    first = at
        yield Run(offsets[first], base_offset + first, len(offsets) - first)


def pack(batches: Iterable[Batch], start: int, max_bytes: int) -> Iterator[Packed]:
    """The records from offset ``start`` on. Only a single record can exceed ``max_bytes``.

    Raises:
        CorruptBatchError: a batch cannot be decoded.
    """
    for group in _groups(batches):
        header, data = group[0]
        if len(group) == 1 and _can_forward(group[0], start, max_bytes):
            yield Packed(data, range(header.base_offset, header.next_offset))
            continue
        records = decode_batch(data, check=False)
        for batch in group[1:]:
            records.extend(decode_batch(batch.data, check=False))
        codec = max(batch.header.codec for batch in group)
        yield from encode(records.part(bisect_left(records.offsets, start)), codec, max_bytes)


def readable(batches: Iterable[Batch]) -> tuple[list[Batch], str]:
    """The batches before the first one that cannot be decoded, and what is wrong with that one."""
    before: list[Batch] = []
    for batch in batches:
        try:
            decode_batch(batch.data, check=False)
        except CorruptBatchError as error:
            return before, unreadable(batch.header, error).message + give_up(
                batch.header.next_offset
            )
        before.append(batch)
    return before, ""


def give_up(next_offset: int) -> str:
    """The end of a message about a batch of the source that can never be copied."""
    return f"; to skip it, run `pegel topics trim` with --before-offset {next_offset} in the source"


def encode(records: RecordColumns, codec: Codec, max_bytes: int) -> Iterator[Packed]:
    """As one batch, or as several if that would be too large."""
    if not len(records):
        return
    data = encode_batch(
        records.values,
        keys=records.keys,
        headers=records.headers if any(records.headers) else None,
        timestamps=records.timestamps,
        codec=codec,
    )
    if len(data) <= max_bytes or len(records) == 1:
        yield Packed(data, records.offsets)
    else:
        yield from encode(records.part(0, len(records) // 2), codec, max_bytes)
        yield from encode(records.part(len(records) // 2), codec, max_bytes)


def _can_forward(batch: Batch, start: int, max_bytes: int) -> bool:
    header = batch.header
    return (
        header.base_offset >= start
        and header.record_count == header.last_offset_delta + 1
        and not header.uses_log_append_time
        and not header.has_delete_horizon
        and header.size <= max_bytes
    )


def _groups(batches: Iterable[Batch]) -> Iterator[list[Batch]]:
    """Each large batch alone, and small ones with their neighbours."""
    group: list[Batch] = []
    size = 0
    for batch in batches:
        is_large = len(batch.data) >= _SMALL_BYTES
        if group and (is_large or size >= _MERGED_BYTES):
            yield group
            group, size = [], 0
        if is_large:
            yield [batch]
        else:
            group.append(batch)
            size += len(batch.data)
    if group:
        yield group
