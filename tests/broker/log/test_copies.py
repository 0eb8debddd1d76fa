"""A log directory that was copied file by file while its broker went on."""

from random import Random
from uuid import UUID

import pytest

from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, config, drain, read_all, settle
from dev.support.memory_disk import MemoryDisk
from dev.support.tiers import quick_first
from pegel_broker.log.journal.files import remove_journal
from pegel_broker.log.manager import copy_check

SETTINGS = config(segment_bytes=600, index_interval_bytes=100)


class Source:
    """A running broker with the log t-0."""

    async def start(self):
        self.harness = Harness()
        self.disk = self.harness.disk
        self.manager = await self.harness.manager(SETTINGS)
        self.log = self.manager.create("t", 0, TOPIC_ID)
        await self.write(12)
        return self

    async def write(self, count):
        for _ in range(count):
            self.log.append_as_leader(batch(size=60), 0, NOW)
            await settle(self.log)
        self.log.high_watermark = self.log.log_end_offset
        await self.log.flush()
        self.log.sync_segments(lambda: None)
        await drain(20)
        self.log.checkpoints.mark_all()
        self.log.checkpoints.write_checkpoints()
        await drain(20)

    def copy(self, target, below=PATH):
        for path in sorted(self.disk.files):
            if path.startswith(below):
                put(target, path, self.disk.read_file(path))
        return target

    async def copy_slowly(self, target, random, folder=PATH):
        """As tar does: it lists a folder, and then reads one file after another."""
        names = self.disk.list_directory(folder)
        for path in [f"{folder}/{name}" for name in random.sample(names, len(names))]:
            if path in self.disk.directories:
                await self.copy_slowly(target, random, path)
            elif self.disk.exists(path):
                data = self.disk.read_file(path)
                if path == self.log.segments[-1].path():  # A write may be in progress.
                    data = data[: max(0, len(data) - random.choice((0, 1, 100)))]
                put(target, path, data)
            await self.write(random.randrange(3))


def put(disk, path, data):
    disk.make_directories(path.rpartition("/")[0])
    disk.write_file(path, data)
    disk.files[path].identity = "copied"  # Each disk in memory counts its files from 1.


def segments(disk):
    return {path: disk.read_file(path) for path in disk.files if path.endswith(".log")}


@pytest.mark.parametrize("seed", quick_first(range(200), quick=12, ci=40))
async def test_a_slow_copy_serves_a_prefix_and_goes_on(seed):
    source, copy = await Source().start(), Harness()
    await source.copy_slowly(copy.disk, Random(seed))
    manager = await copy.manager(SETTINGS, page_cache_lost=bool(seed % 2))
    log, copy_id = manager.get("t", 0), manager.copy_id
    assert (log.offline, manager.is_copy, bool(copy_id)) == (None, True, True)
    end = log.log_end_offset
    assert end >= 11
    assert (await read_all(source.log)).startswith(await read_all(log))
    log.append_as_leader(batch(), 1, NOW)
    await settle(log)
    copy.kill()
    manager = await Harness(disk=copy.disk).manager(SETTINGS)
    assert (manager.get("t", 0).log_end_offset, manager.is_copy) == (end + 1, False)
    assert manager.copy_id == copy_id  # The controller may not have heard of the copy yet.


async def test_only_a_copy_may_end_before_its_checkpoints(caplog):
    source = await Source().start()
    source.harness.kill()
    remove_journal(source.disk, PATH)  # It would restore the last batch.
    del source.disk.files[source.log.segments[-1].path()].data[-1:]
    assert (await Harness(disk=source.copy(MemoryDisk())).manager()).get("t", 0).offline is None
    assert "records_missing partition=t-0" in caplog.text
    assert (await Harness(disk=source.disk.copy()).manager()).get("t", 0).offline
    source.disk.write_file(f"{PATH}/{copy_check.FILE}", b"")  # The operator says that it is one.
    assert (await Harness(disk=source.disk).manager()).get("t", 0).log_end_offset == 11


async def test_a_copy_of_a_stopped_broker_has_lost_nothing():
    source = await Source().start()
    await source.manager.close()
    manager = await Harness(disk=source.copy(MemoryDisk())).manager()
    assert (manager.is_copy, manager.was_clean, bool(manager.copy_id)) == (True, True, True)
    del source.disk.files[source.log.segments[-1].path()].data[-1:]
    assert (await Harness(disk=source.copy(MemoryDisk())).manager()).get("t", 0).offline


@pytest.mark.parametrize("other_host", [False, True])
@pytest.mark.parametrize("fault", ["wrong bit", "missing segment"])
async def test_a_copy_does_not_excuse_damage(fault, other_host):
    source = await Source().start()
    disk = source.copy(MemoryDisk())
    if fault == "wrong bit":
        disk.files[source.log.segments[-1].path()].data[-1] ^= 1
    else:
        disk.remove(source.log.segments[1].path())
        disk.remove(f"{PATH}/recovery-point-offset-checkpoint")
    before = segments(disk)
    manager = await Harness(disk=disk).manager(page_cache_lost=other_host)
    assert "the directory is a copy" in manager.get("t", 0).offline
    await manager.close()
    assert (await Harness(disk=disk).manager()).get("t", 0).offline
    assert segments(disk) == before


async def test_segments_that_retention_removed_between_two_passes_are_set_aside():
    source = await Source().start()
    disk = source.copy(MemoryDisk())
    stale = segments(disk)
    await source.write(20)
    source.log.delete_records_before(25)
    live = await read_all(source.log)
    await source.manager.close()
    manager = await Harness(disk=source.copy(disk)).manager()
    assert await read_all(manager.get("t", 0)) == live
    (folder,) = manager.set_aside()
    aside = [data for path, data in segments(disk).items() if path.startswith(folder)]
    assert sorted(aside) == sorted(stale.values())


@pytest.mark.parametrize("records", [2, 40])
async def test_the_marker_of_an_earlier_topic_costs_no_live_segment(records):
    source = await Source().start()
    await source.write(20)
    source.log.delete_records_before(25)
    await drain()
    disk = source.copy(MemoryDisk())
    source.manager.delete("t", 0)
    source.log = source.manager.create("t", 0, UUID(int=9), config(segment_bytes=1000))
    await source.write(records)
    await source.manager.close()
    before = segments(source.copy(disk))
    for stops_cleanly in (True, False, True):
        harness = Harness(disk=disk)
        manager = await harness.manager()
        assert "delete nothing" in manager.get("t", 0).offline
        await manager.close() if stops_cleanly else harness.kill()
    assert segments(disk) == before


async def test_a_refused_copy_is_an_ordinary_log_once_it_has_loaded():
    source = await Source().start()
    await source.manager.close()
    disk, last = source.copy(MemoryDisk()), source.log.segments[-1].path()
    whole, reasons = disk.read_file(last), []
    for data in (whole[:-1], whole, whole[:-1]):
        disk.write_file(last, data)
        manager = await Harness(disk=disk).manager()
        reasons.append(manager.get("t", 0).offline)
        await manager.close()
    assert [reason and "is a copy" in reason for reason in reasons] == [True, None, False]
