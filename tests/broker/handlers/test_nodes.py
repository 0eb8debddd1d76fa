"""What health checks need besides Kafka's APIs: links, clocks, one setting of many topics."""

from __future__ import annotations

import pegel
from dev.support.node import running_node
from pegel.admin.types import NodeDescription
from pegel.runtime.version import NUMBER
from pegel_tools.health.collecting.examination import examine


async def test_a_single_node_has_no_problems_and_no_redundancy() -> None:
    async with running_node() as node:
        await node.create("orders", 1)
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            assert await client.admin.describe_nodes() == [
                NodeDescription(node.node.config.node_id, version=NUMBER)
            ]
            found = await examine(client, 10.0)
            assert found.problems == []
            assert found.can_lose == []
            assert found.losses is not None
            assert found.losses[0].quorum_by_design
            assert found.losses[0].by_design == ["orders"]


async def test_one_setting_of_many_topics_omits_deleted_ones() -> None:
    async with running_node() as node:
        await node.create("a", 1)
        await node.create("b", 1)
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            found = await client.admin.topic_settings("min.insync.replicas", ["a", "gone", "b"])
            assert found == {"a": "1", "b": "1"}
            assert await client.admin.topic_settings("min.insync.replicas", []) == {}
