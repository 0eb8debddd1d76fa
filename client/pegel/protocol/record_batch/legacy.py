"""Reads records in the formats before Kafka 0.11: message sets with magic 0 and 1.

Logs contain them until the records are deleted, and brokers send them unchanged. A message is one
record, or a wrapper whose value is a compressed message set. Magic 1 (KIP-31, KIP-32) added
timestamps, and offsets relative to the first message in a wrapper.

They are treated like the later record batches: each message or wrapper counts as a batch, with a
header containing as much as is known.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    MAGIC_AT,
    NO_PRODUCER_ID,
    NO_SEQUENCE,
    NO_TIMESTAMP,
    BatchHeader,
    corrupt,
    read_header,
)
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.compression import (
    Buffer,
    Codec,
    decompress,
)
from pegel.protocol.record_batch.decode import DEFAULT_MAX_BYTES, BatchReader

# Offset, size, checksum, magic, attributes; followed by a timestamp in magic 1.
_HEAD = struct.Struct(">qiIbb")
_INT32 = struct.Struct(">i")
_INT64 = struct.Struct(">q")
_CRC_ENDS = 16
# Checksum, magic, attributes, and the lengths of a null key and a null value.
_LEAST_SIZE = 14
_LOG_APPEND_TIME = 0x08
_CODEC = 0x07


def iter_stored(buffer: Buffer, position: int = 0) -> Iterator[tuple[int, BatchHeader]]:
    """Position and header of each complete batch or message; omits an incomplete one at the end.

    Raises:
        CorruptBatchError: an impossible length.
    """
    end = len(buffer)
    while end - position > MAGIC_AT:
        if buffer[position + MAGIC_AT] < MAGIC:
            if end - position < _HEAD.size:
                return
            header = _header(buffer, position)
        elif end - position < HEADER_SIZE:
            return
        else:
            header = read_header(buffer, position)
            if header.batch_length < HEADER_SIZE - LENGTH_OVERHEAD:
                raise corrupt(f"a batch of {header.batch_length} bytes at {position}")
        size = header.size
        if size > end - position:
            return
        yield position, header
        position += size


class LegacyReader:
    """The records of a message or wrapper, with the interface of ``BatchReader``.

    These are decoded at once: a client only meets them in logs that are many years old.
    """

    __slots__ = ("_columns", "left", "size")

    def __init__(self, columns: RecordColumns) -> None:
        self._columns, self.left = columns, len(columns)
        self.size = sum(len(each or b"") for each in (*columns.keys, *columns.values))

    def read(self, most: int | None = None) -> RecordColumns:
        """The next ``most`` records, or all that are left."""
        start = len(self._columns) - self.left
        found = self._columns.part(start, None if most is None else start + most)
        self.left -= len(found)
        return found


StoredReader = BatchReader | LegacyReader


def open_stored(
    buffer: Buffer, position: int, header: BatchHeader, *, max_bytes: int = DEFAULT_MAX_BYTES
) -> StoredReader:
    """Read a batch or message found by ``iter_stored``, a part at a time.

    Raises:
        CorruptBatchError: it is malformed in any way; ``read`` may raise it too.
    """
    if header.magic >= MAGIC:
        return BatchReader(buffer, position, max_bytes=max_bytes)
    return LegacyReader(_decode_old(buffer, position, header, max_bytes))


def decode_stored(
    buffer: Buffer, position: int, header: BatchHeader, *, max_bytes: int = DEFAULT_MAX_BYTES
) -> RecordColumns:
    """Decode the records of a batch or message found by ``iter_stored``.

    Raises:
        CorruptBatchError: it is malformed in any way.
    """
    return open_stored(buffer, position, header, max_bytes=max_bytes).read()


def _decode_old(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int
) -> RecordColumns:
    columns = RecordColumns(header, [], [], [], [], [])
    time, key, value = _message(buffer, position, header)
    try:
        codec = Codec(header.attributes & _CODEC)
    except ValueError:
        raise corrupt(f"a message of codec {header.attributes & _CODEC}") from None
    if codec is Codec.NONE:
        _add(columns, header.base_offset, time, key, value)
        return columns
    if value is None:
        raise corrupt("a compressed message without a value")
    if header.magic == 0 and codec is Codec.LZ4:
        value = _with_right_checksum(value)
    inside = bytes(decompress(codec, value, max_bytes))
    end = 0
    for at, inner in iter_stored(inside):
        if inner.magic != header.magic or inner.attributes & _CODEC:
            raise corrupt("a compressed message contains messages of a different format")
        _add(columns, inner.base_offset, *_message(inside, at, inner))
        end = at + inner.size
    if not columns.offsets or end != len(inside):
        raise corrupt("a compressed message cannot be split into messages")
    if header.magic:
        _make_absolute(columns.offsets, header.base_offset)
        if header.attributes & _LOG_APPEND_TIME:
            columns.timestamps[:] = [time] * len(columns)
    return columns


def first_timestamp(buffer: Buffer) -> int:
    """Timestamp of the first message or wrapper in ``buffer``, in milliseconds."""
    if buffer[MAGIC_AT] == 0 or len(buffer) < _HEAD.size + _INT64.size:
        return NO_TIMESTAMP
    return int(_INT64.unpack_from(buffer, _HEAD.size)[0])


def _header(buffer: Buffer, position: int) -> BatchHeader:
    """A batch header for a message; for a wrapper, the offset is that of its last record."""
    offset, size, crc, magic, attributes = _HEAD.unpack_from(buffer, position)
    if size < _LEAST_SIZE or magic < 0:
        raise corrupt(f"a message of {size} bytes and magic {magic} at {position}")
    return BatchHeader(
        base_offset=offset,
        batch_length=size,
        partition_leader_epoch=-1,
        magic=magic,
        crc=crc,
        attributes=attributes & (_CODEC | _LOG_APPEND_TIME),
        last_offset_delta=0,
        base_timestamp=NO_TIMESTAMP,
        max_timestamp=NO_TIMESTAMP,
        producer_id=NO_PRODUCER_ID,
        producer_epoch=-1,
        base_sequence=NO_SEQUENCE,
        record_count=1,
    )


def _message(
    buffer: Buffer, position: int, header: BatchHeader
) -> tuple[int, bytes | None, bytes | None]:
    """Timestamp, key and value of a complete message, after verifying its checksum."""
    message = bytes(memoryview(buffer)[position : position + header.size])
    if zlib.crc32(memoryview(message)[_CRC_ENDS:]) != header.crc:
        raise corrupt(f"the message at offset {header.base_offset} fails its checksum")
    at, time = _HEAD.size, NO_TIMESTAMP
    try:
        if header.magic:
            time, at = _INT64.unpack_from(message, at)[0], at + _INT64.size
        key, at = _bytes(message, at)
        value, at = _bytes(message, at)
    except struct.error:
        at = -1
    if at != len(message):
        raise corrupt(
            f"the length fields of the message at offset {header.base_offset} do not match its size"
        )
    return time, key, value


def _bytes(message: bytes, at: int) -> tuple[bytes | None, int]:
    size, at = _INT32.unpack_from(message, at)[0], at + _INT32.size
    if size < -1:
        raise corrupt(f"a key or a value of {size} bytes")
    return (None, at) if size < 0 else (message[at : at + size], at + size)


def _add(
    columns: RecordColumns, offset: int, time: int, key: bytes | None, value: bytes | None
) -> None:
    columns.offsets.append(offset)
    columns.timestamps.append(time)
    columns.keys.append(key)
    columns.values.append(value)
    columns.headers.append(())


def _make_absolute(offsets: list[int], last: int) -> None:
    """Convert relative offsets of magic 1, which count from the wrapper's original first record.

    Some versions of librdkafka leave the wrapper's own offset at 0; Kafka's client handles that
    too.
    """
    first = last - offsets[-1] if last else 0
    if first < 0:
        raise corrupt(f"a compressed message at offset {last} holds offset {offsets[-1]}")
    offsets[:] = [first + offset for offset in offsets]


def _with_right_checksum(frame: bytes) -> bytes:
    """Fix the header checksum of LZ4 frames: Kafka 0.8 and 0.9 included the magic in it."""
    if len(frame) < 7:
        return frame
    flags = frame[4]
    ends = 6 + (8 if flags & 0x08 else 0) + (4 if flags & 0x01 else 0)
    checksum = _xxh32(frame[4:ends]) >> 8 & 0xFF
    return frame[:ends] + bytes([checksum]) + frame[ends + 1 :]


def _xxh32(data: bytes) -> int:
    """xxHash32 of fewer than 16 bytes, with seed 0."""
    mask = 0xFFFFFFFF
    one, two, three, four, five = 0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D, 0x27D4EB2F, 0x165667B1
    hashed = five + len(data)
    words = len(data) // 4
    for word in struct.unpack_from(f"<{words}I", data):
        hashed = hashed + word * three & mask
        hashed = (hashed << 17 | hashed >> 15) * four & mask
    for byte in data[4 * words :]:
        hashed = hashed + byte * five & mask
        hashed = (hashed << 11 | hashed >> 21) * one & mask
    hashed = (hashed ^ hashed >> 15) * two & mask
    hashed = (hashed ^ hashed >> 13) * three & mask
    return hashed ^ hashed >> 16
