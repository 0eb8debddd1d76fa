"""A memory limit slows producers down, and refuses nothing that they ordinarily send."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

import pytest

from dev.support.node import produce_request, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import PartitionProduceData, ProduceResponse
from pegel.protocol.record_batch import Codec, encode_batch
from pegel_broker.config.memory_limit import budgets_within
from pegel_broker.log.directory import log_directory
from pegel_broker.network.receiving import ReceivingMemory
from pegel_broker.replication.leader import validation_queue

LIMITED = {**budgets_within(256_000_000), "broker.session.timeout.ms": 600_000}


async def _send(node, partitions: int, size: int, codec: Codec = Codec.NONE) -> set[int]:
    """Send one request with a batch for each partition, and return the error codes."""
    batch = memoryview(encode_batch([bytes(size)], timestamps=1, codec=codec))
    request = produce_request("t", batch)
    request.timeout_ms = 600_000
    request.topic_data[0].partition_data = [
        PartitionProduceData(index=number, records=batch) for number in range(partitions)
    ]
    response = await (await node.connect()).ask(request, 9, ProduceResponse)
    return {one.error_code for one in response.responses[0].partition_responses}


@pytest.mark.ci
async def test_requests_with_a_batch_for_each_of_many_partitions_are_accepted(monkeypatch) -> None:
    # Whether these other limits are reached depends on how quickly their threads get to run.
    monkeypatch.setattr(validation_queue, "WAITING_BYTES_MAX", 1 << 30)
    monkeypatch.setattr(log_directory, "MAX_UNWRITTEN_BYTES", 1 << 30)
    async with running_node(**LIMITED) as node:
        await node.create("t", partitions=40)
        errors = await asyncio.gather(*(_send(node, 40, 1_000_000) for _ in range(3)))
        assert errors == [{ErrorCode.NONE}] * 3
        (directory,) = node.node.broker.replicas.logs.directories
        assert not directory._cached, "one cached batch would keep its whole request in memory"


@pytest.mark.parametrize(
    ("allowed", "codec", "error"),
    [
        (20_000_000, Codec.NONE, ErrorCode.NONE),
        (20_000_000, Codec.ZSTD, ErrorCode.NONE),
        (1_000_000, Codec.ZSTD, ErrorCode.MESSAGE_TOO_LARGE),
    ],
)
async def test_a_record_may_be_as_large_as_its_topic_allows(allowed, codec, error) -> None:
    async with running_node(**LIMITED) as node:
        await node.create("t", max_message_bytes=allowed)
        assert await _send(node, 1, 18_000_000, codec) == {error}


def test_arriving_requests_wait_until_queued_ones_have_drained() -> None:
    memory, oldest, other = ReceivingMemory(limit=100), Mock(), Mock()

    def held() -> list[int]:
        return [
            r.hold_receiving.call_count - r.release_receiving.call_count for r in (oldest, other)
        ]

    memory.on_received(oldest, 40)
    memory.on_received(other, 40)
    for queued, expected in (30, [0, 1]), (30, [1, 1]), (-30, [0, 1]), (-30, [0, 0]):
        memory.on_queued(queued)
        assert held() == expected
