"""Commands have the same JSON key for the same thing, beside any earlier one."""

import json

import pytest

from tests.tools.cli.harness import node_and_commands

pytestmark = [pytest.mark.process, pytest.mark.ci]


async def test_the_usual_keys():
    async def shown(line):
        return json.loads((await run(f"{line} --json")).out)

    async with node_and_commands() as (client, run):
        assert (await shown("topics create t -p 2"))["executed"]
        for line in "cluster describe", "cluster balance":
            (broker,) = (await shown(line))["brokers"]
            assert broker["broker"] == broker["id"] == 1
        configs = await shown("cluster configs 1")
        assert (configs["id"], configs["broker"]) == (1, "1")
        assert (await shown("cluster configs"))["id"] is None
        for line in "topics alter t -c retention.ms=-1", "topics configs t":
            assert (await shown(line))["settings"] == {"retention.ms": "-1"}
        for topic in (await shown("topics list"))["topics"][0], await shown("topics describe t"):
            assert (topic["topic"], topic["partition_count"]) == ("t", 2)
        await client.admin.alter_group_offsets("g", {("t", 0): 0})
        for group in (await shown("groups list"))["groups"][0], await shown("groups describe g"):
            assert (group["group"], group["member_count"]) == ("g", 0)
        assert (await shown("topics delete t"))["executed"]
