"""``pegel groups wait`` succeeds only if it has seen that the lag is small enough."""

import asyncio
import json

import pytest

from tests.tools.cli.harness import node_and_commands

pytestmark = pytest.mark.process


async def test_the_exit_code_says_whether_the_group_has_caught_up():
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=1)
        await client.send_many("t", [b"1", b"2", b"3"])
        await client.admin.alter_group_offsets("billing", {("t", 0): 1})
        late = await run("groups wait billing --max-lag 1 --timeout 2 --json", code=1)
        assert json.loads(late.out) == {"group": "billing", "lag": 2, "caught_up": False}
        assert "2 records behind" in (await run("groups wait billing --max-lag 2")).out
        typo = await run("groups wait biling --timeout 2", code=1)
        assert "did you mean 'billing'?" in typo.err


async def test_a_group_may_start_later():
    async with node_and_commands() as (client, run):
        await client.create_topic("t", partitions=1)
        await client.send("t", b"1")
        waited, _ = await asyncio.gather(
            run("groups wait late"), run("consume t --group late --exit-at-end")
        )
        assert waited.out == "group late has caught up\n"
