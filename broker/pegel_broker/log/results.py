"""Results of appends, reads and lookups."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, Protocol

from pegel.protocol.schema import Stored

Buffer = bytes | bytearray | memoryview


class AppendResult:
    """The result of one append.

    ``log_append_time`` is in ms since the Unix epoch, or -1 for a topic with CreateTime.
    ``duplicate`` means that an idempotent producer has retried: the offsets are those of the first
    append, and nothing was appended. ``size`` and ``count`` are the numbers of bytes and of
    records that were appended.
    """

    __slots__ = (
        "count",
        "duplicate",
        "first_offset",
        "last_offset",
        "log_append_time",
        "log_start_offset",
        "size",
    )

    def __init__(
        self,
        first_offset: int,
        last_offset: int,
        log_append_time: int,
        log_start_offset: int,
        duplicate: bool,
        size: int,
        count: int,
    ) -> None:
        self.first_offset = first_offset
        self.last_offset = last_offset
        self.log_append_time = log_append_time
        self.log_start_offset = log_start_offset
        self.duplicate = duplicate
        self.size = size
        self.count = count


# This function takes the end offset of a read, and returns the aborted transactions in that read;
# see ``PartitionLog.aborted_from``.
FindAborted = Callable[[int], list[tuple[int, int]]]


class StoredBatches(Stored, Protocol):
    """Batches that stay in their file, and are checked while they are sent."""

    def leave_unchecked(self) -> None:
        """Send them as they are, because the receiver checks them."""


class ReadResult:
    """Whole batches that were read from a log. ``records`` is a list of buffers, in log order.

    A caller that only forwards the batches may instead get a reference to their place in a file
    (``stored``). In that case, ``records`` is empty.

    ``first_offset`` is the base offset of the first batch, which may be below the requested offset,
    and ``next_offset`` is the offset after the last batch. If there is no batch, both are the
    offset at which to continue. Normally that is the requested offset, but after a request for an
    offset in a gap, reading continues at the end of the gap.
    """

    __slots__ = ("first_offset", "next_offset", "records", "size", "stored")

    def __init__(
        self,
        records: list[Buffer],
        size: int,
        first_offset: int,
        next_offset: int,
        stored: StoredBatches | None = None,
    ) -> None:
        self.records = records
        self.size = size
        self.first_offset = first_offset
        self.next_offset = next_offset
        self.stored = stored


def nothing_before(base_offset: int, offset: int, limit_offset: int) -> ReadResult:
    """Return an empty result for a read that must stop before the batch at ``base_offset``."""
    next_offset = max(offset, min(base_offset, limit_offset))
    return ReadResult([], 0, next_offset, next_offset)


class TimestampOffset(NamedTuple):
    """A record found by timestamp: its offset, timestamp (ms) and leader epoch (-1 if unknown)."""

    offset: int
    timestamp: int
    leader_epoch: int
