"""DeleteRecords: deletes the records before an offset, on every live replica (KIP-107)."""

from __future__ import annotations

import asyncio

from pegel.protocol.messages.delete_records import (
    DeleteRecordsPartitionResult,
    DeleteRecordsRequest,
    DeleteRecordsResponse,
    DeleteRecordsTopicResult,
)
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import WRITE_COST


@handles(DeleteRecordsRequest)
async def delete_records(request: Request[DeleteRecordsRequest]) -> DeleteRecordsResponse:
    """One result per partition; ``low_watermark`` is -1 if it failed."""
    message, replicas = request.message, request.broker.replicas
    # If a partition is listed twice, the last offset applies, as its records can only be deleted
    # once.
    wanted: dict[str, dict[int, int]] = {}
    for topic in message.topics:
        offsets = {p.partition_index: p.offset for p in topic.partitions}
        wanted.setdefault(topic.name, {}).update(offsets)
    asked = [(name, index) for name, found in wanted.items() for index in found]
    await replicas.count_all(asked)
    await replicas.await_standing(asked, lambda standing: standing.final)
    # Start all of them before waiting for any, so that one time-out covers the request.
    deletions = (
        replicas.delete_records(name, index, wanted[name][index], message.timeout_ms)
        for name, index in asked
    )
    begun = dict(zip(asked, await completed(listed(deletions, WRITE_COST)), strict=True))
    topics = []
    for name, partitions in wanted.items():
        results = []
        for index in partitions:
            waiting = begun[name, index]
            result = await waiting if isinstance(waiting, asyncio.Future) else waiting
            results.append(
                DeleteRecordsPartitionResult(
                    partition_index=index,
                    low_watermark=result.low_watermark,
                    error_code=result.error,
                )
            )
        topics.append(DeleteRecordsTopicResult(name=name, partitions=results))
    return DeleteRecordsResponse(topics=topics)
