"""Validates clients' batches, and corrects what the client got wrong. Pure.

The client writes the header, and the broker relies on it for storing, finding and deleting records.
So everything that the header says about the records is checked against them or computed from them,
as in Kafka's LogValidator. Every record of every batch is read for that (``record_batch/kernel``),
so that no client can store a batch which stops the consumers.
"""

from __future__ import annotations

from typing import Any, Final

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import (
    CODEC_MASK,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    LOG_APPEND_TIME,
    TRANSACTIONAL,
    BatchHeader,
    check_batch,
    iter_batches,
    read_header,
    unreadable,
    write_header,
)
from pegel.protocol.record_batch.compression import Codec, CorruptBatchError, compress
from pegel.protocol.record_batch.decode import DEFAULT_MAX_BYTES, records_view
from pegel.protocol.record_batch.examine import check_records, examine
from pegel.protocol.record_batch.kernel import HAS_KERNEL
from pegel.protocol.record_batch.retain import rewrite_deltas
from pegel_broker.log.append_check import AppendCheck
from pegel_broker.log.config import LogConfig
from pegel_broker.log.errors import LogError, RejectedRecordsError
from pegel_broker.log.invalid_records import (
    REJECTED_RECORDS_MAX,
    check_record_sizes,
    refuse_times,
    refuse_without_key,
)
from pegel_broker.log.results import Buffer

# An uncompressed batch below this size is always checked on the event loop.
SMALL_BYTES = 16 << 10
# The event loop can check a batch in about a millisecond if the batch is within the following
# limits. The limits apply to the size of an uncompressed batch, to the size of a compressed batch
# before and after decompression, and to the number of records.
_QUICK_PLAIN_BYTES = 2 << 20 if HAS_KERNEL else 256 << 10
_QUICK_COMPRESSED_BYTES, _QUICK_DECOMPRESSED_BYTES = 32 << 10, 256 << 10
_QUICK_RECORDS = 32_768 if HAS_KERNEL else 2_048
# A producer sets two attributes: the codec, and whether the batch is transactional. The broker sets
# all other attributes.
_CLIENT_ATTRIBUTES = CODEC_MASK | TRANSACTIONAL
ATTRIBUTES_AT: Final = 22  # The position of the lower byte of a batch's attributes.
# With this value of compression.type, the producer's codec is kept. Every other value names a
# codec.
_KEEP: Final = "producer"
_CODECS = {
    "uncompressed": Codec.NONE,
    "gzip": Codec.GZIP,
    "snappy": Codec.SNAPPY,
    "lz4": Codec.LZ4,
    "zstd": Codec.ZSTD,
}
# Kafka's default lz4 level, 9, selects the fast compressor. Any other level selects the slow,
# high-compression mode, and is clamped to that mode's range of 3 to 12.
_LZ4_FAST, _LZ4_SLOW_MIN, _LZ4_SLOW_MAX = 9, 3, 12


class CheckedBatch:
    """A valid batch and its header. The batch may have been corrected by the check.

    ``found`` is what an ``AppendCheck`` has read from the batch, or None if no check has read it.
    """

    __slots__ = ("found", "header", "records")

    def __init__(self, header: BatchHeader, records: Buffer, found: object = None) -> None:
        self.header = header
        self.records = records
        self.found = found


class _TooLongError(Exception):
    """Decompressing the batch would take more time than the caller allows."""


def needs_codec(records: memoryview, config: LogConfig) -> bool:
    """Whether checking this batch includes decompressing or compressing its records."""
    is_compressed = len(records) >= HEADER_SIZE and read_header(records).attributes & CODEC_MASK
    return bool(is_compressed or _CODECS.get(config.compression_type))


def check_if_quick(
    records: memoryview, config: LogConfig, now_ms: int, check: AppendCheck[Any] | None = None
) -> CheckedBatch | memoryview | None:
    """Run ``check_client_batch`` if that is quick enough for the event loop, or else return None.

    If the batch is invalid, ``records`` is returned unchanged. The batch is rejected later, when
    the caller tries to append it. That way, errors that take precedence are reported first, for
    example that this broker is not the leader.
    """
    size = len(records)
    if not HEADER_SIZE <= size <= config.max_message_bytes:
        return records
    header = read_header(records)
    codec = header.attributes & CODEC_MASK
    if check is not None or codec != _CODECS.get(config.compression_type, codec):
        # Use lower limits, because decoding the records or recompressing them is much slower.
        most_sent = most_decompressed = SMALL_BYTES
    else:
        most_sent = _QUICK_COMPRESSED_BYTES if codec else _QUICK_PLAIN_BYTES
        most_decompressed = _QUICK_DECOMPRESSED_BYTES
    if size > most_sent or header.record_count > _QUICK_RECORDS:
        return None
    try:
        return check_client_batch(records, config, now_ms, check, most_decompressed)
    except _TooLongError:
        return None
    except LogError:
        return records


