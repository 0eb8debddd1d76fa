"""The dead letters of a share partition as a record batch, as Apache Kafka writes them. Pure.

A letter says in its headers which job was given up, and why (KIP-1191). It can have a copy of the
job's key and value, but never has the job's headers or timestamp.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from pegel.protocol import dead_letters as names
from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import Headers, encode_batch
from pegel.protocol.record_batch.retain import BatchSlicer
from pegel_addons.queues.broker.leader.batch_cache import CachedBatch
from pegel_addons.queues.broker.leader.partition import GivenUpRecord

# A record takes up to this much more among thousands than alone: its offset and its length.
_GROWTH_MAX = 2


class JobOrigin(NamedTuple):
    """The group that gave up a job, and the partition that the job is in."""

    group_id: str
    topic: str
    partition: int


class JobCopy(NamedTuple):
    """The key and value of a job, for its dead letter."""

    key: bytes | None = None
    value: bytes | None = None


class LetterBatch(NamedTuple):
    """A batch with the letters of the first ``jobs`` jobs.

    ``too_large``: the offsets of those whose copy was left out, because it did not fit.
    """

    batch: bytearray
    jobs: int
    too_large: list[int]


def copies_in(
    batches: Iterable[CachedBatch], offsets: Sequence[int], max_bytes: int
) -> dict[int, JobCopy]:
    """The keys and values at these offsets, batch by batch until there are more than ``max_bytes``.

    An offset in one of those batches gets an empty copy if its record is gone or cannot be read.
    """
    found: dict[int, JobCopy] = {}
    for batch in batches:
        wanted = [offset for offset in offsets if batch.first <= offset <= batch.last]
        if not wanted:
            continue
        records = _records(batch, wanted[0], wanted[-1])
        for offset in wanted:
            copy = found[offset] = records.get(offset, JobCopy())
            max_bytes -= len(copy.key or b"") + len(copy.value or b"")
        if max_bytes < 0:
            break
    return found


def _records(batch: CachedBatch, first: int, last: int) -> dict[int, JobCopy]:
    try:
        part = decode_batch(BatchSlicer(batch.data, batch.header).part(first, last))
    except CorruptBatchError:  # which may be why no member could handle it
        return {}
    return dict(zip(part.offsets, map(JobCopy, part.keys, part.values), strict=True))


def letters_of(
    origin: JobOrigin,
    jobs: Sequence[GivenUpRecord],
    copies: Mapping[int, JobCopy],
    max_bytes: int,
    timestamp_ms: int,
) -> LetterBatch:
    """As many letters as fit into a batch of ``max_bytes``, but at least one."""
    taken: list[tuple[JobCopy, Headers]] = []
    too_large: list[int] = []
    size = HEADER_SIZE
    for job in jobs:
        headers = _headers(origin, job)
        whole = copy = copies.get(job.offset, JobCopy())
        alone = len(_encoded([(copy, headers)], timestamp_ms))
        if alone > max_bytes:
            copy = JobCopy()
            alone = len(_encoded([(copy, headers)], timestamp_ms))
        size += alone - HEADER_SIZE + _GROWTH_MAX
        if taken and size > max_bytes:
            break
        taken.append((copy, headers))
        if copy != whole:
            too_large.append(job.offset)
    return LetterBatch(_encoded(taken, timestamp_ms), len(taken), too_large)


def _headers(origin: JobOrigin, job: GivenUpRecord) -> Headers:
    values = {
        names.TOPIC: origin.topic,
        names.PARTITION: origin.partition,
        names.OFFSET: job.offset,
        names.GROUP: origin.group_id,
        names.DELIVERY_COUNT: job.deliveries,
        names.MESSAGE: names.REJECTED if job.is_rejected else names.EXHAUSTED,
    }
    return [(name, str(value).encode()) for name, value in values.items()]


def _encoded(letters: Sequence[tuple[JobCopy, Headers]], timestamp_ms: int) -> bytearray:
    return encode_batch(
        [copy.value for copy, _ in letters],
        keys=[copy.key for copy, _ in letters],
        headers=[headers for _, headers in letters],
        timestamps=timestamp_ms,
    )
