"""An operation that does not return is a stall in every queue, and a slow disk is none."""

import asyncio
import errno
import os

import pytest

from dev.support.logs import NOW, SYNC_QUEUES, TOPIC_ID, Harness, batch, config, drain, settle
from pegel.runtime.disks.disk import RealDisk, ThreadDiskQueue
from pegel.runtime.disks.progress import SLOWEST_RATE
from pegel.runtime.disks.watch import WatchedQueue
from pegel_broker.log.compaction.cleaner import Cleaner


async def started(settings=None):
    """Return a harness whose clock stands still, its time, its manager, and a log with a record."""
    harness, now = Harness(), [0.0]
    harness.clock.monotonic = lambda: now[0]
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID, settings)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    await drain()
    return harness, now, manager, log


@pytest.mark.parametrize(
    ("queues", "work"),
    [
        (["log-background"], lambda manager, _: manager.create("new", 0, TOPIC_ID)),
        (["log-background"], lambda _, log: log.checkpoints.write_checkpoints()),
        (["log-background"], lambda manager, _: manager.delete("t", 0)),
        (["log-write", "log-background"], lambda _, log: log.truncate_to(0)),
        (["log-bulk-sync"], lambda _, log: log.roll(NOW)),
        (["log-bulk-files"], lambda manager, _: manager.delete("t", 0)),
        (["log-write"], lambda _, log: log.roll(NOW)),
        (SYNC_QUEUES, lambda _, log: log.append_as_leader(batch(), 0, NOW)),
    ],
    ids=["creation", "checkpoint", "deletion", "truncation", "save", "removal", "roll", "sync"],
)
async def test_an_operation_that_hangs_is_a_stall_in_each_queue(queues, work):
    harness, now, manager, log = await started()
    now[0] += 100
    assert manager.stalled_seconds() == 0
    harness.queues.hold(*queues)
    work(manager, log)
    await drain()
    now[0] += 60
    assert manager.stalled_seconds() == 60
    harness.queues.release(*queues)
    await drain()
    assert manager.stalled_seconds() == 0


async def test_a_compaction_that_hangs_is_a_stall():
    harness, now, manager, _ = await started()
    cleaner = Cleaner(harness.world, manager)
    await cleaner._step(lambda: None)
    harness.queues.hold("log-cleaner")
    step = asyncio.ensure_future(cleaner._step(lambda: None))
    await drain()
    now[0] += 60
    assert manager.stalled_seconds() == 60
    harness.queues.release("log-cleaner")
    await step
    assert manager.stalled_seconds() == 0


async def test_a_compaction_that_gets_no_thread_is_no_stall():
    harness, now, manager, _ = await started()
    step = asyncio.ensure_future(Cleaner(harness.world, manager)._step(manager.stalled_seconds))
    await asyncio.sleep(0)  # The step creates its queue.
    harness.queues.hold("log-cleaner")
    await drain()
    now[0] += 60
    assert manager.stalled_seconds() == 0
    harness.queues.release("log-cleaner")
    assert await step == 0


async def test_a_write_that_keeps_lacking_a_file_descriptor_is_a_stall():
    harness, now, manager, log = await started()

    def refuse(call, _path):
        if call == "append":
            raise OSError(errno.EMFILE, "Too many open files")

    harness.disk.fault = refuse
    log.append_as_leader(batch(), 0, NOW)
    await drain()
    now[0] += 60
    assert manager.stalled_seconds() == 60
    harness.disk.fault = None
    await settle(log)
    assert manager.stalled_seconds() == 0


async def test_a_large_save_gets_the_time_that_a_slow_disk_needs():
    harness, now, manager, log = await started(
        config(max_message_bytes=30_000_000, write_caching=True)
    )
    log.append_as_leader(batch(size=10 * SLOWEST_RATE), 0, NOW)
    await settle(log)
    stalls = []

    def take_long(call, path):
        if call == "sync" and path.endswith(".log"):
            for _ in range(3):
                now[0] += 10
                stalls.append(round(manager.stalled_seconds()))

    harness.disk.fault = take_long
    log.roll(NOW)
    await drain()
    assert stalls == [0, 10, 20]


async def test_a_save_gets_time_for_all_that_was_appended_since_the_previous_one(monkeypatch):
    monkeypatch.setattr("pegel_broker.log.write.saving.TAIL_COST", SLOWEST_RATE)
    harness, now, manager, log = await started(config(max_message_bytes=30_000_000))
    log.checkpoints.saves.stop()
    stalls = []

    def take_long(call, path):
        if call == "sync" and path.endswith(".log"):
            now[0] += 20
            stalls.append(round(manager.stalled_seconds()))

    harness.disk.fault = take_long
    for seconds in (5, 3):
        log.append_as_leader(batch(size=seconds * SLOWEST_RATE), 0, NOW)
        await settle(log)
        log._writer.saver.save()
        await drain()
    assert stalls == [20 - 5, 20 - 3]


async def test_each_operation_of_a_call_counts_by_itself_on_a_real_disk(tmp_path, monkeypatch):
    now, stalls, disk = [0.0], [], RealDisk()
    queue = WatchedQueue(ThreadDiskQueue("test"), lambda: now[0])
    (tmp_path / "log").mkdir()

    def slow(operation):
        def call(*arguments):
            now[0] += 6
            stalls.append(queue.stalled_seconds())
            return operation(*arguments)

        return call

    def work():
        for name in "ab":
            disk.write_file(f"{tmp_path}/log/{name}", b"checkpoint")
        disk.remove_tree(f"{tmp_path}/log")

    with monkeypatch.context() as patch:
        patch.setattr("fcntl.F_FULLFSYNC", None, raising=False)
        patch.setattr(os, "fsync", slow(os.fsync))
        patch.setattr(os, "remove", slow(os.remove))
        await queue.submit(work)
    queue.close()
    assert stalls == [6] * 6
    assert not (tmp_path / "log").exists()


def test_removing_a_link_to_a_folder_leaves_the_folder_alone(tmp_path):
    (tmp_path / "elsewhere").mkdir()
    (tmp_path / "elsewhere" / "records").touch()
    (tmp_path / "link").symlink_to(tmp_path / "elsewhere")
    with pytest.raises(OSError, match="symbolic link"):
        RealDisk().remove_tree(str(tmp_path / "link"))
    assert (tmp_path / "elsewhere" / "records").exists()