def check_client_batch(
    records: Buffer,
    config: LogConfig,
    now_ms: int,
    check: AppendCheck[Any] | None = None,
    most_decompressed: int = DEFAULT_MAX_BYTES,
) -> CheckedBatch:
    """Validate the one batch in ``records``, and recompress it if the topic requires that.

    If an add-on's rule (``check``) is given, this function calls only its ``read`` method. The
    rule's ``decide`` method accepts or refuses the batch later, when the batch is appended. Only
    ``check_if_quick`` passes ``most_decompressed``.

    Raises:
        LogError: CORRUPT_MESSAGE, INVALID_RECORD, MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE.
        RejectedRecordsError: INVALID_TIMESTAMP.
        MissingKeyError: INVALID_RECORD for records without a key in a compacted topic.
    """
    size = len(records)
    check_size(size, config)
    header = read_header(records)
    stated = header.batch_length + LENGTH_OVERHEAD
    if stated > size:
        # The error is INVALID_RECORD, which clients do not retry, because the same batch would fail
        # again.
        raise LogError(ErrorCode.INVALID_RECORD, f"a batch of {stated} bytes, but only {size} sent")
    try:
        check_batch(records, 0, header, client=True)
        if stated != size:
            raise LogError(
                ErrorCode.INVALID_RECORD, "a produce request may have one batch per partition"
            )
    except CorruptBatchError as error:
        raise LogError(error.code, error.message) from error
    try:
        most = min(most_decompressed, config.max_decompressed_batch_bytes)
        section = records_view(records, 0, header, most, strict=True)
        checked = _check_records(records, header, section, config, now_ms)
        if check is not None:
            checked.found = check.read(checked.records)
        return checked
    except CorruptBatchError as error:
        if error.code != ErrorCode.MESSAGE_TOO_LARGE:
            # The checksum is right, so the client sent these very bytes. The error is therefore not
            # CORRUPT_MESSAGE, which would make the client retry.
            raise LogError(ErrorCode.INVALID_RECORD, error.message) from error
        if most_decompressed < DEFAULT_MAX_BYTES:
            raise _TooLongError from None
        raise LogError(error.code, error.message) from error


def check_size(size: int, config: LogConfig) -> None:
    """Check that a batch of ``size`` bytes is neither too small nor too large.

    Raises LogError with INVALID_RECORD, MESSAGE_TOO_LARGE or RECORD_LIST_TOO_LARGE.
    """
    if size < HEADER_SIZE:
        raise LogError(ErrorCode.INVALID_RECORD, f"{size} bytes are not a record batch")
    if size > config.max_message_bytes:
        raise LogError(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"The batch has {size} bytes, but max.message.bytes is {config.max_message_bytes}: "
            "send smaller records or batches, or raise that setting.",
        )
    if size > config.segment_bytes:
        raise LogError(
            ErrorCode.RECORD_LIST_TOO_LARGE,
            f"The batch has {size} bytes, but segment.bytes is {config.segment_bytes}: send "
            "smaller records or batches, or raise that setting.",
        )


def check_restored_batches(records: Buffer, next_offset: int) -> list[tuple[int, BatchHeader]]:
    """Check batches from a backup, and return the position and header of each.

    The first batch must start at ``next_offset``. Records may be missing within a batch, for
    example after compaction, but there must be no gap between two batches. The records themselves
    are checked by ``check_restored_records``, which takes too long for the event loop.

    Raises:
        LogError: OFFSET_OUT_OF_RANGE, CORRUPT_MESSAGE, INVALID_RECORD.
    """
    found: list[tuple[int, BatchHeader]] = []
    end = 0
    try:
        for position, header in iter_batches(records):
            check_batch(records, position, header)
            if header.base_offset != next_offset:
                raise LogError(
                    ErrorCode.OFFSET_OUT_OF_RANGE,
                    f"a batch at offset {header.base_offset}, but the next one is {next_offset}",
                )
            if header.has_producer_id or header.is_transactional or header.is_control:
                why = "restored batches must have no producer, and must not belong to a transaction"
                raise LogError(ErrorCode.INVALID_RECORD, why)
            next_offset, end = header.next_offset, position + header.size
            found.append((position, header))
    except CorruptBatchError as error:
        raise LogError(error.code, error.message) from error
    if end != len(records):
        raise LogError(ErrorCode.INVALID_RECORD, "the last batch is incomplete")
    return found


