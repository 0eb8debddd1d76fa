"""Record batches in Kafka's format v2 (magic 2), encoded and decoded column by column."""

from pegel.protocol.record_batch.batch import (
    BatchHeader,
    check_batch,
    iter_batches,
    read_header,
)
from pegel.protocol.record_batch.columns import Record, RecordColumns
from pegel.protocol.record_batch.compression import Codec, CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.encode import encode_batch

__all__ = [
    "BatchHeader",
    "Codec",
    "CorruptBatchError",
    "Record",
    "RecordColumns",
    "check_batch",
    "decode_batch",
    "encode_batch",
    "iter_batches",
    "read_header",
]
