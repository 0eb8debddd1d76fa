"""TLS is enabled node by node in a running cluster, and no client notices."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

import pegel
from dev.support.certificates import AUTHORITY, NODE
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.nightly]

# The first settings of the nodes, with which their ports accept both.
CERTIFIED = {"ssl.keystore.location": NODE, "ssl.truststore.location": AUTHORITY}
ENCRYPTED = "listener.security.protocol.map=CONTROLLER:SSL\n"


async def _restart_each(cluster: LocalCluster, only_tls: bool) -> None:
    for node_id, node in cluster.nodes.items():
        await asyncio.to_thread(cluster.terminate, node_id)
        file = Path(node.data_dir) / "server.properties"
        text = file.read_text()
        if only_tls:
            text = text.replace("PLAINTEXT://", "SSL://") + ENCRYPTED
        else:
            text += "".join(f"{key}={value}\n" for key, value in CERTIFIED.items())
        file.write_text(text)
        await asyncio.to_thread(cluster.restart, node_id)


async def _write(client: pegel.AsyncClient, step: str, done: asyncio.Event) -> list[bytes]:
    sent: list[bytes] = []
    while not done.is_set():
        value = f"{step}-{len(sent)}".encode()
        await client.send("t", value)
        sent.append(value)
        await asyncio.sleep(0.002)
    return sent


async def test_tls_can_be_enabled_while_the_cluster_runs() -> None:
    with LocalCluster(3) as cluster:
        sent: list[bytes] = []
        async with pegel.AsyncClient(cluster.bootstrap) as plain:
            await plain.create_topic("t", partitions=1, replication=3)
            for step, tls in (("certificates", None), ("encryption", AUTHORITY)):
                done = asyncio.Event()
                async with pegel.AsyncClient(cluster.bootstrap, tls=tls) as client:
                    writing = asyncio.create_task(_write(client, step, done))
                    await _restart_each(cluster, only_tls=tls is not None)
                    done.set()
                    sent += await writing
        async with pegel.AsyncClient(cluster.bootstrap, tls=AUTHORITY) as client:
            found: list[bytes | None] = []
            async with client.consumer("t", offset_reset="earliest") as consumer:
                while len(found) < len(sent):
                    found += [record.value for record in await consumer.next_batch()]
            assert found == sent
        async with pegel.AsyncClient(cluster.bootstrap) as plain:
            with pytest.raises(pegel.EncryptionError):
                await plain.admin.list_topics()
