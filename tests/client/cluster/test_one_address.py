"""One bootstrap address is enough for every part of a client, once that broker has responded."""

from __future__ import annotations

import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from tests.client.consumer.simulated import simulated

CALLS = {
    "group": lambda client: client.admin.group_offsets("g", missing_ok=True),
    "state": lambda client: client.state.get("key"),
    "reassignments": lambda client: client.admin.list_reassignments(),
    "record": lambda client: client.send("orders", b"order"),
}


@pytest.mark.parametrize("call", CALLS)
@simulated
async def test_any_first_call_discovers_the_other_brokers(site, call):
    async with site.new_client("n2") as client:
        await CALLS[call](client)
        await site.kill(2)
        assert await client.admin.group_offsets("g", missing_ok=True) == {}


async def test_the_heartbeat_thread_knows_the_brokers_of_its_client():
    async with FakeCluster(3) as cluster:
        cluster.add_topic("t")
        async with pegel.AsyncClient(cluster.bootstrap.split(",")[0]) as client:
            of_thread = client._new_cluster(client._cluster.random)
            await client.send("t", b"")
            assert len(of_thread.metadata.endpoints()) == 3
