"""A file system that refuses to remove or rename something has not failed."""

import errno
from itertools import count
from uuid import UUID

import pytest

from dev.support.disk_habits import COMPANION, DiskWithHabits, Habit
from dev.support.logs import NOW, PATH, TOPIC_ID, Harness, batch, config, drain, read_all, settle
from dev.support.waiting import until
from pegel.protocol.record_batch import encode_batch
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.directory import leftovers

OTHER_ID = UUID(int=99)
REFUSING = [Habit.LAYERED, Habit.HIDES_OPEN_FILES, Habit.HOLDS_OPEN_FILES, Habit.SCANNED]


@pytest.fixture(autouse=True)
def _quick_retries(monkeypatch):
    monkeypatch.setattr(leftovers, "RETRY_MIN", 0.001)
    monkeypatch.setattr(leftovers, "RETRY_MAX", 0.001)


async def filled(*habits, **settings):
    """The logs t-0 and u-0 have six records in several segments."""
    harness = Harness(disk=DiskWithHabits(*habits))
    manager = await harness.manager(config(segment_bytes=200, **settings))
    for topic in "ut":
        log = manager.create(topic, 0, TOPIC_ID)
        for _ in range(6):
            log.append_as_leader(encode_batch([b"old" * 20], keys=[b"k"], timestamps=NOW), 0, NOW)
            await settle(log)
        log.high_watermark = 6
    await drain()
    return harness, manager, log


def names(disk, part):
    return [path for path in sorted([*disk.files, *disk.directories]) if part in path]


async def test_a_log_that_was_created_on_a_full_disk_holds_no_file_of_that_attempt_open():
    harness, manager, _ = await filled(Habit.HOLDS_OPEN_FILES)

    def full_once(call, path):
        if call == "append" and path.endswith("partition.metadata"):
            harness.disk.fault = None
            raise OSError(errno.ENOSPC, "No space left on device")

    harness.disk.fault = full_once
    log = manager.create("new", 0, OTHER_ID)
    log.append_as_leader(batch(), 0, NOW)
    await until(lambda: log.stored_offset == 1 or log.offline)
    assert (harness.disk.fault, log.offline) == (None, None)
    await manager.close()


@pytest.mark.parametrize("keeps_files", [False, True])
@pytest.mark.parametrize("habit", REFUSING)
async def test_a_log_is_deleted_and_made_again_while_a_file_is_open(habit, keeps_files):
    harness, manager, log = await filled(habit)
    disk, old = harness.disk, await read_all(log)
    held = disk.open(log.segments[0].path())
    manager.delete("t", 0, keeps_files=keeps_files)
    new = manager.create("t", 0, OTHER_ID)
    new.append_as_leader(batch(), 0, NOW)
    await until(lambda: new.stored_offset == 1)
    await drain()
    held.close()
    await until(lambda: not names(disk, "-delete"))
    assert disk.shown or keeps_files
    kept = [disk.read_file(path) for path in names(disk, "-stray/") if path.endswith(".log")]
    assert b"".join(kept) == (old if keeps_files else b"")
    await manager.close()
    manager = await harness.manager()
    assert manager.was_clean
    assert [(one.topic_id, one.log_end_offset) for one in manager.logs()] == [
        (OTHER_ID, 1),
        (TOPIC_ID, 6),
    ]


@pytest.mark.parametrize("loses_power", [False, True])
async def test_a_move_by_single_files_leaves_the_whole_log_or_none(loses_power):
    for calls in count():
        harness, manager, log = await filled(Habit.LAYERED)
        await manager.close()
        manager, disk = await harness.manager(), harness.disk
        old, left = await read_all(manager.get("t", 0)), iter(range(calls, -1, -1))

        def die(_call, path, left=left):
            if not next(left, 0):
                raise OSError(errno.EIO, "the process is dead", path)

        disk.fault = die
        done = manager.delete("t", 0, keeps_files=True)
        await drain()
        manager.directories[0].fail("killed")
        harness.lose_power() if loses_power else harness.kill()
        disk.fault = None
        disk.between_runs()
        manager = await Harness(disk=disk).manager(page_cache_lost=loses_power)
        manager.refuse_if_vanished("t", 0)
        if (log := manager.get("t", 0)) is not None:
            assert not done.done()
            assert (await read_all(log), manager.set_aside()) == (old, [])
        else:
            (folder,) = manager.set_aside()
            segments = [path for path in names(disk, folder) if path.endswith(".log")]
            assert b"".join(map(disk.read_file, segments)) == old
        if done.done():
            assert calls > 10
            break


def refuse(disk, call, part):
    def fault(name, path):
        if name == call and part in path:
            raise OSError(errno.EACCES, "Permission denied", path)

    disk.fault = fault


