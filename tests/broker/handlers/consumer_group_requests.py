"""Requests of the members of a group that uses the consumer protocol."""

from __future__ import annotations

from typing import Any

from dev.support.node import RawClient
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)


async def beat(client: RawClient, **fields: Any) -> ConsumerGroupHeartbeatResponse:
    request = ConsumerGroupHeartbeatRequest(**{"group_id": "g", "member_id": "a", **fields})
    while True:
        response = await client.ask(request, 1, ConsumerGroupHeartbeatResponse)
        if response.error_code not in (
            ErrorCode.NOT_COORDINATOR,
            ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        ):
            return response


async def join(client: RawClient, **fields: Any) -> ConsumerGroupHeartbeatResponse:
    first = {"rebalance_timeout_ms": 1_000, "topic_partitions": [], "subscribed_topic_names": ["t"]}
    return await beat(client, member_epoch=0, **{**first, **fields})
