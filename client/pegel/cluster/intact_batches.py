"""Checks fetched batches for programs that pass them on without decoding them. Pure."""

from __future__ import annotations

from pegel.protocol.messages.fetch import PartitionData
from pegel.protocol.record_batch.batch import (
    MAGIC,
    MAGIC_AT,
    BatchHeader,
    check_batch,
    corrupt,
    invalid,
    iter_batches,
)
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.types import TopicPartition


def intact_batches(data: PartitionData, offset: int) -> memoryview:
    """Return the batches that were fetched from ``offset``, up to the first damaged one.

    The next fetch begins with the damaged batch, and then fails.

    Raises:
        CorruptBatchError: none of the wanted batches can be trusted.
    """
    assert data.records is None or isinstance(data.records, bytes | bytearray | memoryview)
    records = memoryview(data.records or b"")
    if len(records) > MAGIC_AT and records[MAGIC_AT] != MAGIC:
        raise invalid("the batch is damaged, or its format is older than Kafka 0.11")
    headers: list[BatchHeader] = []
    try:
        for position, header in iter_batches(records):
            check_batch(records, position, header)
            headers.append(header)
    except CorruptBatchError:
        if not headers or headers[-1].next_offset <= offset:
            raise
    _check_offsets(headers, data.high_watermark)
    return records[: sum(header.size for header in headers)]


def _check_offsets(headers: list[BatchHeader], high_watermark: int) -> None:
    """No checksum covers a batch's offset. If two are out of order, either may be the wrong one."""
    reached = 0
    for header in headers:
        if header.base_offset < reached or 0 < high_watermark <= header.base_offset:
            raise corrupt(f"a batch is damaged: offset {header.base_offset} is out of order")
        reached = header.next_offset


def explain_damage(
    tp: TopicPartition, offset: int, how: str = "the broker has found damage"
) -> str:
    return (
        f"{tp}: reading stops at offset {offset}, because {how}; run "
        f"`pegel topics check {tp.topic} --partition {tp.partition}`"
    )
