"""The walk over stored batches, which reads, appends, recovery, checks and compaction share. Pure.

A producer that waits for each record leaves five million batches in a gigabyte. So one cursor moves
from batch to batch, and when it is compiled, it decodes a header without creating any object.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

import crc32c

from pegel.protocol.record_batch.batch import (
    CHECKSUM_FROM,
    CONTROL,
    HAS_DELETE_HORIZON,
    HEADER,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    TRANSACTIONAL,
    BatchHeader,
    check_batch,
    check_counts,
    newest_timestamp,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer
from pegel.protocol.record_batch.fields import IS_COMPILED

if TYPE_CHECKING:  # Python treats it as an ``int``, and compiled code as a machine word.
    from mypy_extensions import i64

# Compiled code reads ``bytes`` directly, but needs a call for each access to another buffer. So the
# cursor copies this much at a time: dozens of small batches, or only the start of a large one.
_WINDOW_BYTES: Final = 4096
_checksum: Final = crc32c.crc32c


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
        "_window",
        "_window_end",
        "_window_start",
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
        self._window = b""
        self._window_start = self._window_end = position
        self.size = self.base_offset = self.next_offset = self.leader_epoch = self.magic = 0
        self.crc = self.attributes = self.base_timestamp = self.max_timestamp = 0
        self.producer_id = self.record_count = 0

    def load(self, data: Buffer, position: int) -> None:
        """Continue with another part of the same file. The attributes stay until the next move."""
        self._data, self._data_start, self._data_end = data, position, position + len(data)
        self._window, self._window_end = b"", self._window_start

    def advance(self) -> bool:
        """Move to the next batch. Return False, and stay, if the data lacks its header."""
        return self.move_to(self.end)

    def move_to(self, position: int) -> bool:
        """Like ``advance``, for the batch at ``position``."""
        if not self._window_start <= position <= self._window_end - HEADER_SIZE:
            if not self.has(position, position + HEADER_SIZE):
                return False
            start = position - self._data_start
            self._window = bytes(self._data[start : start + _WINDOW_BYTES])
            self._window_start, self._window_end = position, position + len(self._window)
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
        ) = (
            unpack_header(self._window, position - self._window_start)
            if IS_COMPILED
            else _unpack_with_struct(self._window, position - self._window_start)
        )
        self.position = position
        self.size = size = length + LENGTH_OVERHEAD
        self.end = position + (size if size > HEADER_SIZE else HEADER_SIZE)
        self.next_offset = self.base_offset + last_offset_delta + 1
        return True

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
        start, end = self.position + CHECKSUM_FROM, self.end
        if end <= self._window_end:
            return _checksum(self._window[start - self._window_start : end - self._window_start])
        return _checksum(self.between(start, end))

    def check(self) -> None:
        """Raise CorruptBatchError unless the batch is whole, intact and well-formed."""
        if not (
            self.magic == MAGIC
            and self.size >= HEADER_SIZE
            and self.is_whole
            and self.checksum() == self.crc
        ):
            check_batch(self.view(), 0, self.header())  # This raises the error that says why.
        last_offset_delta = self.next_offset - self.base_offset - 1
        check_counts(self.attributes, self.record_count, last_offset_delta, self.size)


_Fields = tuple[int, int, int, int, int, int, int, int, int, int, int, int, int]
_unpack_with_struct: Final[Callable[[bytes, int], _Fields]] = HEADER.unpack_from


def unpack_header(data: bytes, at: i64) -> _Fields:
    """Do what ``HEADER.unpack_from`` does, which would create an object for each field."""
    return (
        _int64(data, at),
        _int32(data, at + 8),
        _int32(data, at + 12),
        _int8(data, at + 16),
        _int32(data, at + 17) & 0xFFFFFFFF,
        _int16(data, at + 21),
        _int32(data, at + 23),
        _int64(data, at + 27),
        _int64(data, at + 35),
        _int64(data, at + 43),
        _int16(data, at + 51),
        _int32(data, at + 53),
        _int32(data, at + 57),
    )


def _int8(data: bytes, at: i64) -> i64:
    byte: i64 = data[at]
    return (byte ^ 0x80) - 0x80


def _int16(data: bytes, at: i64) -> i64:
    return _int8(data, at) << 8 | data[at + 1]


def _int32(data: bytes, at: i64) -> i64:
    first: i64 = data[at]
    unsigned = ((first << 8 | data[at + 1]) << 8 | data[at + 2]) << 8 | data[at + 3]
    return (unsigned ^ 0x80000000) - 0x80000000


def _int64(data: bytes, at: i64) -> i64:
    return _int32(data, at) << 32 | _int32(data, at + 4) & 0xFFFFFFFF
