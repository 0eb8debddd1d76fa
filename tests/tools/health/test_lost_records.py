"""Tools report records that a group has lost, also after the group has skipped them."""

from __future__ import annotations

from dev.support.node import running_node
from pegel import AsyncClient
from pegel_tools.health.health import group_problems
from pegel_tools.health.reading import read_groups


async def test_health_names_a_group_that_has_lost_records():
    async def losses():
        problems = group_problems(await read_groups(client, 60))
        return [one.about for one in problems if one.kind == "group lost records"]

    async with running_node() as node:
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}") as client:
            await client.create_topic("t", partitions=1)
            await client.send_many("t", [b"x"] * 100)
            for group, offset in ("slow", 10), ("quick", 60):
                await client.admin.alter_group_offsets(group, {("t", 0): offset})
            await client.admin.delete_records({("t", 0): 60})
            for _ in range(3):  # before, while and after the coordinator counts them
                assert await losses() == [{"group": "slow", "records": 50}]
                await node.node.components().group_lag.look()
            await client.admin.alter_group_offsets("slow", {("t", 0): 100})
            assert await losses() == [{"group": "slow", "records": 50}]
