"""Finds the records of a batch that break a topic's rules, once a quick check has raised doubt.

This module must not be compiled. A batch can have millions of records, so its generators have to
stay lazy, and its loops have to let the event loop's thread run.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, islice

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import NO_TIMESTAMP, BatchHeader
from pegel.protocol.record_batch.examine import list_records
from pegel.protocol.record_batch.kernel import WalkedRecord
from pegel.protocol.record_batch.varint import decode as read_varint
from pegel_broker.log.config import LogConfig
from pegel_broker.log.errors import LogError, MissingKeyError, RejectedRecordsError

# A response names at most this many invalid records of a batch, because a compressed batch can have
# millions.
REJECTED_RECORDS_MAX = 10_000


def check_record_sizes(section: bytes, limit: int) -> None:
    """Raise LogError (INVALID_RECORD) if a record is larger than ``limit``."""
    position = 0
    while position < len(section):
        size, position = read_varint(section, position)
        if size > limit:
            raise LogError(
                ErrorCode.INVALID_RECORD,
                f"A record has {size} bytes once it is decompressed, which exceeds "
                f"max.decompressed.message.bytes ({limit}).",
            )
        position += size


def _numbered(section: bytes, header: BatchHeader) -> Iterator[tuple[int, WalkedRecord]]:
    return enumerate(chain.from_iterable(list_records(section, header)))


def refuse_without_key(section: bytes, header: BatchHeader) -> None:
    """Reject records without a key, because compaction could not keep them."""
    rejected = (
        (number, "The topic is compacted, so each record needs a key.")
        for number, (_, _, key, _, _, _) in _numbered(section, header)
        if key is None
    )
    raise MissingKeyError(list(islice(rejected, REJECTED_RECORDS_MAX)))


def refuse_times(section: bytes, header: BatchHeader, config: LogConfig, now_ms: int) -> None:
    """Check each record against ``message.timestamp.before.max.ms`` and ``…after.max.ms``."""
    first, last = now_ms - config.timestamp_before_max_ms, now_ms + config.timestamp_after_max_ms
    allowed = f"from {first} to {last}" if first > 0 else f"at most {last}"
    outside = (
        (number, f"The timestamp {time} must be {allowed}: check the clocks, and use milliseconds")
        for number, (_, delta, _, _, _, _) in _numbered(section, header)
        if (time := header.base_timestamp + delta) != NO_TIMESTAMP and not first <= time <= last
    )
    if rejected := list(islice(outside, REJECTED_RECORDS_MAX)):
        raise RejectedRecordsError(rejected, ErrorCode.INVALID_TIMESTAMP)
