"""A backup saves what it can reach, names the rest, and loses nothing that earlier ones had."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from dev.campaigns.addons.mirror.simulated import TOOLS_HOST
from dev.support.processes import PATIENT
from pegel import Client
from pegel.testing import LocalCluster
from pegel_addons.backups.cli.command import _report_created
from pegel_addons.backups.restoring.restore import check
from pegel_addons.backups.storage.format import BackupError
from pegel_addons.backups.storage.stores import DirectoryStore
from tests.addons.backups.simulated import Site


@pytest.fixture
def site(tmp_path: Path):
    with closing(DirectoryStore(str(tmp_path), create=True)) as store:
        yield Site(store)


@pytest.mark.ci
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
            patch.delattr("pegel_addons.backups.creating.create.note_backup")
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


@pytest.mark.ci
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


@pytest.mark.ci
@pytest.mark.parametrize(("lost", "first", "last"), [(1, 1, 3), (2, 2, 3), (3, 0, 1), (4, 0, 2)])
def test_an_unavailable_partition_keeps_its_longest_range_after_a_loss(
    site: Site, lost: int, first: int, last: int, capsys
) -> None:
    keys = [b"old", b"a", b"b", b"c"]

    async def story() -> None:
        await site.start()
        await site.back_up()
        for key in keys[1:]:
            await site.write(key, 0, 1)
            await site.back_up()
        site.store.remove(f"data/{lost:09}.batches")
        await site.fail()
        for _ in range(2):
            _report_created(await site.back_up(), as_json=False)
            assert f"only its offsets {first} to {last}" in capsys.readouterr().out
        assert await site.restored() == [keys, keys[first : last + 1]]
        await site.repair()
        await site.back_up()
        assert await site.restored() == [keys, keys]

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


@pytest.mark.ci
def test_a_leader_that_only_the_backup_cannot_reach(site: Site) -> None:
    async def story() -> None:
        await site.start()
        site.world.network.cut(TOOLS_HOST, "a2")
        assert list((await site.back_up()).unavailable) == [("t", 1)]
        assert await site.restored() == [[b"old"], []]

    site.world.run(story())


@pytest.mark.ci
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


@pytest.mark.ci
def test_a_restore_to_a_time_before_an_incomplete_backup_names_what_it_lacks(site: Site) -> None:
    async def story() -> None:
        await site.start()
        taken_ms = (await site.back_up()).moment.taken_ms
        await site.fail()
        await site.back_up()
        async with site.world.b.client() as client:
            with pytest.raises(BackupError, match="t: unavailable during the next backup"):
                await check(client, site.store, timeout=10, until_ms=taken_ms + 1000)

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
