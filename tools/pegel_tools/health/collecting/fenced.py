"""Finds the fenced brokers whose process still runs: it starts, is cut off, or has a hung disk."""

from __future__ import annotations

import asyncio

from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    ConfigResourceType,
    QuorumDescription,
)
from pegel.client import AsyncClient
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel_tools.health.judging.losses import SILENT_MS


async def fenced_but_running(
    client: AsyncClient,
    cluster: ClusterDescription,
    quorum: QuorumDescription | None,
    timeout: float,
) -> set[int]:
    """Return the fenced brokers that respond under their id, or that the controller hears from."""
    heard: set[int] = set()
    if quorum is not None:
        heard = {one.node_id for one in quorum.observers if quorum.silence_ms(one) <= SILENT_MS}
    fenced = [broker for broker in cluster.brokers if broker.fenced]
    responds = await asyncio.gather(*(_responds(client, broker, timeout) for broker in fenced))
    return {
        b.node_id for b, does in zip(fenced, responds, strict=True) if does or b.node_id in heard
    }


async def _responds(client: AsyncClient, broker: BrokerDescription, timeout: float) -> bool:
    """Ask for the broker's own settings, which no other node at its address would describe."""
    own = DescribeConfigsResource(
        resource_type=ConfigResourceType.BROKER,
        resource_name=str(broker.node_id),
        configuration_keys=["node.id"],
    )
    request = DescribeConfigsRequest(resources=[own])
    endpoint = Endpoint(broker.node_id, broker.host, broker.port)
    try:
        async with time_limit(timeout):
            pool = client._cluster.pool
            response = await pool.ask(endpoint, request, DescribeConfigsResponse, timeout=timeout)
    except (PegelError, TimeoutError):
        return False
    return any(not result.error_code for result in response.results)
