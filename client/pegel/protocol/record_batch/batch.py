"""The header of a record batch (magic 2, KIP-98), and the checks that do not require decoding.

All functions take a buffer and a position, copy nothing, and take the same time for any number of
records (only the checksum, computed in hardware, reads all bytes).
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Final, NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.compression import Buffer, Codec, CorruptBatchError
from pegel.runtime.checksum import crc32c

MAGIC: Final = 2
HEADER_SIZE: Final = 61
# Position of the magic byte, both in batches and in the older messages.
MAGIC_AT: Final = 16
# The checksum covers a batch from this byte on.
CHECKSUM_FROM: Final = 21
# What ``batch_length`` does not include: the base offset and itself.
LENGTH_OVERHEAD: Final = 12
# Lengths, attributes, deltas, a null key, a null value, no headers: one byte each.
MIN_RECORD_SIZE: Final = 7
MAX_SEQUENCE: Final = 0x7FFFFFFF
NO_PRODUCER_ID: Final = -1
NO_SEQUENCE: Final = -1
NO_TIMESTAMP: Final = -1

HEADER: Final = struct.Struct(">qiibIhiqqqhii")
_unpack_header: Final = HEADER.unpack_from
_new_tuple: Final = tuple.__new__  # The constructor of a named tuple would be an interpreted call.
_LENGTH: Final = struct.Struct(">i")
_OFFSET: Final = struct.Struct(">q")
_CRC: Final = struct.Struct(">I")
_LENGTH_AT, _EPOCH_AT, _CRC_AT, _ATTRIBUTES_AT = 8, 12, 17, 21
_MAX_TIMESTAMP_AT: Final = 35
# The bits of the attributes. Compiled code tests a bit much faster than it calls a property.
CODEC_MASK: Final = 0x07
LOG_APPEND_TIME: Final = 0x08
TRANSACTIONAL: Final = 0x10
CONTROL: Final = 0x20
HAS_DELETE_HORIZON: Final = 0x40


class BatchHeader(NamedTuple):
    """The header fields in the order of the format; times are in ms."""

    base_offset: int
    batch_length: int
    partition_leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    record_count: int

    @property
    def size(self) -> int:
        """Size of the whole batch in bytes."""
        return self.batch_length + LENGTH_OVERHEAD

    @property
    def last_offset(self) -> int:
        return self.base_offset + self.last_offset_delta

    @property
    def next_offset(self) -> int:
        return self.base_offset + self.last_offset_delta + 1

    @property
    def codec(self) -> Codec:
        """Raises ValueError for an unknown codec (``check_batch`` rejects those)."""
        return Codec(self.attributes & CODEC_MASK)

    @property
    def is_transactional(self) -> bool:
        return bool(self.attributes & TRANSACTIONAL)

    @property
    def is_control(self) -> bool:
        return bool(self.attributes & CONTROL)

    @property
    def has_delete_horizon(self) -> bool:
        """Whether the base timestamp says when its tombstones can be deleted (KIP-534)."""
        return bool(self.attributes & HAS_DELETE_HORIZON)

    @property
    def uses_log_append_time(self) -> bool:
        return bool(self.attributes & LOG_APPEND_TIME)

    @property
    def newest_ms(self) -> int:
        """The latest timestamp; the first one if the producer left it out, as some clients do.

        The records of a batch have similar timestamps, and this way only the header has to be read.
        """
        return newest_timestamp(self.attributes, self.base_timestamp, self.max_timestamp)

    @property
    def has_producer_id(self) -> bool:
        return self.producer_id >= 0

    @property
    def last_sequence(self) -> int:
        """Sequence number of the last record; they wrap from 2^31 - 1 to 0."""
        if self.base_sequence == NO_SEQUENCE:
            return NO_SEQUENCE
        return (self.base_sequence + self.last_offset_delta) & MAX_SEQUENCE


def newest_timestamp(attributes: int, base_timestamp: int, max_timestamp: int) -> int:
    """Return ``BatchHeader.newest_ms`` for a header with these fields."""
    if attributes & (LOG_APPEND_TIME | HAS_DELETE_HORIZON):
        return max_timestamp  # the base timestamp is not that of a record
    return max(base_timestamp, max_timestamp)


def corrupt(message: str) -> CorruptBatchError:
    return CorruptBatchError(ErrorCode.CORRUPT_MESSAGE, message)


def invalid(message: str) -> CorruptBatchError:
    return CorruptBatchError(ErrorCode.INVALID_RECORD, message)


def unreadable(header: BatchHeader, error: CorruptBatchError) -> CorruptBatchError:
    """The error of a stored batch, with the offsets that a reader has to skip."""
    offsets = f"{header.base_offset} to {header.last_offset}"
    return CorruptBatchError(
        error.code, f"the batch with the offsets {offsets} cannot be read: {error.message}"
    )


def explain_unreadable(header: BatchHeader, error: CorruptBatchError) -> str:
    """For the user of a program that stops at a stored batch: its offsets, and what to do."""
    return f"{unreadable(header, error).message}; {advise_on_damage(header.next_offset)}"


def advise_on_damage(next_offset: int | None = None) -> str:
    """What to do about a stored batch that cannot be read. Skipping it is the last resort."""
    skip = "past the damaged offsets" if next_offset is None else f"to offset {next_offset}"
    return (
        "run `pegel topics check TOPIC --partition N`, which names the damage and starts a repair, "
        f"then try again; if that does not help, seek {skip} to go on without these records, or "
        'see "A batch that consumers cannot read" in the runbook'
    )


def read_header(buffer: Buffer, position: int = 0) -> BatchHeader:
    """The header at ``position``, without any checks.

    Raises:
        CorruptBatchError: fewer than ``HEADER_SIZE`` bytes are left.
    """
    if len(buffer) - position < HEADER_SIZE:
        raise corrupt(f"a batch header takes {HEADER_SIZE} bytes, {len(buffer) - position} left")
    return _new_tuple(BatchHeader, _unpack_header(buffer, position))


def iter_batches(buffer: Buffer, position: int = 0) -> Iterator[tuple[int, BatchHeader]]:
    """Position and header of each complete batch; omits an incomplete one at the end.

    Raises:
        CorruptBatchError: an impossible length.
    """
    end = len(buffer)
    while end - position >= HEADER_SIZE:
        header = _new_tuple(BatchHeader, _unpack_header(buffer, position))
        if header.batch_length < HEADER_SIZE - LENGTH_OVERHEAD:
            raise corrupt(f"a batch of {header.batch_length} bytes at {position}")
        size = header.batch_length + LENGTH_OVERHEAD
        if size > end - position:
            return
        yield position, header
        position += size


def compute_crc(buffer: Buffer, position: int, size: int) -> int:
    """CRC-32C of a batch of ``size`` bytes at ``position`` (from the attributes to its end)."""
    return crc32c(memoryview(buffer)[position + CHECKSUM_FROM : position + size])


def check_crc(buffer: Buffer, position: int, header: BatchHeader) -> None:
    """For a stored batch, which has an offset. Raises CorruptBatchError if it is damaged."""
    if compute_crc(buffer, position, header.size) != header.crc:
        raise corrupt(f"the checksum of the batch at offset {header.base_offset} is wrong")


def check_batch(
    buffer: Buffer, position: int, header: BatchHeader, *, client: bool = False
) -> None:
    """Reject a malformed batch; ``client`` also rejects what only a leader may write.

    Raises:
        CorruptBatchError: CORRUPT_MESSAGE if it is damaged, INVALID_RECORD if it is intact but
            invalid, UNSUPPORTED_FOR_MESSAGE_FORMAT for another magic.
    """
    if header.magic != MAGIC:
        # Kafka 4 stores only magic 2, and rejects anything else as an invalid record (KIP-724).
        raise invalid(f"record batches have magic {MAGIC}, this one has {header.magic}")
    if header.batch_length < HEADER_SIZE - LENGTH_OVERHEAD:
        raise corrupt(f"a batch cannot be {header.batch_length} bytes long")
    size = header.batch_length + LENGTH_OVERHEAD
    if size > len(buffer) - position:
        raise corrupt(f"a batch of {size} bytes, but only {len(buffer) - position} are here")
    crc = compute_crc(buffer, position, size)
    if crc != header.crc:
        raise corrupt(
            f"the batch is damaged: its checksum is {crc}, but its header says {header.crc}"
        )
    check_counts(header.attributes, header.record_count, header.last_offset_delta, size)
    if client:
        _check_client_batch(header)


def check_counts(attributes: int, record_count: int, last_offset_delta: int, size: int) -> None:
    """Reject a batch whose number of records does not fit its codec, its offsets or its size."""
    codec = attributes & CODEC_MASK
    if codec and codec > Codec.ZSTD:
        raise invalid(f"there is no compression codec {codec}")
    if record_count < 0 or last_offset_delta < 0:
        raise invalid("the count of records is negative")
    if record_count > last_offset_delta + 1:
        # Fewer records are valid: compaction removes some, but keeps the range of offsets.
        raise invalid(f"{record_count} records, but offsets for {last_offset_delta + 1}")
    if not codec and record_count * MIN_RECORD_SIZE > size - HEADER_SIZE:
        raise invalid(f"{record_count} records do not fit in {size} bytes")


def _check_client_batch(header: BatchHeader) -> None:
    attributes = header.attributes
    # The leader overwrites it. Kafka checks it only if it decodes the records, and some clients
    # forward batches as they read them.
    if header.base_offset != 0 and attributes & CODEC_MASK:
        raise invalid(f"a producer's batch must start at offset 0, not at {header.base_offset}")
    if header.record_count == 0:
        raise invalid("a producer's batch must have at least one record")
    if header.last_offset_delta != header.record_count - 1:
        raise invalid(
            f"last offset delta {header.last_offset_delta} and count {header.record_count} differ"
        )
    if attributes & CONTROL:
        raise invalid("a producer may not write control records")
    if header.producer_id >= 0 and (header.base_sequence < 0 or header.producer_epoch < 0):
        raise invalid("a batch with a producer id must have a producer epoch and a sequence")
    if attributes & TRANSACTIONAL and header.producer_id < 0:
        raise invalid("a transactional batch must have a producer id")


def set_base_offset(buffer: bytearray | memoryview, position: int, offset: int) -> None:
    """Set the base offset; it is not part of the CRC."""
    _OFFSET.pack_into(buffer, position, offset)


def set_leader_epoch(buffer: bytearray | memoryview, position: int, epoch: int) -> None:
    """Set the epoch of the leader that appends the batch; it is not part of the CRC."""
    _LENGTH.pack_into(buffer, position + _EPOCH_AT, epoch)


def write_header(buffer: bytearray | memoryview, position: int, header: BatchHeader) -> None:
    """Write ``header`` at ``position``, with a newly computed ``crc``."""
    HEADER.pack_into(buffer, position, *header)
    _CRC.pack_into(buffer, position + _CRC_AT, compute_crc(buffer, position, header.size))


def set_log_append_time(buffer: bytearray | memoryview, position: int, time_ms: int) -> None:
    """Set the timestamp of all records to ``time_ms`` (LogAppendTime), and recompute the CRC."""
    size = _LENGTH.unpack_from(buffer, position + _LENGTH_AT)[0] + LENGTH_OVERHEAD
    view = memoryview(buffer)
    view[position + _ATTRIBUTES_AT + 1] |= LOG_APPEND_TIME
    _OFFSET.pack_into(view, position + _MAX_TIMESTAMP_AT, time_ms)
    _CRC.pack_into(view, position + _CRC_AT, compute_crc(view, position, size))
