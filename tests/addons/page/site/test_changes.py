"""The live page makes exactly the change that it has shown, and only with ``execute``."""

import time
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from dev.support.node import running_node
from pegel import AsyncClient
from pegel.errors import PegelError
from pegel_addons.page.site import changes
from pegel_addons.page.site.arguments import ArgumentError, Arguments

DAY_MS = 86_400_000


@asynccontextmanager
async def cluster():
    """``t`` keeps three old and two new records, and ``g`` has offsets in it and in ``other``."""
    async with (
        running_node(log_retention_hours=48) as node,
        AsyncClient("{}:{}".format(*node.node.addresses.client)) as client,
    ):
        now = int(time.time() * 1000)
        for name, config in ("t", {"retention.ms": -1}), ("other", {}):
            await client.create_topic(name, partitions=1, config=config)
            times = [now - (3 if config else 1) * DAY_MS] * 3 + [now] * 2
            await client.send_many(name, [b"x"] * 5, timestamps=times)
        await client.admin.alter_group_offsets("g", {("t", 0): 5, ("other", 0): 1})
        yield client


async def state(client):
    admin, found = client.admin, {}
    for listed in await admin.list_topics():
        topic = await admin.describe_topic(listed.name, offsets=True)
        settings = [(e.name, e.value) for e in await admin.describe_config("topic", topic.name)]
        found[topic.name] = [(p.start_offset, p.end_offset) for p in topic.partitions], settings
    for (topic, _), committed in (await admin.group_offsets("g", missing_ok=True)).items():
        found[f"g in {topic}"] = committed.offset
    return found


async def ask(client, change, given):
    return await change(client, Arguments({"topic": "t", "group": "g", "broker": 1} | given))


@pytest.mark.parametrize(
    ("change", "given", "shown", "changed"),
    [
        (changes.create_topic, {"topic": "new"}, ["1 (default)", "172800000 (default)"], {"new"}),
        (
            changes.create_topic,
            {"topic": "new", "settings": [["min.insync.replicas", "5"]]},
            ["the topic has only 1 replica"],
            {"new"},
        ),
        (
            changes.alter_topic,
            {"name": "retention.ms", "value": None},
            ["172800000 (default)", "up to 3 records"],
            {"t"},
        ),
        (changes.alter_topic, {"name": "retention.ms", "value": "9" * 10}, ["no records"], {"t"}),
        (changes.alter_topic, {"name": "retention.bytes", "value": "0"}, ["up to 5 rec"], {"t"}),
        (changes.alter_topic, {"name": "cleanup.policy", "value": "compact"}, ["among 5"], {"t"}),
        (changes.alter_topic, {"name": "min.insync.replicas", "value": "5"}, ["only 1"], {"t"}),
        (
            changes.alter_broker,
            {"name": "log.retention.ms", "value": "3600000"},
            ["up to 3 records"],
            {"other"},
        ),
        (changes.alter_broker, {"name": "log.retention.ms", "value": None}, ["172800000 ("], set()),
        (changes.alter_broker, {"name": "message.max.bytes", "value": None}, ["1048588 ("], set()),
        (changes.grow_topic, {"partitions": 4}, ["'1', '4'"], {"t"}),
        (changes.empty_topic, {}, ["counted as offsets", "'5', '0'"], {"t"}),
        (changes.delete_topic, {}, ["'5', None"], {"t", "g in t"}),
        (changes.delete_group, {}, ["'2', None"], {"g in t", "g in other"}),
        (changes.forget_topic, {}, ["'5', None"], {"g in t"}),
    ],
)
async def test_a_change_is_shown_first(change, given, shown, changed):
    async with cluster() as client:
        before = await state(client)
        preview = await ask(client, change, given)
        assert [text for text in shown if text not in str(preview["lines"])] == []
        assert (preview["executed"], await state(client)) == (False, before)
        done = await ask(client, change, given | preview["promise"] | {"execute": True})
        assert (done["executed"], done["lines"]) == (True, preview["lines"])
        after = await state(client)
        assert {key for key in before | after if before.get(key) != after.get(key)} == changed


