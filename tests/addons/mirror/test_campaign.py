"""Logs that are cut back, in simulated time: chosen cases, and a few seeds of the campaign."""

from __future__ import annotations

import asyncio
from contextlib import closing
from random import Random

import pytest

from dev.campaigns.addons.mirror import verdicts
from dev.campaigns.addons.mirror.events import Topic, read_topic
from dev.campaigns.addons.mirror.simulated import World
from dev.support.tiers import quick_first
from pegel_addons.backups.creating.create import create
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.stores import DirectoryStore
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.routing.routes import Route


@pytest.mark.parametrize("seed", quick_first(range(1, 3), quick=0, ci=1))
def test_the_commands_and_backups_tell_the_truth(seed: int) -> None:
    assert verdicts.run_seed(seed, rounds=2)["backups that continued"]


@pytest.mark.ci
@pytest.mark.parametrize(
    "event",
    [
        Topic.copy_elects_uncleanly,
        pytest.param(Topic.source_withdraws_a_right, marks=pytest.mark.nightly),
    ],
)
def test_the_commands_and_backups_tell_the_truth_after(event, monkeypatch) -> None:
    monkeypatch.setattr(verdicts, "EVENTS", [event])
    assert verdicts.run_seed(1, rounds=1)["verdicts on different sides"]


@pytest.mark.ci
@pytest.mark.parametrize("is_compacted", [False, True])
def test_a_restored_source_that_has_grown_past_its_old_end_is_copied_without_a_gap(
    is_compacted,
) -> None:
    world = World(1, Route("a", "b"))

    async def no_backup() -> None: ...

    async def story() -> None:
        await asyncio.gather(world.a.until_led(), world.b.until_led())
        topic = Topic(world, "t", Random(1), no_backup, is_compacted=is_compacted)
        await topic.create()
        before = len((await read_topic(world.a, "t"))[0])
        await topic.source_is_restored()
        had = [record.value for record in (await read_topic(world.b, "a.t"))[0]]
        for _ in range(6):
            await topic.write()
        async with world.a.client() as a, world.b.client() as b:
            verdict = await Inspection(world.route, a, b, world.clock).status()
        assert "the source was truncated" in verdict.differences[0]
        await topic.let_copy()
        new = [record.value for record in (await read_topic(world.a, "t"))[0][before:]]
        assert len(new) > len(had) - before > 0
        assert [record.value for record in (await read_topic(world.b, "a.t"))[0]] == had + new

    world.run(story())


@pytest.mark.ci
def test_a_cut_is_noticed_although_compaction_has_removed_the_last_batch(tmp_path) -> None:
    world = World(1, Route("a", "b"))
    config = {"cleanup.policy": "compact", "max.compaction.lag.ms": 500}

    async def write(*keys: bytes) -> None:
        async with world.a.client() as client:
            for key in keys:
                await client.send("t", key, key=key)
        await asyncio.sleep(5)

    async def copy(store) -> None:
        world.start_mirror()
        await asyncio.sleep(5)
        world.kill_mirror()
        async with world.a.client() as client:
            await create(client, store, timeout=10)

    async def story(store) -> list[set[bytes]]:
        await asyncio.gather(world.a.until_led(), world.b.until_led())
        async with world.a.client() as client:
            await client.create_topic("t", partitions=1, config=config)
        await write(b"first")
        snapshot = await world.a.restart()
        await write(b"lost", b"lost too")
        await copy(store)
        await world.a.restart(snapshot)
        await write(b"new", b"twice", b"twice")
        await copy(store)
        async with world.b.client() as client:
            await restore(client, store, timeout=10)
        return [{r.key for r in (await read_topic(world.b, name))[0]} for name in ("a.t", "t")]

    with closing(DirectoryStore(str(tmp_path), create=True)) as store:
        mirrored, restored = world.run(story(store))
    now = {b"first", b"new", b"twice"}
    assert (mirrored, restored) == (now | {b"lost", b"lost too"}, now)