def check_restored_records(records: Buffer) -> None:
    """Check every record of the batches from a backup.

    Raises:
        LogError: CORRUPT_MESSAGE if a batch was damaged in transit, INVALID_RECORD if consumers
            could not read it.
    """
    try:
        for position, header in iter_batches(records):
            check_batch(records, position, header)
            try:
                check_records(records, position, header)
            except CorruptBatchError as error:
                why = unreadable(header, error).message
                raise LogError(ErrorCode.INVALID_RECORD, why) from error
    except CorruptBatchError as error:
        raise LogError(error.code, error.message) from error


def _check_records(
    records: Buffer, header: BatchHeader, section: Buffer, config: LogConfig, now_ms: int
) -> CheckedBatch:
    """Check every record in the batch's decompressed records section (``section``).

    Rewrite the batch if its header is incorrect, or if the topic requires a different codec.
    """
    earliest, latest, consecutive, has_keys = examine(section, header)
    attributes = header.attributes
    codec = attributes & CODEC_MASK
    if codec and len(section) > config.max_decompressed_message_bytes:
        check_record_sizes(bytes(section), config.max_decompressed_message_bytes)
    if attributes & LOG_APPEND_TIME and config.log_append_time:
        why = "Send batches with CreateTime: only brokers stamp them with LogAppendTime."
        count = min(header.record_count, REJECTED_RECORDS_MAX)
        raise RejectedRecordsError([(n, why) for n in range(count)], ErrorCode.INVALID_TIMESTAMP)
    if config.compact_policy and not has_keys:
        refuse_without_key(bytes(section), header)
    if not config.log_append_time and (
        now_ms - earliest > config.timestamp_before_max_ms
        or latest - now_ms > config.timestamp_after_max_ms
    ):
        refuse_times(bytes(section), header, config, now_ms)
    target = codec if config.compression_type == _KEEP else _CODECS[config.compression_type]
    attributes &= _CLIENT_ATTRIBUTES
    if (
        consecutive
        and target == codec
        and latest == header.max_timestamp
        and attributes == header.attributes
    ):
        return CheckedBatch(header, records)
    if not consecutive:
        section = rewrite_deltas(bytes(section), header, renumber=True)
    true = header._replace(attributes=attributes, max_timestamp=latest)
    return _written(records, true, section, Codec(target), config, same=consecutive)


def _written(
    records: Buffer,
    header: BatchHeader,
    section: Buffer,
    codec: Codec,
    config: LogConfig,
    *,
    same: bool,
) -> CheckedBatch:
    """Encode a batch with this header and codec, and return it.

    ``records`` is the original batch, and ``section`` has the records to encode. ``same`` is true
    if those records are unchanged from the original batch.
    """
    if same and header.codec is codec:
        batch = bytearray(records)
    else:
        batch = bytearray(HEADER_SIZE)
        batch += compress(codec, section, _level(codec, config))
        check_size(len(batch), config)
        header = header._replace(
            batch_length=len(batch) - LENGTH_OVERHEAD,
            attributes=header.attributes & ~CODEC_MASK | codec,
        )
    write_header(batch, 0, header)
    return CheckedBatch(read_header(batch), batch)


def _level(codec: Codec, config: LogConfig) -> int | None:
    """The compression level for the topic, on the codec's own scale."""
    if codec is Codec.GZIP:
        return config.compression_gzip_level
    if codec is Codec.ZSTD:
        return config.compression_zstd_level
    if codec is Codec.LZ4 and config.compression_lz4_level != _LZ4_FAST:
        return min(max(config.compression_lz4_level, _LZ4_SLOW_MIN), _LZ4_SLOW_MAX)
    return None
