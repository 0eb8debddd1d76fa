"""Many logs share the disk's flushes, and a sync delays only the log that has asked for it."""

import asyncio
import errno

import pytest

from dev.support.logs import (
    CACHING,
    NOW,
    SYNC_QUEUES,
    TOPIC_ID,
    Harness,
    Listening,
    batch,
    config,
    drain,
    settle,
)
from dev.support.memory_disk import FLUSHES, MemoryDisk
from dev.support.waiting import until
from pegel.runtime.disks.disk import SyncError
from pegel.runtime.disks.sync_threads import SYNCS_AT_ONCE
from pegel_broker.log.directory import checkpointing, log_directory
from pegel_broker.log.phases import DirectoryEntries, replace_file, run_all
from pegel_broker.log.segments.index_files import save_tail

SYNCED = config()


async def until_idle(manager):
    """Wait until the queues have stayed idle, although they may pause between groups."""
    idle_turns = 0
    while idle_turns < 30:
        is_idle = all(queue.is_idle for queue in manager.directories[0]._queues.values())
        idle_turns = idle_turns + 1 if is_idle else 0
        await asyncio.sleep(0)


async def append_to_each(logs, epoch=0):
    for log in logs:
        log.append_as_leader(batch(), epoch, NOW)
    for log in logs:
        await settle(log)


async def two_logs():
    """Return a synced and an unsynced log, each with a record."""
    harness = Harness()
    manager = await harness.manager()
    logs = [manager.create("t", 0, TOPIC_ID, SYNCED), manager.create("u", 0, TOPIC_ID, CACHING)]
    await append_to_each(logs)
    await drain()
    return harness, manager, *logs


