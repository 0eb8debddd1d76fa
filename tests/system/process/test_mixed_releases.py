"""With nodes of a recent release among them, absent controllers and slow brokers lose nothing."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack

import pytest

import pegel
from dev.support.load import PATIENCE, Load
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.runtime.networks.free_ports import Ports
from pegel_bench.chaos.releases import PEERS
from pegel_bench.systems.stutter import stuttering

pytestmark = [pytest.mark.process, pytest.mark.long]

CONTROLLERS = (4, 5, 6)


async def until_partitions(client, condition):
    async with asyncio.timeout(PATIENCE):
        while not condition((await client.admin.describe_topic("t")).partitions):
            await asyncio.sleep(0.2)


async def lose_the_majority(nodes, client):
    """Broker 1 leads partition 0, and goes on. Then it is replaced."""
    for n in CONTROLLERS[:2]:
        nodes.pause(n)
    await asyncio.sleep(3.0)  # all leases have expired
    await client.send("led-by-1", b"without controllers")
    nodes.pause(1)
    for n in CONTROLLERS[:2]:
        nodes.resume(n)
    await until_partitions(client, lambda partitions: partitions[0].leader not in {1, -1})
    nodes.resume(1)


async def lose_a_leader_beside_a_slow_broker(nodes, client, load):
    await until_partitions(client, lambda partitions: all(len(p.isr) == 3 for p in partitions))
    with stuttering(nodes, 3):
        await asyncio.sleep(6.0)  # leaders have found out by now
        nodes.pause(1)
        await load.more(100)
        await asyncio.sleep(3.0)  # its session has expired
    nodes.resume(1)
    await until_partitions(client, lambda partitions: all(len(p.isr) == 3 for p in partitions))


@pytest.mark.parametrize(
    "old_nodes", [{2, 3}, {3, 4, 5, 6}], ids=["old followers", "old controllers"]
)
@pytest.mark.parametrize("commit", PEERS)
def test_nothing_is_lost(commit, old_nodes, tmp_path):
    async def main(nodes, old):
        for n in (*nodes.clients, *CONTROLLERS):
            nodes.start(n, old if n in old_nodes else ROOT)
        for n in nodes.running:
            await asyncio.to_thread(nodes.ready, n)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            config = {"min.insync.replicas": 2}
            assignment = {0: [1, 2, 3], 1: [2, 3, 1], 2: [3, 1, 2]}
            await client.admin.create_topic("t", assignment=assignment, config=config)
            await client.admin.create_topic("led-by-1", assignment={0: [1, 2, 3]}, config=config)
            await client.send("led-by-1", b"before")
            async with Load(client, "t", 3) as load:
                await load.more(100)
                await lose_the_majority(nodes, client)
                await lose_a_leader_beside_a_slow_broker(nodes, client, load)
                await load.more(100)
            assert await load.findings(client) == []

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()), CONTROLLERS)
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(commit, tmp_path / "old")))
