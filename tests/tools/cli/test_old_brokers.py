"""Read-only commands work with brokers that cannot report everything."""

from __future__ import annotations

import json

import pytest

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.describe_nodes import DescribedNode, DescribeNodesResponse
from tests.tools.cli.harness import fake_cluster, pegel

pytestmark = [pytest.mark.process, pytest.mark.ci]


async def test_missing_information_from_old_brokers_is_no_error() -> None:
    async with fake_cluster() as cluster:
        cluster.versions[ApiKey.LIST_PARTITION_REASSIGNMENTS] = -1  # before Kafka 2.4
        cluster.versions[ApiKey.DESCRIBE_CLUSTER] = -1
        cluster.add_topic("t")
        assert await pegel(cluster, "cluster", "health") == (0, "healthy\n", "")
        code, out, err = await pegel(cluster, "cluster", "describe")
        assert (code, err) == (0, "")
        assert "1 broker, 1 topic, 1 partition" in out
        code, out, err = await pegel(cluster, "explain", "t", "0")
        assert (code, err) == (0, "")
        assert "this cluster keeps no history that shows why" in out


async def test_nodes_with_different_releases_are_pointed_out() -> None:
    async with fake_cluster(brokers=2) as cluster:
        cluster.versions[ApiKey.DESCRIBE_NODES] = 0
        both = [
            DescribedNode(node_id=1, version="0.8.0"),
            DescribedNode(node_id=2, version="0.9.0"),
        ]
        cluster.script(ApiKey.DESCRIBE_NODES, DescribeNodesResponse(nodes=both))
        _, out, _ = await pegel(cluster, "cluster", "describe")
        assert out.splitlines()[1].endswith("VERSION")
        assert "nodes run different versions (0.8.0: 1; 0.9.0: 2)" in out
        same = [DescribedNode(node_id=i, version="0.8.0") for i in (1, 2)]
        cluster.script(ApiKey.DESCRIBE_NODES, *[DescribeNodesResponse(nodes=same)] * 2)
        _, out, _ = await pegel(cluster, "cluster", "describe")
        assert "different" not in out
        _, out, _ = await pegel(cluster, "cluster", "describe", "--json")
        assert json.loads(out)["versions"] == {"1": "0.8.0", "2": "0.8.0"}