@pytest.mark.parametrize("count", [10, pytest.param(300, marks=pytest.mark.ci)])
async def test_each_step_of_a_life_takes_few_rounds_of_syncs(count, monkeypatch):
    monkeypatch.setattr(checkpointing, "REST_FACTOR", 0)
    monkeypatch.setattr(checkpointing, "CHECKPOINT_INTERVAL", 3600)
    harness = Harness()
    disk, manager = harness.disk, await harness.manager(SYNCED)
    flushes_per_round = -(-count // SYNCS_AT_ONCE)
    disk.flushes = 0

    async def expect(rounds, checkpoints=0):
        await until_idle(manager)
        flushes, disk.flushes = disk.flushes, 0
        assert 0 < flushes <= rounds * flushes_per_round + 2 * checkpoints

    logs = [manager.create("t", number, TOPIC_ID) for number in range(count)]
    await expect(rounds=3)
    await append_to_each(logs)
    await expect(rounds=2, checkpoints=4)  # with the first leader epoch, and the new journal
    await append_to_each(logs)
    await expect(rounds=1)
    await append_to_each(logs, epoch=1)
    await expect(rounds=3)

    cuts = [log.truncate_to(2) for log in logs]
    while manager.directories[0].writes.is_idle:
        await asyncio.sleep(0)
    # A real queue is busy with its first flush while the event loop queues the other logs.
    harness.queues.hold("log-background", *SYNC_QUEUES)
    await drain(count + 10)
    harness.queues.release("log-background")
    await asyncio.gather(*cuts)
    harness.queues.release(*SYNC_QUEUES)
    await expect(rounds=8, checkpoints=3)  # with the logs' departure from the journal

    for log in logs:
        log.roll(NOW)
    await expect(rounds=4)
    await append_to_each(logs, epoch=2)
    await expect(rounds=4)

    harness.kill()
    for log in logs:
        disk.files[log.segments[-1].path()].data += batch(base_offset=3)[:30]
    manager = await harness.manager()
    await expect(rounds=7, checkpoints=4)  # with the removal of the replayed journal
    assert {log.log_end_offset for log in manager.logs()} == {3}

    await manager.close()
    await expect(rounds=6, checkpoints=4)
    harness.lose_power()
    assert (await harness.manager()).was_clean


async def test_new_logs_share_the_syncs_of_the_parent_directory():
    harness = Harness()
    manager = await harness.manager(SYNCED)
    calls = []
    harness.disk.fault = lambda *call: calls.append(call)
    logs = [manager.create("t", number, TOPIC_ID) for number in range(10)]
    harness.queues.hold("log-background")
    await drain()
    harness.queues.release("log-background")
    for _ in range(2):
        await append_to_each(logs)
        assert 1 <= calls.count(("sync_directory", "/data")) <= 2


async def test_a_further_append_syncs_only_the_journal():
    harness, _, synced, _ = await two_logs()
    calls = []
    harness.disk.fault = lambda *call: calls.append(call)
    await append_to_each([synced])
    assert [path for call, path in calls if call in FLUSHES] == ["/data/journal.a"]


async def test_the_first_append_waits_neither_for_the_epochs_nor_for_the_journal_to_grow():
    harness = Harness()
    manager = await harness.manager(SYNCED)
    log, calls = manager.create("t", 0, TOPIC_ID), []
    harness.disk.fault = lambda *call: calls.append(call)
    log.epochs.assign(0, 0)  # as a leader does before its first record
    await until_idle(manager)
    await append_to_each([log])
    synced = [path.rpartition("/")[2] for call, path in calls if call in FLUSHES]
    assert synced.index("partition.metadata") < synced.index("leader-epoch-checkpoint.tmp")
    assert synced.count("journal.a") == 1


async def test_the_id_of_a_new_log_is_written_only_once():
    harness = Harness()
    manager = await harness.manager()
    calls = []
    harness.disk.fault = lambda *call: calls.append(call)
    await append_to_each([manager.create("t", 0, TOPIC_ID)])
    assert sum(call == "append" and "partition.metadata" in path for call, path in calls) == 1


async def test_a_sync_delays_only_its_own_log():
    harness, _, synced, unsynced = await two_logs()
    harness.queues.hold(*SYNC_QUEUES)
    for _ in range(3):
        synced.append_as_leader(batch(), 0, NOW)
        await append_to_each([unsynced])
    assert (
        synced.state.durability.written_offset,
        synced.stored_offset,
        unsynced.stored_offset,
    ) == (4, 1, 4)
    stored = []
    synced.listen(Listening(stored=lambda: stored.append(synced.stored_offset)))
    harness.queues.release(*SYNC_QUEUES)
    await drain()
    assert stored == [2, 4]  # The first sync began before the last two writes.


async def test_the_write_queue_never_waits_for_a_flush():
    harness, manager, synced, unsynced = await two_logs()
    harness.queues.hold(*SYNC_QUEUES, "log-background")
    before = harness.disk.flushes
    synced.roll(NOW)
    synced.high_watermark = 1
    synced.delete_records_before(1)
    synced.update_config(config(cleanup_policy="compact"))
    manager.create("v", 0, TOPIC_ID)
    await append_to_each([unsynced])
    await drain()
    assert harness.disk.flushes == before


@pytest.mark.parametrize("size", [10, 300_000])
async def test_a_record_in_a_new_segment_is_durable_whether_or_not_it_is_journaled(size):
    harness, _, synced, _ = await two_logs()
    harness.queues.hold(*SYNC_QUEUES, "log-background")
    for _ in range(2):  # The second append waits for the next sync.
        synced.append_as_leader(batch(), 0, NOW)
        await drain()
    synced.roll(NOW)
    synced.append_as_leader(batch(size=size), 0, NOW)
    await drain()
    harness.queues.release(*SYNC_QUEUES)
    await drain()
    assert synced.stored_offset == 4
    harness.lose_power()
    assert (await harness.manager(page_cache_lost=True)).get("t", 0).log_end_offset == 4


async def test_records_that_a_killed_process_had_only_written_are_synced():
    harness, _, synced, _ = await two_logs()
    harness.queues.hold(*SYNC_QUEUES)
    synced.append_as_leader(batch(), 0, NOW)
    await drain()
    harness.kill()
    manager = await harness.manager()
    assert manager.get("t", 0).state.durability.durable_offset == 2
    harness.lose_power()
    assert (await harness.manager(page_cache_lost=True)).get("t", 0).log_end_offset == 2


async def test_a_log_may_be_deleted_while_its_sync_is_queued():
    harness, manager, synced, unsynced = await two_logs()
    harness.queues.hold(*SYNC_QUEUES)
    synced.roll(NOW)
    synced.append_as_leader(batch(), 0, NOW)
    await drain()
    deleted = manager.delete("t", 0)
    await drain()
    harness.queues.release(*SYNC_QUEUES)
    await deleted
    await unsynced.flush()
    assert manager.directories[0].offline is None


async def test_only_an_operation_that_does_not_return_is_a_stall():
    harness, now, stalls = Harness(), [0.0], []
    harness.clock.monotonic = lambda: now[0]
    manager = await harness.manager(SYNCED)
    logs = [manager.create("t", number, TOPIC_ID) for number in range(20)]
    await append_to_each(logs)
    await until_idle(manager)

    def take_a_second(_call, path):
        if path.endswith(".log"):
            now[0] += 1
            stalls.append(manager.stalled_seconds())

    harness.disk.fault = take_a_second
    await append_to_each(logs)
    for log in logs:
        log.sync_segments(lambda: None)
    await until_idle(manager)
    assert stalls == [pytest.approx(1, abs=0.01)] * 40
    harness.queues.hold(*SYNC_QUEUES)
    logs[0].append_as_leader(batch(), 0, NOW)
    await drain()
    now[0] += 60
    assert manager.stalled_seconds() == 60


async def test_a_stop_reports_its_progress():
    harness, manager, _, _ = await two_logs()
    assert not manager.closing
    reports = set()
    harness.disk.fault = lambda *_: reports.add(manager.closing)
    await manager.close()
    assert {f"syncing its logs: {number} files are done" for number in range(2, 7)} <= reports


async def test_the_syncs_of_queued_work_count_as_progress_of_a_stop():
    harness, manager, _, _ = await two_logs()
    reports = []

    def work():
        for _ in range(3):
            yield [DirectoryEntries("/data")]
            reports.append(manager.closing)

    harness.queues.hold("log-background")
    manager.directories[0].run_phases("other", work)
    closing = asyncio.create_task(manager.close())
    await drain()
    harness.queues.release("log-background")
    await closing
    assert len(set(reports)) == 3


async def test_work_on_one_log_does_not_overtake_an_earlier_failure():
    harness, manager, _, _ = await two_logs()
    directory, order, is_full = manager.directories[0], [], [True]

    def work(name):
        if name == "a1" and is_full:
            raise OSError(errno.EMFILE, "too many files")
        yield [DirectoryEntries("/data")]
        order.append(name)

    for name in ("b1", "b2", "a1", "a2"):
        directory.run_phases(name[0], lambda name=name: work(name))
    directory.run("background", lambda: order.append("plain"))
    directory.run_phases("c", lambda: work("c1"))
    await drain()
    assert order == ["b1", "b2"]
    is_full.clear()
    await manager.close()
    assert order == ["b1", "b2", "a1", "a2", "plain", "c1"]
    assert (await harness.manager()).was_clean


async def test_only_work_that_makes_room_overtakes_work_that_waits_for_room():
    _, manager, _, _ = await two_logs()
    directory, order, is_full = manager.directories[0], [], [True]

    def work(name):
        if name == "first" and is_full:
            raise OSError(errno.ENOSPC, "no space")
        yield []
        order.append(name)

    directory.run_phases("a", lambda: work("first"))
    await drain()
    directory.run_phases("b", lambda: work("room"), makes_room=True)
    directory.run_phases("a", lambda: work("second"))
    await until(lambda: order)
    assert order == ["room"]
    is_full.clear()
    await manager.close()
    assert order == ["room", "first", "second"]


def test_syncs_that_take_each_others_file_descriptors_all_succeed():
    class OneDescriptorLeft(MemoryDisk):
        def sync_together(self, syncs):
            refused = [OSError(errno.EMFILE, "too many files") for _ in syncs[1:]]
            return [*super().sync_together(syncs[:1]), *refused]

    disk = OneDescriptorLeft()
    disk.make_directories("/d")
    run_all(disk, [replace_file(disk, f"/d/{name}", b"new") for name in "abc"])
    disk.crash()
    assert [disk.read_file(f"/d/{name}") for name in "abc"] == [b"new"] * 3


@pytest.mark.parametrize("logs", [[["/a", "/b"]], [["/a"], ["/b"]]])
def test_a_shortage_does_not_hide_a_failed_sync(logs):
    def fault(_call, path):
        raise OSError(errno.EMFILE, "too many") if path == "/a" else SyncError(errno.EIO, "lost")

    def sync(paths):
        yield [DirectoryEntries(path) for path in paths]

    disk = MemoryDisk()
    disk.fault = fault
    with pytest.raises(SyncError):
        run_all(disk, map(sync, logs))


@pytest.mark.parametrize(
    ("old", "saved", "data"),
    [(None, 0, b"new"), (b"old", 0, b""), (b"old", 1, b""), (b"old", 3, b"new")],
)
def test_a_saved_index_survives_a_power_failure(old, saved, data):
    disk = MemoryDisk()
    if old is not None:
        disk.write_file("/index", old)
    run_all(disk, [save_tail(disk, "/index", saved, data)])
    disk.sync_directory("/")
    disk.crash()
    assert disk.read_file("/index") == (old or b"")[:saved] + data


def test_a_file_whose_sync_fails_keeps_its_content_and_the_others_are_replaced():
    def fault(call, path):
        if (call, path) == ("sync", "/d/b.tmp"):
            raise SyncError(errno.EIO, "lost")

    disk = MemoryDisk()
    disk.make_directories("/d")
    disk.write_file("/d/b", b"old")
    disk.fault = fault
    with pytest.raises(OSError, match="lost"):
        run_all(disk, [replace_file(disk, f"/d/{name}", b"new") for name in "abc"])
    disk.crash()
    assert {path: disk.read_file(path) for path in disk.files} == {
        "/d/a": b"new",
        "/d/b": b"old",
        "/d/c": b"new",
    }


async def test_a_sync_that_has_failed_for_a_save_does_not_succeed_for_an_append():
    harness, _, synced, _ = await two_logs()
    failing = {("sync", synced.segments[-1].path())}

    def fail_once(*call):
        if call in failing:
            failing.clear()
            raise SyncError(errno.EIO, "lost")

    harness.disk.fault = fail_once
    harness.queues.hold(*SYNC_QUEUES)
    synced.append_as_leader(batch(size=300_000), 0, NOW)
    synced.roll(NOW)
    await drain()
    with pytest.raises(SyncError):  # as the save does, whose report has yet to reach the loop
        synced.segments[0].sync(harness.disk)
    harness.queues.release(*SYNC_QUEUES)
    await drain()
    assert synced.stored_offset == 1
    assert synced.offline is not None


async def test_a_log_that_waits_for_its_folder_keeps_only_its_own_batches_in_memory(monkeypatch):
    monkeypatch.setattr(log_directory, "TAIL_CACHE_BYTES", 0)
    harness, _, waiting, busy = await two_logs()
    harness.queues.hold("log-background")
    waiting.update_config(config(cleanup_policy="compact"))
    for _ in range(5):
        waiting.append_as_follower(batch(base_offset=waiting.log_end_offset, leader_epoch=0))
        await append_to_each([busy])
    assert (len(waiting._writer.tail), len(busy._writer.tail)) == (5, 0)
    harness.queues.release("log-background")
    await settle(waiting)
    assert not waiting._writer.tail
