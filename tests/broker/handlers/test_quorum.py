"""DescribeQuorum while the controllers lose their leader."""

from __future__ import annotations

import pytest

from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_quorum import (
    DescribeQuorumRequest,
    DescribeQuorumResponse,
    PartitionData,
    TopicData,
)
from pegel_broker.handlers import quorum
from pegel_controller.rpc.channel import ControllerChannel


async def test_a_leader_that_is_lost_during_the_request_is_missing(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Clients learn which controllers respond, before they give up."""
    found = [True, False]

    async def finds_leader(_channel: ControllerChannel, _within: float) -> bool:
        return found.pop(0)

    async def ask(*_: object, **__: object) -> ErrorCode:
        return ErrorCode.REQUEST_TIMED_OUT

    async with running_node() as node:
        client = await node.connect()
        monkeypatch.setattr(ControllerChannel, "finds_leader", finds_leader)
        monkeypatch.setattr(quorum, "ask", ask)
        topic = TopicData(topic_name="__cluster_metadata", partitions=[PartitionData()])
        response = await client.ask(
            DescribeQuorumRequest(topics=[topic]), 2, DescribeQuorumResponse
        )
        assert response.error_message == "there is no active controller"
        (voter,) = response.topics[0].partitions[0].current_voters
        assert voter.replica_id == 1
