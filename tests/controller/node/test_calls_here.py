"""A broker reaches the active controller in its own process without a socket."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

from dev.support.world import real_world
from pegel_controller.node.node import ControllerNode
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel
from tests.controller.node.test_node import Cluster, run, until
from tests.controller.node.test_state_requests import KEY, PUT, offered


@asynccontextmanager
async def beside(cluster: Cluster, node: ControllerNode) -> AsyncGenerator[ControllerChannel]:
    channel = ControllerChannel(
        real_world(9), node.node_id, cluster.voters, node.cluster_id, call_here=node.call_here
    )
    channel.start()
    try:
        await channel.wait_connected()
        yield channel
    finally:
        await channel.close()


def test_a_change_is_made_once_although_its_first_caller_has_given_up(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        node, _ = await offered(cluster)
        async with beside(cluster, node) as channel:
            first = asyncio.create_task(channel.call("change_state", PUT.under(b"id"), 60))
            while not node.controller.proposed.image.state.entries:
                await asyncio.sleep(0)
            first.cancel()
            await asyncio.sleep(0)
            assert not (await channel.call("change_state", PUT.under(b"id"), 60)).error
            assert node.controller.proposed.image.state.entries.get(KEY).version == 1
            assert channel._connection._correlation_id == 1, "only the hello was sent"

    run(tmp_path, test)


def test_calls_go_on_at_the_next_active_controller(tmp_path: Path) -> None:
    async def test(cluster: Cluster) -> None:
        old, _ = await offered(cluster)
        async with beside(cluster, old) as channel:
            fetch = m.MetadataFetchRequest(old.node_id, old.image.index, 30_000)
            fetching = asyncio.create_task(channel.call("metadata_fetch", fetch, 60))
            await until(lambda: bool(channel._calls_here), "the fetch waits")
            await old.raft.transfer_leadership()
            await until(lambda: channel.controller_id not in (-1, old.node_id), "it has moved")
            await until(lambda: not channel._calls_here, "the fetch has moved with it")
            assert not (await channel.call("change_state", PUT, 60)).error
            assert (await fetching).entries

    run(tmp_path, test)
