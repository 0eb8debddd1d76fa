"""Moves through stored batches, for reads, appends, recovery, checks and compaction. Pure.

A producer that waits for each record leaves five million batches in a gigabyte. So Python looks
only at the first batch of a run, and the kernel finds the batches that continue that run.
"""

from __future__ import annotations

from pegel.protocol.record_batch.batch import (
    CHECKSUM_FROM,
    CONTROL,
    HAS_DELETE_HORIZON,
    HEADER,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    TRANSACTIONAL,
    BatchHeader,
    check_batch,
    newest_timestamp,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer
from pegel.protocol.record_batch.kernel import DETAIL, GAPS, UNLIMITED, Run, scan
from pegel.runtime.checksum import crc32c


def overlap_problem(next_offset: int, following_base: int) -> str:
    """Describe the first of two batches that contradict each other."""
    return f"the batch ends with offset {next_offset - 1}, but the next begins at {following_base}"


class BatchCursor:
    """Points at one batch in ``data``, which begins at byte ``position`` of a file or a response.

    The cursor starts before the first batch, and checks only what the caller asks it to check.

    Attributes:
        position: where the batch begins.
        size: the size that the header claims.
        end: where the next batch begins. It is after this header even if ``size`` is damaged.
        next_offset: the offset after the batch. The other attributes are the header's fields.
    """

    __slots__ = (
        "_data",
        "_data_end",
        "_data_start",
        "attributes",
        "base_offset",
        "base_timestamp",
        "crc",
        "end",
        "leader_epoch",
        "magic",
        "max_timestamp",
        "next_offset",
        "position",
        "producer_id",
        "record_count",
        "size",
    )

    def __init__(self, data: Buffer = b"", position: int = 0) -> None:
        self._data = data
        self._data_start = self.position = self.end = position
        self._data_end = position + len(data)
        self.size = self.base_offset = self.next_offset = self.leader_epoch = self.magic = 0
        self.crc = self.attributes = self.base_timestamp = self.max_timestamp = 0
        self.producer_id = self.record_count = 0

    def load(self, data: Buffer, position: int) -> None:
        """Continue with another part of the same file. The attributes stay until the next move."""
        self._data, self._data_start, self._data_end = data, position, position + len(data)

    def advance(self) -> bool:
        """Move to the next batch. Return False, and stay, if the data lacks its header."""
        return self.move_to(self.end)

    def move_to(self, position: int) -> bool:
        """Like ``advance``, for the batch at ``position``."""
        if not self.has(position, position + HEADER_SIZE):
            return False
        (
            self.base_offset,
            length,
            self.leader_epoch,
            self.magic,
            self.crc,
            self.attributes,
            last_offset_delta,
            self.base_timestamp,
            self.max_timestamp,
            self.producer_id,
            _,
            _,
            self.record_count,
        ) = HEADER.unpack_from(self._data, position - self._data_start)
        self.position = position
        self.size = size = length + LENGTH_OVERHEAD
        self.end = position + (size if size > HEADER_SIZE else HEADER_SIZE)
        self.next_offset = self.base_offset + last_offset_delta + 1
        return True

    def scan(
        self, stop: int, options: int, end_offset: int = UNLIMITED, most: int = UNLIMITED
    ) -> Run | None:
        """Return the run that begins with this batch; see the kernel's ``scan``."""
        return scan(self._data, self._data_start, self.position, stop, end_offset, most, options)

    def skip(self, stop: int, end_offset: int, most: int = UNLIMITED) -> int:
        """Move to the last batch of the run that begins here. Return the number of moves saved.

        The run ends at or before position ``stop`` and ``end_offset``. Only its headers are read.
        """
        run = self.scan(stop, GAPS, end_offset, most)
        if run is None or run.batches == 1:
            return 0
        self.move_to(run.last)
        return run.batches - 1

    def as_run(self) -> Run:
        """Describe this batch as a run of one, with details, even if ``scan`` would refuse it."""
        position, newest_ms = self.position, self.newest_ms
        return Run(
            data=self._data,
            origin=self._data_start,
            start=position,
            last=position,
            end=self.end,
            batches=1,
            records=self.record_count,
            base_offset=self.base_offset,
            next_offset=self.next_offset,
            leader_epoch=self.leader_epoch,
            oldest_ms=newest_ms,
            newest_ms=newest_ms,
            details=bytearray(DETAIL.pack(position, self.next_offset, newest_ms)),
            producers={self.producer_id: [[position]]} if self.producer_id >= 0 else {},
        )

    def overlaps(self, next_offset: int) -> bool:
        """Whether this header is possible, but contradicts a batch that ends at ``next_offset``."""
        return 0 <= self.base_offset < next_offset and self.size >= HEADER_SIZE

    def has(self, start: int, end: int) -> bool:
        """Whether the data has all bytes between these positions."""
        return self._data_start <= start and end <= self._data_end

    def between(self, start: int, end: int) -> memoryview:
        """Return the data between these positions."""
        return memoryview(self._data)[start - self._data_start : end - self._data_start]

    @property
    def is_whole(self) -> bool:
        """Whether the data reaches the end of the batch."""
        return self.end <= self._data_end

    @property
    def last_offset(self) -> int:
        return self.next_offset - 1

    @property
    def is_control(self) -> bool:
        return self.attributes & CONTROL != 0

    @property
    def is_transactional(self) -> bool:
        return self.attributes & TRANSACTIONAL != 0

    @property
    def has_delete_horizon(self) -> bool:
        return self.attributes & HAS_DELETE_HORIZON != 0

    @property
    def newest_ms(self) -> int:
        return newest_timestamp(self.attributes, self.base_timestamp, self.max_timestamp)

    def view(self) -> memoryview:
        """Return the batch, as far as the data has it."""
        return self.between(self.position, self.end)

    def header(self) -> BatchHeader:
        """Return the header as an object, which stays the same when the cursor moves."""
        return read_header(self._data, self.position - self._data_start)

    def checksum(self) -> int:
        """Compute the checksum of the batch, as far as the data has it."""
        return crc32c(self.between(self.position + CHECKSUM_FROM, self.end))

    def check(self) -> None:
        """Raise CorruptBatchError unless the batch is whole, intact and well-formed."""
        check_batch(self.view(), 0, self.header())
