"""WriteTxnMarkers, as a coordinator sends it."""

from __future__ import annotations

import pytest

from dev.support.logs import NOW, admit
from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarker,
    WritableTxnMarkerTopic,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel.protocol.record_batch import encode_batch
from pegel_broker.log import PartitionLog

TOPICS = [
    WritableTxnMarkerTopic(name="t", partition_indexes=[0, 1, 9]),
    WritableTxnMarkerTopic(name="none", partition_indexes=[0]),
]


def _mark(epoch: int, *, commit: bool = True, coordinator_epoch: int = 1) -> WritableTxnMarker:
    return WritableTxnMarker(
        producer_id=7,
        producer_epoch=epoch,
        transaction_result=commit,
        topics=TOPICS,
        coordinator_epoch=coordinator_epoch,
        transaction_version=2,
    )


def _begin(log: PartitionLog, epoch: int) -> None:
    batch = encode_batch(
        [b"x"],
        timestamps=NOW,
        producer_id=7,
        producer_epoch=epoch,
        base_sequence=0,
        transactional=True,
    )
    admit(log, 7, epoch)
    log.append_as_leader(batch, log.latest_epoch, NOW)


@pytest.mark.parametrize("version", [1, 2])
async def test_each_partition_gets_its_marker_and_its_own_result(version: int) -> None:
    async with running_node() as node:
        await node.create("t", 2)
        first, second = sorted(
            (log for log in node.node.logs.logs() if log.topic == "t"), key=lambda x: x.partition
        )
        client = await node.connect()

        async def ask(*markers: WritableTxnMarker) -> list[list[int]]:
            request = WriteTxnMarkersRequest(markers=list(markers))
            response = await client.ask(request, version, WriteTxnMarkersResponse)
            return [
                [p.error_code for topic in answer.topics for p in topic.partitions]
                for answer in response.markers
            ]

        _begin(first, 3)
        nowhere = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION] * 2
        assert await ask(_mark(4, commit=False)) == [[0, 0, *nowhere]]
        assert first.aborted_from(0)(9) == [(7, 0)]
        assert (first.high_watermark, second.high_watermark) == (2, 1)
        assert first.last_stable_offset(2) == 2
        old = [ErrorCode.INVALID_PRODUCER_EPOCH] * 2
        past = [ErrorCode.TRANSACTION_COORDINATOR_FENCED] * 2
        assert await ask(_mark(4), _mark(3), _mark(5, coordinator_epoch=0)) == [
            [0, 0, *nowhere],
            [*old, *nowhere],
            [*past, *nowhere],
        ]
        _begin(first, 4)
        again = ErrorCode.INVALID_PRODUCER_EPOCH if version == 2 else ErrorCode.NONE
        assert await ask(_mark(4)) == [[again, 0, *nowhere]]
        assert await ask() == []
