"""A mirror whose positions are lost finds its place again, in simulated time."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

import pegel
from dev.campaigns.addons.mirror.events import Topic, read_topic
from dev.campaigns.addons.mirror.groups import PATTERN, Groups
from dev.campaigns.addons.mirror.simulated import World
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.copying.groups import GroupTranslator
from pegel_addons.mirror.progress.history import History
from pegel_addons.mirror.progress.ledger import Ledger, position_record
from pegel_addons.mirror.routing.routes import Route

ROUTE = Route("a", "b", groups=(PATTERN,))


async def no_backup() -> None: ...


async def values(site, topic):
    return {n: [r.value for r in some] for n, some in (await read_topic(site, topic)).items()}


async def alarms(world):
    async with world.a.client() as a, world.b.client() as b:
        return "\n".join((await Inspection(Route("a", "b"), a, b, world.clock).status()).alarms)


async def copy_and_forget(world, *, is_compacted=False):
    """Copy twice, and put the positions back to where they were after the first time."""
    await asyncio.gather(world.a.until_led(), world.b.until_led())
    topic = Topic(world, "t", Random(1), no_backup, is_compacted=is_compacted)
    await topic.create()
    await topic.let_copy()
    async with world.b.client() as client:
        await (earlier := Ledger(ROUTE)).refresh(client)
        for _ in range(2):
            await topic.write()
        await topic.let_copy()
        for tp, position in earlier.positions.items():
            key, value = position_record(tp, position)
            await client.send(ROUTE.positions_topic, value, key=key)
    return topic


@pytest.mark.parametrize(
    ("is_compacted", "are_all_lost"),
    [(True, False), pytest.param(False, True, marks=pytest.mark.ci)],
)
@pytest.mark.ci
def test_no_record_is_repeated_or_skipped_and_groups_stay_exact(is_compacted, are_all_lost):
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world, is_compacted=is_compacted)
        if are_all_lost:
            async with world.b.client() as client:
                await client.delete_topic(ROUTE.positions_topic)
        said = await alarms(world)
        assert "a running mirror can" in said
        assert "delete" not in said
        await topic.write()
        world.start_mirror()
        groups = Groups(world, topic, Random(1))
        for rewind in (False, False, True, True):
            await groups.move(rewind=rewind)
            await asyncio.sleep(3)
            assert await groups.failover() == (set(), set())
        assert await values(world.b, "a.t") == await values(world.a, "t")
        assert not await alarms(world)

    world.run(story())


@pytest.mark.ci
def test_foreign_records_after_the_mirrors_own_still_stop_it():
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world)
        await topic.copy_is_written_to()
        had = (await values(world.b, "a.t"))[0]
        await topic.write()
        await topic.let_copy()
        assert "that this route did not write" in await alarms(world)
        assert (await values(world.b, "a.t"))[0] == had

    world.run(story())


@pytest.mark.ci
def test_the_map_of_another_source_topic_is_not_believed():
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world)
        had = await values(world.b, "a.t")
        async with world.b.client() as client:
            await client.delete_topic(ROUTE.positions_topic)
        await topic.source_is_recreated()
        await topic.let_copy()
        assert "leaves it as it is" in await alarms(world)
        assert await values(world.b, "a.t") == had

    world.run(story())


@pytest.mark.ci
def test_what_the_source_has_deleted_meanwhile_is_said_to_be_unknown():
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world)
        async with world.a.client() as client:
            await client.admin.delete_records({pegel.TopicPartition("t", 0): -1})
        had = (await values(world.b, "a.t"))[0]
        await topic.write()
        await topic.let_copy()
        assert "positions were lost, so it is unknown whether offsets" in await alarms(world)
        assert (await values(world.b, "a.t"))[0] == had + (await values(world.a, "t"))[0]

    world.run(story())


@pytest.mark.ci
def test_a_source_that_was_cut_back_meanwhile_is_not_skipped():
    world = World(1, ROUTE)

    async def story():
        await asyncio.gather(world.a.until_led(), world.b.until_led())
        topic = Topic(world, "t", Random(1), no_backup)
        await topic.create()
        await topic.source_is_restored()
        had, new = (await values(world.b, "a.t"))[0], [b"new %d" % n for n in range(30)]
        async with world.a.client() as a, world.b.client() as b:
            await b.delete_topic(ROUTE.positions_topic)
            async with a.producer(transactional_id="open") as producer, producer.transaction():
                await producer.send_many("t", new, partition=0)
                await producer.flush()
                await topic.let_copy()
        await topic.let_copy()
        assert (await values(world.b, "a.t"))[0] == had + new
        assert "the source was truncated" in await alarms(world)

    world.run(story())


@pytest.mark.ci
@pytest.mark.parametrize("are_all_lost", [False, True])
def test_what_the_copy_has_deleted_meanwhile_is_not_repeated_silently(are_all_lost):
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world)
        async with world.b.client() as client:
            await client.admin.delete_records({pegel.TopicPartition("a.t", 0): -1})
            if are_all_lost:
                await client.delete_topic(ROUTE.positions_topic)
        await topic.let_copy()
        ours, theirs = (await values(world.a, "t"))[0], (await values(world.b, "a.t"))[0]
        assert theirs == ours[-len(theirs) :]
        assert "may repeat records" in (said := await alarms(world))
        await topic.let_copy()
        assert await alarms(world) == said

    world.run(story())


@pytest.mark.ci
def test_records_that_both_sides_have_deleted_raise_no_alarm():
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world)
        async with world.a.client() as a, world.b.client() as b:
            await a.admin.delete_records({pegel.TopicPartition("t", 0): -1})
            await b.admin.delete_records({pegel.TopicPartition("a.t", 0): -1})
            await b.delete_topic(ROUTE.positions_topic)
        await topic.write()
        await topic.let_copy()
        assert await values(world.b, "a.t") == await values(world.a, "t")
        assert not await alarms(world)

    world.run(story())


@pytest.mark.ci
def test_the_route_back_finds_its_place_too():
    world = World(1, Route("a", "b", same_names=True))

    async def story():
        await asyncio.gather(world.a.until_led(), world.b.until_led())
        topic = Topic(world, "t", Random(1), no_backup)
        await topic.create()
        await topic.let_copy()
        world.route = world.route.reversed()
        async with world.a.client() as a, world.b.client() as b:
            await b.send("t", b"before the loss", partition=0)
            await topic.let_copy()
            await a.delete_topic(world.route.positions_topic)
            await b.send("t", b"after the loss", partition=0)
        await topic.let_copy()
        assert await values(world.a, "t") == await values(world.b, "t")

    world.run(story())


@pytest.mark.ci
@pytest.mark.parametrize("block", [4, 5, 6, 7, 1024])
def test_groups_follow_the_second_copy_if_only_the_map_has_kept_the_first(block, monkeypatch):
    monkeypatch.setattr("pegel_addons.mirror.progress.ledger._BLOCK", block)
    world = World(1, ROUTE)

    async def story():
        await asyncio.gather(world.a.until_led(), world.b.until_led())
        topic = Topic(world, "t", Random(1), no_backup)
        await topic.create()
        await topic.let_copy()
        kept = len((await read_topic(world.b, ROUTE.offsets_topic))[0])
        snapshot = await world.b.restart()
        async with world.a.client() as a:
            for value in (b"x", b"y", b"z"):  # each is followed by a marker, but only this time
                await a.send("t", value, partition=0)
                await topic.let_copy()
        entries = (await read_topic(world.b, ROUTE.offsets_topic))[0][kept:]
        await world.b.restart(snapshot)
        async with world.b.client() as b:
            for entry in entries:
                await b.send(ROUTE.offsets_topic, entry.value, key=entry.key)
        await topic.let_copy()
        tp, copy = pegel.TopicPartition("t", 0), pegel.TopicPartition("a.t", 0)
        ours, theirs = await read_topic(world.a, "t"), await read_topic(world.b, "a.t")
        async with world.a.client() as a, world.b.client() as b:
            group = {"g": {tp: pegel.CommittedOffset(ours[0][-2].offset, -1, "")}}
            found = (await GroupTranslator(a, b, ROUTE).translate(group))["g"][tp]
        assert (found.tp, found.offset) == (copy, theirs[0][-2].offset)

    world.run(story())


@pytest.mark.ci
def test_a_partition_that_could_not_be_compared_is_tried_again(monkeypatch):
    world, find_again = World(1, ROUTE), History.find_again

    async def without_a_leader(self, tp, *rest):
        if tp.partition:
            raise pegel.RequestTimeoutError("no leader")
        return await find_again(self, tp, *rest)

    async def story():
        topic = await copy_and_forget(world)
        await topic.source_gets_a_partition()
        await topic.let_copy()
        async with world.b.client() as client:
            await client.delete_topic(ROUTE.positions_topic)
        with monkeypatch.context() as patch:
            patch.setattr(History, "find_again", without_a_leader)
            await topic.let_copy()
        said = await alarms(world)
        await topic.write()
        await topic.let_copy()
        assert await values(world.b, "a.t") == await values(world.a, "t")
        assert not await alarms(world)
        assert "cannot be recovered at the moment: no leader" in said

    world.run(story())


@pytest.mark.ci
@pytest.mark.parametrize("is_created_again", [False, True])
def test_a_running_mirror_notices_that_its_positions_are_gone(is_created_again):
    world = World(1, ROUTE)

    async def story():
        topic = await copy_and_forget(world)
        world.start_mirror()
        await asyncio.sleep(3)
        async with world.b.client() as client:
            await client.delete_topic(name := ROUTE.positions_topic)
            if is_created_again:
                await client.create_topic(name, partitions=1, config={"cleanup.policy": "compact"})
        await asyncio.sleep(30)
        assert not await alarms(world)
        await topic.write()
        await topic.let_copy()
        assert await values(world.b, "a.t") == await values(world.a, "t")

    world.run(story())
