"""Compares copies with their originals by reading both, without relying on the offset map."""

from __future__ import annotations

import hashlib
from collections.abc import AsyncIterator, Callable
from typing import NamedTuple

from pegel.batches import BatchFetcher
from pegel.errors import CorruptResponseError
from pegel.protocol.record_batch import CorruptBatchError, Record, decode_batch
from pegel.protocol.record_batch.batch import explain_unreadable
from pegel.text.plurals import counted
from pegel.types import TopicPartition


class Log(NamedTuple):
    """One side of a partition, from ``start`` up to where the mirror has got, ``end``.

    ``on_read`` is called with the size of each batch.
    """

    fetcher: BatchFetcher
    tp: TopicPartition
    start: int
    end: int
    on_read: Callable[[int], None]

    async def records(self) -> AsyncIterator[Record]:
        async for batch in self.fetcher.read(self.tp, self.start, self.end):
            self.on_read(len(batch.data))
            try:
                records = decode_batch(batch.data, check=False).records()
            except CorruptBatchError as error:
                why = explain_unreadable(batch.header, error)
                raise CorruptResponseError(f"{self.tp}: {why}") from None
            for record in records:
                if self.start <= record.offset < self.end:
                    yield record


class Comparison(NamedTuple):
    """How many records or keys both sides have, and how they differ ("" if they do not)."""

    records: int
    difference: str = ""


async def compare_records(source: Log, copy: Log) -> Comparison:
    """Both must end with the same records; one may have more if retention shortened the other."""
    ours, our_digest = await _digest(source, 0)
    theirs, their_digest = await _digest(copy, 0)
    common = min(ours, theirs)
    if ours > theirs:
        if not copy.start:
            return Comparison(common, f"the copy lacks {counted(ours - theirs, 'record')}")
        again, our_digest = await _digest(source, ours - theirs)
    elif theirs > ours:
        if not source.start:
            return Comparison(common, f"the copy has {counted(theirs - ours, 'record')} more")
        again, their_digest = await _digest(copy, theirs - ours)
    else:
        again = ours
    if again != max(ours, theirs):
        return Comparison(common, "retention deleted records during the check: repeat it")
    return Comparison(common, "" if our_digest == their_digest else "the records differ")


async def compare_keys(source: Log, copy: Log) -> Comparison:
    """Compaction runs at its own time on each side, so only the last value of each key counts."""
    theirs, ours = await _last_values(copy), await _last_values(source)
    # A key that was written again later may have lost its earlier values on either side.
    end = (await source.fetcher.ends([source.tp]))[source.tp]
    later = await _last_values(source._replace(start=source.end, end=end))
    # If retention has shortened a side, keys may be missing there.
    keys = ours.keys() & theirs.keys()
    keys |= ours.keys() if not copy.start else set()
    keys |= theirs.keys() if not source.start else set()
    keys -= later.keys()
    differing = sum(ours.get(key) != theirs.get(key) for key in keys)
    difference = f"{counted(differing, 'key')} with another last value" if differing else ""
    return Comparison(len(keys), difference)


async def _digest(log: Log, skip: int) -> tuple[int, bytes]:
    """The number of all records, and a hash of those after the first ``skip``."""
    digest, count = hashlib.sha256(), 0
    async for record in log.records():
        count += 1
        if count > skip:
            digest.update(content_of(record))
    return count, digest.digest()


async def _last_values(log: Log) -> dict[bytes | None, bytes | None]:
    """By key, a hash of its last record; ``None`` if that deletes the key."""
    return {
        record.key: None
        if record.value is None
        else hashlib.sha256(content_of(record)).digest()[:16]
        async for record in log.records()
    }


def content_of(record: Record) -> bytes:
    """All that a copy of the record has in common with it."""
    sizes = [None if part is None else len(part) for part in (record.key, record.value)]
    head = repr((record.timestamp, sizes, list(record.headers))).encode()
    return b"".join((head, record.key or b"", record.value or b""))