async def test_records_that_arrive_after_the_preview_are_kept():
    async with cluster() as client:
        preview = await ask(client, changes.empty_topic, {})
        await client.send_many("t", [b"later"] * 4)
        await ask(client, changes.empty_topic, preview["promise"] | {"execute": True})
        assert (await state(client))["t"][0] == [(5, 9)]


async def _create_again(client):
    await client.admin.delete_topic("t")
    await client.create_topic("t", partitions=1)
    await client.send_many("t", [b"new"] * 5)


@pytest.mark.parametrize(
    ("change", "given", "meanwhile"),
    [
        (changes.empty_topic, {}, _create_again),
        (changes.delete_topic, {}, _create_again),
        (changes.delete_topic, {}, lambda client: client.send("t", b"later")),
        (changes.delete_group, {}, lambda c: c.admin.alter_group_offsets("g", {("t", 0): 2})),
        (changes.forget_topic, {}, lambda c: c.admin.alter_group_offsets("g", {("t", 0): 2})),
        (
            changes.alter_topic,
            {"name": "retention.ms", "value": None},
            lambda client: client.admin.alter_config("broker", "", {"log.retention.ms": DAY_MS}),
        ),
    ],
)
async def test_a_confirmation_that_would_do_something_else_is_refused(change, given, meanwhile):
    async with cluster() as client:
        preview = await ask(client, change, given)
        await meanwhile(client)
        before = await state(client)
        with pytest.raises(ArgumentError, match="preview it again"):
            await ask(client, change, given | preview["promise"] | {"execute": True})
        assert await state(client) == before


async def test_a_senseless_change_is_refused():
    async with cluster() as client:
        for change, given in [
            (changes.create_topic, {"partitions": -2}),
            (changes.create_topic, {"partitions": 100_001}),
            (changes.create_topic, {"replicas": -2}),
            (changes.create_topic, {"replicas": 1001}),
            (changes.create_topic, {"settings": [["retention.ms", ""]]}),
            (changes.alter_topic, {"name": "typo", "value": "2"}),
            (changes.alter_broker, {"broker": -1, "name": "flush.ms", "value": "2"}),
            (changes.alter_broker, {"broker": 2**31, "name": "flush.ms", "value": "2"}),
            (changes.grow_topic, {"partitions": 1}),
            (changes.grow_topic, {"partitions": 100_001}),
            (changes.forget_topic, {"topic": "unread"}),
        ]:
            with pytest.raises(ArgumentError):
                await ask(client, change, given)


async def test_a_preview_offers_nothing_that_the_brokers_would_refuse():
    async with cluster() as client:
        await client.admin.alter_config("topic", "t", {"cleanup.policy": "compact"})
        with pytest.raises(PegelError, match=r"cleanup\.policy=compact"):
            await ask(client, changes.empty_topic, {})
        with pytest.raises(PegelError, match="is an internal topic"):
            await ask(client, changes.delete_topic, {"topic": "__consumer_offsets"})


@pytest.mark.parametrize("given", [{}, {"execute": True}])
async def test_records_are_deleted_only_if_all_partitions_have_a_leader(given):
    client = AsyncMock()
    offline = SimpleNamespace(partition=0, leader=-1, start_offset=None, end_offset=None)
    client.admin.describe_topic.return_value.partitions = [offline]
    with pytest.raises(PegelError, match="t-0 has no leader"):
        await ask(client, changes.empty_topic, given)


async def test_the_deletion_of_a_topic_names_the_partitions_that_it_cannot_count():
    client = AsyncMock()
    client.admin.describe_topic.return_value.partitions = [
        SimpleNamespace(partition=0, leader=1, start_offset=2, end_offset=9),
        SimpleNamespace(partition=1, leader=-1, start_offset=None, end_offset=None),
    ]
    lines = (await ask(client, changes.delete_topic, {}))["lines"]
    assert [before for _, before, _ in lines[1:]] == ["7", "1"]
