"""``pegel topics`` with several names, patterns and previews."""

import json

import pytest

from tests.tools.cli.harness import node_and_commands

pytestmark = pytest.mark.process


async def _partitions(client):
    return {topic.name: len(topic.partitions) for topic in await client.admin.list_topics()}


async def test_nothing_changes_unless_all_arguments_are_right():
    async with node_and_commands() as (client, run):
        await run("topics create a b -p 2 -r 1 -c cleanup.policy=[compact,delete]")
        await run("topics create c b", code=1)
        await run("topics create c --dry-run")
        await run("topics alter a -c cleanup.policy=delete -p 1", code=1)
        await run("topics alter a typo -p 3", code=1)
        await run("topics alter a -c cleanup.policy=delete -p 3 --dry-run")
        assert await _partitions(client) == {"a": 2, "b": 2}
        assert await client.admin.topic_settings("cleanup.policy", ["a"]) == {"a": "compact,delete"}
        await run("topics alter a b -p 3")
        assert await _partitions(client) == {"a": 3, "b": 3}


async def test_a_pattern_deletes_only_its_topics_and_only_with_execute():
    async with node_and_commands() as (client, run):
        await run("topics create test-a test-b contest-c")
        assert (await run("topics delete ^test-")).out.count("would delete") == 2
        await run("topics delete contest-c --dry-run")
        await run("topics delete contest-c ^typo --execute", code=1)
        await run("topics delete typo --dry-run", code=1)
        assert len(await _partitions(client)) == 3
        await run("topics delete ^test- ^typo typo --if-exists --execute")
        assert list(await _partitions(client)) == ["contest-c"]


async def test_the_list_has_sizes():
    async with node_and_commands() as (client, run):
        await run("topics create t-empty t-full other -p 2")
        for partition in 0, 1:
            await client.send("t-full", bytes(5000), partition=partition)
        empty, full = json.loads((await run("topics list ^t- --json")).out)["topics"]
        assert (empty["bytes"], full["bytes"] // 1000, full["topic"]) == (0, 10, "t-full")


async def test_a_compacted_topic_refuses_a_trim_and_its_preview_alike():
    async with node_and_commands() as (_, run):
        await run("topics create t -c cleanup.policy=compact")
        for flag in "", "--execute":
            assert "cleanup.policy=compact" in (await run(f"topics trim t --all {flag}", 1)).err


async def test_many_topics_are_created_described_and_deleted_together():
    names = [f"t{number}" for number in range(8)]
    async with node_and_commands() as (client, run):
        await run("topics create t3 -p 2")
        created = await run(f"topics create {' '.join(names)} --if-not-exists")
        assert (created.out.count("created"), created.err.count("only one replica")) == (7, 1)
        await client.send("t3", b"one", partition=1)
        described = await run(f"topics describe {' '.join(names)} typo --json", code=1)
        ends = {
            topic["name"]: [one["end_offset"] for one in topic["partitions"]]
            for topic in map(json.loads, described.out.splitlines())
        }
        assert ends == {**{name: [0] for name in names}, "t3": [0, 1]}
        deleted = await run(f"topics delete typo {' '.join(names)} --json", code=1)
        assert json.loads(deleted.out)["deleted"] == names
        assert not await _partitions(client)


async def test_default_partitions_that_exceed_one_request_are_split():
    async with node_and_commands(num_partitions="4000") as (_, run):
        assert (await run("topics create a b c --dry-run")).out.count("would create") == 3
