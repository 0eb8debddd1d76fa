"""RestoreRecords: appends batches from a backup, which keep their offsets."""

from __future__ import annotations

import asyncio

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.restore_records import (
    MAX_BATCHES,
    RestoreRecordsRequest,
    RestoreRecordsResponse,
)
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.results import PartitionProduceResult
from pegel_controller.metadata.image import INTERNAL_TOPICS


@handles(RestoreRecordsRequest)
async def restore_records(request: Request[RestoreRecordsRequest]) -> RestoreRecordsResponse:
    message, replicas = request.message, request.broker.replicas
    records = message.records
    assert records is None or isinstance(records, memoryview)
    why = _refusal(message.topic, records)
    if why or records is None:
        return RestoreRecordsResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=why)
    result = await replicas.restore(message.topic, message.partition, records, message.timeout_ms)
    if isinstance(result, DelayedProduce):
        result = await _committed(result)
    replica = replicas.replica(message.topic, message.partition)
    return RestoreRecordsResponse(
        error_code=result.error,
        error_message=result.message,
        log_end_offset=-1 if replica is None else replica.log.log_end_offset,
    )


def _refusal(topic: str, records: memoryview | None) -> str:
    if records is None or not len(records):
        return "the request contains no record batch"
    if topic in INTERNAL_TOPICS:
        return f"only the brokers write to {topic}: choose another topic"
    try:
        count = sum(1 for _ in iter_batches(records))
    except CorruptBatchError as error:
        return error.message
    return "" if count <= MAX_BATCHES else f"more than {MAX_BATCHES} batches: send fewer at a time"


def _committed(operation: DelayedProduce) -> asyncio.Future[PartitionProduceResult]:
    done: asyncio.Future[PartitionProduceResult] = asyncio.get_running_loop().create_future()

    def on_done(result: PartitionProduceResult) -> None:
        if not done.done():
            done.set_result(result)

    if operation.done:
        on_done(operation.result)
    else:
        operation.on_done = on_done
    return done
