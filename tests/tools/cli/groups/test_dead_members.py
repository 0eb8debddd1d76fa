"""Members that were killed do not block a reset; members that may continue do."""

import asyncio
import signal
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from dev.support.node import running_node
from pegel import AsyncClient
from pegel.admin.types import GroupActivity, MemberActivity
from pegel_tools.cli.groups.dead_members import with_only_dead_members
from tests.tools.cli.harness import pegel, start


@pytest.mark.process
async def test_a_killed_member_is_removed_but_not_a_paused_one():
    reset = ("groups", "reset-offsets", "g", "--topic", "t", "--to-earliest")
    async with running_node() as node:
        cluster = SimpleNamespace(bootstrap="{}:{}".format(*node.node.addresses.client))
        async with AsyncClient(cluster.bootstrap) as client:
            await client.create_topic("t", partitions=1)
            await client.send("t", b"1")
            member = await start(cluster, "consume", "t", "--group", "g")
            try:
                assert await member.stdout.readline() == b"1\n"
                member.send_signal(signal.SIGSTOP)
                assert (await pegel(cluster, *reset, "--execute"))[0] == 1
            finally:
                member.kill()
                await member.wait()
            assert (await pegel(cluster, *reset, "--dry-run"))[0] == 0
            assert len((await client.admin.describe_group("g")).members) == 1
            code, _, err = await pegel(cluster, *reset, "--execute")
            assert (code, "removed 1 dead member" in err) == (0, True)
            assert (await client.admin.group_offsets("g"))["t", 0].offset == 0


async def test_a_member_that_reconnects_is_not_dead():
    client = Mock(admin=AsyncMock())
    client._cluster.clock.monotonic = asyncio.get_running_loop().time
    client.admin.describe_group.return_value.members = [SimpleNamespace(member_id="m")]
    client.admin.group_activity.side_effect = [
        GroupActivity({"m": MemberActivity(1.0, 44.0, 0.0, is_connected)}, {})
        for is_connected in (False, True)
    ]
    assert await with_only_dead_members(client, "g", 100) is None