async def test_a_late_move_does_not_take_the_files_of_a_later_log():
    harness, manager, _ = await filled()
    refuse(harness.disk, "rename", "/t-0")
    for topic_id in (OTHER_ID, UUID(int=100)):
        manager.delete("t", 0)
        last = manager.create("t", 0, topic_id)
        last.append_as_leader(batch(), 0, NOW)
        await drain()
    assert last.stored_offset == 0
    harness.disk.fault = None
    await until(lambda: last.stored_offset == 1 and not names(harness.disk, "-delete"))
    await manager.close()
    log = (await harness.manager()).get("t", 0)
    assert (log.topic_id, log.log_end_offset) == (UUID(int=100), 1)


async def test_a_shutdown_does_not_wait_for_a_folder_that_cannot_be_moved():
    harness, manager, _ = await filled()
    refuse(harness.disk, "rename", "/t-0")
    manager.delete("t", 0)
    manager.create("t", 0, OTHER_ID).append_as_leader(batch(), 0, NOW)
    await drain()
    await manager.close()
    manager = await harness.manager()
    assert [log.topic for log in manager.logs()] == ["u"]
    assert manager.create("t", 0, OTHER_ID).folder == f"{PATH}/t+0"


async def test_a_segment_that_cannot_be_removed_yet_leaves_no_gap(caplog):
    harness, _, log = await filled()
    disk, first = harness.disk, log.segments[0].path()
    refuse(disk, "remove", first)
    for offset in (2, 4):
        log.delete_records_before(offset)
        await drain()
    assert "removal_delayed" in caplog.text
    restarted = await Harness(disk=disk.copy()).manager()
    assert (restarted.get("t", 0).offline, restarted.set_aside()) == (None, [])
    disk.fault = None
    await until(lambda: not log.state.removals)
    on_disk = [path for path in names(disk, "/t-0/") if path.endswith(".log")]
    assert (on_disk, log.offline) == ([segment.path() for segment in log.segments], None)


@pytest.mark.parametrize("habit", REFUSING)
async def test_compaction_replaces_a_segment_that_is_open(habit):
    harness, manager, log = await filled(habit, cleanup_policy="compact")
    before, held = log.size_bytes, harness.disk.open(log.segments[0].path())
    await Cleaner(harness.world, manager).clean(log)
    held.close()
    compacted = await read_all(log)
    assert (len(compacted) < before, log.offline) == (True, None)
    await until(lambda: not names(harness.disk, ".log.deleted"))
    await manager.close()
    assert await read_all((await harness.manager()).get("t", 0)) == compacted


async def test_compaction_does_not_append_to_the_file_of_an_earlier_attempt():
    results = []
    for has_leftover in (False, True):
        harness, manager, log = await filled(cleanup_policy="compact")
        if has_leftover:
            harness.disk.write_file(log.segments[0].path(".log.cleaned"), await read_all(log))
            refuse(harness.disk, "remove", ".log.cleaned")
        await Cleaner(harness.world, manager).clean(log)
        results.append(await read_all(log))
    assert results[0] == results[1]


async def test_a_disk_without_a_size_is_full_only_while_it_rejects_writes():
    harness, manager, log = await filled(Habit.SIZELESS)
    assert not manager.is_full
    harness.disk.capacity = 0
    log.append_as_leader(batch(), 0, NOW)
    await until(lambda: manager.is_full)
    harness.disk.capacity = None
    await until(lambda: not manager.is_full and log.stored_offset == 7)


async def test_foreign_files_are_ignored_and_kept():
    harness, manager, _ = await filled(Habit.COMPANIONS)
    await manager.delete("u", 0, keeps_files=True)
    await manager.close()
    disk = harness.disk
    disk.make_directories(f"{PATH}/backup-2026")
    foreign = [f"{PATH}/{name}" for name in ("notes-1", "backup-2026/a.log", "t-0/notes.tmp")]
    for path in foreign:
        disk.write_file(path, COMPANION)
    disk.between_runs()
    foreign += names(disk, "/._")
    manager = await harness.manager()
    assert ([log.topic for log in manager.logs()], len(manager.set_aside())) == (["t"], 1)
    for key in (("notes", 1), ("backup", 2026), ("._t", 0)):
        log = manager.create(*key, OTHER_ID)
        log.append_as_leader(batch(), 0, NOW)
        await settle(log)
        assert log.offline is None
        await manager.delete(*key)
    await manager.close()
    assert {disk.read_file(path) for path in foreign} == {COMPANION}


async def test_a_log_that_starts_again_keeps_the_files_of_others():
    harness, manager, log = await filled(Habit.COMPANIONS)
    harness.disk.add_companions()
    harness.disk.write_file(f"{log.folder}/monday.snapshot", b"not ours")
    foreign = [*names(harness.disk, f"{log.folder}/._"), f"{log.folder}/monday.snapshot"]
    await log.truncate_fully_and_start_at(100)
    assert log.log_start_offset == 100
    assert [path for path in foreign if not harness.disk.exists(path)] == []
    await manager.close()
