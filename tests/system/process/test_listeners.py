"""A second listener is added to a running cluster node by node, and no client notices."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import AUTHORITY, NODE
from dev.support.load import Load
from dev.support.node import free_port
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.nightly]

# Brokers change to their own listener in the same step.
SETTINGS = f"""
listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:SSL
inter.broker.listener.name=INSIDE
listener.name.outside.ssl.keystore.location={NODE}
"""


async def test_listeners_are_added_while_the_cluster_runs() -> None:
    outside = {node_id: free_port() for node_id in (1, 2, 3)}
    with LocalCluster(3) as cluster:
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            await client.create_topic("t", partitions=3, replication=3)
            async with Load(client, "t", 3) as load:
                for node_id, node in cluster.nodes.items():
                    await asyncio.to_thread(cluster.terminate, node_id)
                    file = Path(node.data_dir) / "server.properties"
                    lines = file.read_text().splitlines()
                    at = next(i for i, line in enumerate(lines) if line.startswith("listeners="))
                    lines[at] += (
                        f",INSIDE://127.0.0.1:{free_port()},OUTSIDE://127.0.0.1:{outside[node_id]}"
                    )
                    file.write_text("\n".join(lines) + SETTINGS)
                    await asyncio.to_thread(cluster.restart, node_id)
                await load.more(100)
        async with pegel.AsyncClient(f"localhost:{outside[1]}", tls=AUTHORITY) as client:
            told = await client.admin.describe_cluster()
            assert {b.node_id: b.port for b in told.brokers} == outside
            async with client.consumer("t", offset_reset="earliest") as consumer:
                found = 0
                while found < sum(load.sent):
                    found += len(await consumer.next_batch())
