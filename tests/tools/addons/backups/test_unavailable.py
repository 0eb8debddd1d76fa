"""A backup saves what it can reach, names the rest, and loses nothing that earlier ones had."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dev.campaigns.mirror.events import read_topic
from dev.campaigns.mirror.simulated import TOOLS_HOST, World
from dev.support.processes import PATIENT
from pegel import Client
from pegel.testing import LocalCluster
from pegel_tools.addons.backups.create import Created, create
from pegel_tools.addons.backups.prune import prune
from pegel_tools.addons.backups.restore import carry_out, check
from pegel_tools.addons.backups.stores import DirectoryStore
from pegel_tools.addons.backups.verify import verify
from pegel_tools.addons.mirror.routes import Route


class Site:
    """A simulated cluster with t-0 on node 1 and t-1 on node 2, and another one for restores."""

    def __init__(self, store: DirectoryStore) -> None:
        self.world, self.store = World(1, Route("a", "b")), store
        self.client, self.second = self.world.a.client, self.world.a.nodes[2]

    async def start(self, **config: object) -> None:
        await asyncio.gather(self.world.a.until_led(), self.world.b.until_led())
        async with self.client() as client:
            await client.create_topic("t", partitions=2, config=config)
            await client.admin.alter_group_offsets("g", {("t", 0): 0})
        await self.repair()
        await self.move_to_second("t", 1)
        await self.write(b"old", 0, 1)

    async def move_to_second(self, topic: str, partition: int) -> None:
        async with self.client() as client:
            await client.admin.alter_reassignments({(topic, partition): [2]})
        await asyncio.sleep(3)

    async def fail(self) -> None:
        self.second.kill()
        await asyncio.sleep(3)

    async def repair(self) -> None:
        self.second.start()
        await self.world.a.until_led(brokers=2)

    async def write(self, value: bytes, *partitions: int) -> None:
        async with self.client() as client:
            for number in partitions:
                await client.send("t", value, key=value[:9], partition=number)

    async def back_up(self, **options) -> Created:
        async with self.client(TOOLS_HOST) as client:
            return await create(client, self.store, timeout=3, **options)

    async def restored(self) -> list[list[bytes]]:
        """The keys of each partition, from the last backup alone."""
        prune(self.store, 2**60, execute=True)
        assert verify(self.store).problems == []
        async with self.world.b.client() as client:
            checked = await check(client, self.store, timeout=10)
            self.notes = " ".join(checked.plan.notes)
            await carry_out(client, checked, timeout=10)
            found = await read_topic(self.world.b, "t")
            await client.delete_topic("t")
        return [[record.key for record in found[number]] for number in (0, 1)]


@pytest.fixture
def site(tmp_path: Path):
    with closing(DirectoryStore(str(tmp_path), create=True)) as store:
        yield Site(store)


@pytest.mark.parametrize("earlier", ["none", "intact", "lost"])
def test_a_partition_without_a_leader(site: Site, earlier: str, monkeypatch) -> None:
    async def story() -> None:
        await site.start()
        if earlier != "none":
            await site.back_up()
        if earlier == "lost":
            site.store.remove("data/000000001.batches")
        await site.write(b"new", 0, 1)
        await site.fail()
        with monkeypatch.context() as patch:  # the alert must not take these for complete
            patch.delattr("pegel_tools.addons.backups.create.note_backup")
            first, second = await site.back_up(), await site.back_up()
        assert first.unavailable == {("t", 1): "the partition has no leader"}
        assert (second.moment.behind, second.bytes_copied) == (first.moment.behind, 0)
        assert await site.restored() == [[b"old", b"new"], [b"old"] if earlier == "intact" else []]
        assert "records of t-1 may be missing" in site.notes
        await site.repair()
        done = await site.back_up()
        assert (done.moment.is_complete, done.again) == (True, {})
        assert await site.restored() == [[b"old", b"new"]] * 2

    site.world.run(story())


def test_a_topic_that_is_copied_again_keeps_its_unavailable_partition(site: Site) -> None:
    async def story() -> None:
        await site.start(**{"cleanup.policy": "compact", "delete.retention.ms": 40_000})
        await site.back_up()
        await site.write(b"new", 0, 1)
        await site.fail()
        await asyncio.sleep(20)
        assert "too old" in (await site.back_up()).again["t"]
        assert await site.restored() == [[b"old", b"new"], [b"old"]]
        assert (await site.back_up()).again == {}
        await site.repair()
        assert "too old" in (await site.back_up()).again["t"], "t-1 may have lost tombstones"

    site.world.run(story())


def test_a_leader_dies_during_the_backup(site: Site) -> None:
    async def story() -> None:
        await site.start()
        for letter in b"a", b"b", b"c":
            await site.write(letter * 700_000, 0, 1)
        done = await site.back_up(on_progress=lambda _: site.second.running and site.second.kill())
        assert list(done.unavailable) == [("t", 1)]
        assert list(map(len, await site.restored())) == [4, 2]
        await site.repair()
        await site.back_up()
        assert list(map(len, await site.restored())) == [4, 4]

    site.world.run(story())


def test_a_leader_that_only_the_backup_cannot_reach(site: Site) -> None:
    async def story() -> None:
        await site.start()
        site.world.network.cut(TOOLS_HOST, "a2")
        assert list((await site.back_up()).unavailable) == [("t", 1)]
        assert await site.restored() == [[b"old"], []]

    site.world.run(story())


def test_groups_without_a_coordinator_keep_their_offsets(site: Site) -> None:
    async def story() -> None:
        await site.start()
        await site.move_to_second("__consumer_offsets", 0)
        groups = (await site.back_up()).moment.groups
        await site.fail()
        done = await site.back_up()
        assert done.groups_unavailable == "__consumer_offsets-0 has no leader"
        assert done.moment.groups["g"] == groups["g"]
        await site.restored()
        assert "could not read all groups" in site.notes

    site.world.run(story())


def test_a_restore_to_a_time_before_an_incomplete_backup_names_what_it_lacks(site: Site) -> None:
    async def story() -> None:
        await site.start()
        taken_ms = (await site.back_up()).moment.taken_ms
        await site.fail()
        await site.back_up()
        async with site.world.b.client() as client:
            checked = await check(client, site.store, timeout=10, until_ms=taken_ms + 1000)
        assert "records of t-1 may be missing" in checked.plan.notes[0]

    site.world.run(story())


@pytest.mark.long
@pytest.mark.process
def test_the_command_names_the_partition_and_exits_with_1(tmp_path: Path) -> None:
    def backup(*words: str) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-m", "pegel", "backup", *words, str(tmp_path)]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    with LocalCluster(settings=PATIENT) as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("scratch", partitions=1, replication=1)
        cluster.terminate(client.admin.describe_topic("scratch").partitions[0].leader)
        done = backup("create", "-b", cluster.bootstrap, "--timeout=15")
    assert (done.returncode, "scratch-0 could not be read" in done.stdout) == (1, True), done
    assert backup("list").stdout.split()[-1] == "no"
