"""Transaction markers (KIP-98): control batches with one record that end a transaction."""

from __future__ import annotations

import struct
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import read_header, write_header
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch

_CONTROL = 0x20
_ABORT, _COMMIT = 0, 1
_KEY = struct.Struct(">hh")  # version, type
_VALUE = struct.Struct(">hi")  # version, coordinator epoch


class EndMarker(NamedTuple):
    """How a transaction ended, and the epoch of the coordinator that ended it."""

    producer_id: int
    producer_epoch: int
    committed: bool
    coordinator_epoch: int


def encode_marker(marker: EndMarker, timestamp_ms: int) -> bytearray:
    """Encode the control batch, as a leader appends it."""
    batch = encode_batch(
        [_VALUE.pack(0, marker.coordinator_epoch)],
        keys=[_KEY.pack(0, _COMMIT if marker.committed else _ABORT)],
        timestamps=timestamp_ms,
        producer_id=marker.producer_id,
        producer_epoch=marker.producer_epoch,
        transactional=True,
    )
    header = read_header(batch)
    write_header(batch, 0, header._replace(attributes=header.attributes | _CONTROL))
    return batch


def read_marker(buffer: Buffer, position: int = 0) -> EndMarker | None:
    """Decode the control batch at ``position``; None if it does not end a transaction.

    Raises:
        CorruptBatchError: it is damaged, or not a control batch.
    """
    return marker_of(decode_batch(buffer, position))


def marker_of(columns: RecordColumns) -> EndMarker | None:
    """Like ``read_marker``, for a batch that is already decoded."""
    header = columns.header
    if not header.is_control:
        raise CorruptBatchError(ErrorCode.INVALID_RECORD, "not a control batch")
    key, value = (columns.keys[0], columns.values[0]) if len(columns) else (None, None)
    if key is None or len(key) < _KEY.size:
        return None
    _, kind = _KEY.unpack_from(key)
    if kind not in {_ABORT, _COMMIT}:
        return None
    # Later versions append further fields.
    epoch = _VALUE.unpack_from(value)[1] if value and len(value) >= _VALUE.size else -1
    return EndMarker(header.producer_id, header.producer_epoch, kind == _COMMIT, epoch)
