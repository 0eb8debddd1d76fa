"""``pegel groups delete-offsets``, and the advice that leads to it."""

import asyncio
import json
import re
import shlex
from contextlib import asynccontextmanager

import pytest
from click.testing import CliRunner

from dev.support.node import running_node
from pegel import AsyncClient
from pegel.errors import PegelError
from pegel_tools.cli.groups.command import groups
from pegel_tools.health.collecting.examination import diagnose_group
from pegel_tools.health.collecting.gaps import Gaps

pytestmark = pytest.mark.real_time
GROUP = "the billing"


@asynccontextmanager
async def _two_topics():
    """Yield a client, and a function that runs ``pegel groups``."""

    async def run(*words):
        return await asyncio.to_thread(CliRunner().invoke, groups, [*words, "-b", address])

    async with running_node() as node:
        address = "{}:{}".format(*node.node.addresses.client)
        async with AsyncClient(address) as client:
            for topic in "old", "new":
                await client.create_topic(topic, partitions=2)
                await client.send_many(topic, [b"x"] * 5, partition=0)
            yield client, run


async def _topics(client):
    return {tp.topic for tp in await client.admin.group_offsets(GROUP, missing_ok=True)}


async def test_a_running_group_forgets_the_topic_that_it_has_dropped():
    async with _two_topics() as (client, run):
        await client.admin.alter_group_offsets(GROUP, {("old", 0): 1, ("new", 0): 5})
        async with client.consumer("new", group=GROUP) as consumer:
            await consumer.wait_for_assignment(60)
            refused = await run("delete-offsets", GROUP, "--topic", "new", "--execute")
            assert refused.exit_code == 1
            assert "members that subscribe to 'new'" in refused.output
            planned = await run("delete-offsets", GROUP, "--topic", "old", "--json")
            assert json.loads(planned.stdout) == {
                "group": GROUP,
                "executed": False,
                "offsets": [{"topic": "old", "partition": 0, "offset": 1}],
            }
            assert await _topics(client) == {"old", "new"}
            _, found = await diagnose_group(client, GROUP, 60, Gaps())
            (advice,) = re.findall("`pegel groups ([^`]+)`", " ".join(one.text for one in found))
            assert (await run(*shlex.split(advice))).exit_code == 0
            assert await _topics(client) == {"new"}


async def test_several_topics_are_forgotten_together_unless_one_is_mistyped():
    async with _two_topics() as (client, run):
        await client.admin.alter_group_offsets(GROUP, {("old", 0): 1, ("new", 0): 5})
        wrong = await run("delete-offsets", GROUP, "--topic", "old", "--topic", "nwe", "--execute")
        assert (wrong.exit_code, await _topics(client)) == (1, {"old", "new"})
        assert "no offsets in nwe; it has offsets in new and old" in wrong.output
        done = await run("delete-offsets", GROUP, "--topic", "old", "--topic", "new", "--execute")
        assert (done.exit_code, await _topics(client)) == (0, set())


async def test_nothing_is_left_of_a_deleted_topic_and_an_unknown_group_is_an_error():
    async with _two_topics() as (client, run):
        await client.admin.alter_group_offsets(GROUP, {("old", 0): 1, ("new", 0): 5})
        await client.admin.delete_topic("old")
        done = await run("delete-offsets", GROUP, "--topic", "old", "--execute")
        # The coordinator deletes these offsets too, and may have been first.
        assert done.exit_code == 0 or "no offsets in old" in done.output
        assert await _topics(client) == {"new"}
        assert (await run("delete-offsets", "typo", "--topic", "new", "--execute")).exit_code == 1


async def test_a_share_group_forgets_whole_topics():
    async with _two_topics() as (client, run):
        starts = {("old", 0): 1, ("old", 1): 0, ("new", 0): 5}
        await client.admin._group_kinds["share"].set_positions(GROUP, starts, 60)
        with pytest.raises(PegelError, match="whole topics: include old-1"):
            await client.admin.delete_group_offsets(GROUP, [("old", 0)])
        done = await run("delete-offsets", GROUP, "--topic", "old", "--execute")
        assert (done.exit_code, await _topics(client)) == (0, {"new"})
