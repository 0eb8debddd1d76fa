"""A full disk, or too many open files, costs no log: everything that can continue does."""

from __future__ import annotations

import asyncio
import errno

import pytest

from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    batch,
    config,
    drain,
    read_all,
    settle,
)
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.encode import encode_batch
from pegel.runtime.disks.disk import SyncError
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from pegel.runtime.disks.retry import TEMPORARY
from pegel.runtime.scheduling.steps import at_once
from pegel_broker.log import LogError, LogManager, PartitionLog
from pegel_broker.log.checkpoint_files import JOURNAL_FILES
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.errors import NoRoomError
from pegel_broker.log.open_files import OpenFiles
from pegel_broker.log.segments.segment import CLEANED_SUFFIX

ROOMS = [0, 1, 30, 80, 250, 1000, 3000]
OFFSETS = "__consumer_offsets"


async def fill(harness: Harness, log: PartitionLog, room: int) -> None:
    """Leaves so much free space, and appends until a write is rejected."""
    harness.disk.capacity = room
    refused = None
    while refused is None:
        try:
            log.append_as_leader(batch(2), 0, NOW)
        except NoRoomError as error:
            refused = error
        await drain(5)
    assert refused.code == ErrorCode.KAFKA_STORAGE_ERROR
    assert refused.code.retriable
    assert "delete topics" in refused.message


def use_up(harness: Harness) -> None:
    """Other programs fill the disk, including the reserved space."""
    harness.disk.remove(f"{PATH}/{RESERVED_SPACE_FILE}")
    harness.disk.capacity = 0


@pytest.mark.parametrize("room", ROOMS)
async def test_accepted_records_are_kept_and_writes_resume_with_free_space(room: int) -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=400))
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(2), 0, NOW)
    await settle(log)
    await drain()
    await fill(harness, log, room)
    await drain()
    assert log.offline is None
    assert manager.is_full
    accepted = await read_all(log)
    harness.disk.capacity = None
    await until(lambda: not manager.is_full)
    await settle(log)
    assert await read_all(log) == accepted
    log.append_as_leader(batch(2), 0, NOW)
    await settle(log)
    accepted = await read_all(log)
    await manager.close()
    manager = await harness.manager()
    assert manager.was_clean
    again = manager.get("t", 0)
    assert again is not None
    assert await read_all(again) == accepted
    await manager.close()


async def test_writes_continue_where_space_cannot_be_reserved() -> None:
    """Not every file system supports it."""
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    use_up(harness)

    def fault(call: str, path: str) -> None:
        if call == "allocate":
            raise OSError(errno.EOPNOTSUPP, "Operation not supported", path)

    harness.disk.fault = fault
    log.append_as_leader(batch(), 0, NOW)
    await until(lambda: log.checkpoints.directory.room.exhausted)
    harness.disk.capacity = None
    await until(lambda: not manager.is_full)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    assert log.stored_offset == 2
    await manager.close()


@pytest.mark.parametrize("killed", [True, False])
@pytest.mark.parametrize("room", ROOMS)
async def test_a_node_starts_on_a_full_disk(room: int, *, killed: bool) -> None:
    """It writes its files into the reserved space."""
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=400))
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(7):
        log.append_as_leader(batch(2), 0, NOW)
    await settle(log)
    await drain()
    await fill(harness, log, room)
    await drain()
    stable = log.stored_offset
    if killed:
        harness.kill()
    else:
        await manager.close()
    manager = await harness.manager()
    again = manager.get("t", 0)
    assert again is not None
    assert again.offline is None
    assert again.log_end_offset >= stable
    await read_all(again)
    harness.disk.capacity = None
    await drain()
    again.append_as_leader(batch(2), 1, NOW)
    await settle(again)
    await manager.close()


async def test_deleting_a_topic_makes_room_for_a_waiting_write() -> None:
    harness = Harness()
    manager = await harness.manager()
    big, small = manager.create("big", 0, TOPIC_ID), manager.create("t", 0, TOPIC_ID)
    for _ in range(10):
        big.append_as_leader(batch(size=1000), 0, NOW)
    await settle(big)
    await drain()
    use_up(harness)
    small.append_as_leader(batch(size=500), 0, NOW)
    big.append_as_leader(batch(size=500), 0, NOW)
    await drain()
    assert (small.stored_offset, big.stored_offset) == (0, 10)
    with pytest.raises(NoRoomError):
        small.append_as_leader(batch(), 0, NOW)
    await manager.delete("big", 0)
    await settle(small)
    assert small.stored_offset == 1
    await manager.close()


async def test_retention_makes_room_for_a_waiting_write() -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=400, retention_bytes=400))
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(20):
        log.append_as_leader(batch(2), 0, NOW)
    await settle(log)
    log.high_watermark = log.log_end_offset
    await drain()
    use_up(harness)
    log.append_as_leader(batch(2), 0, NOW)
    await drain()
    waiting = log.log_end_offset
    assert log.stored_offset < waiting
    assert at_once(manager.retention(NOW)) > 0
    await until(lambda: log.stored_offset == waiting)
    await manager.close()


async def test_followers_and_groups_can_write_when_clients_no_longer_can() -> None:
    harness = Harness()
    manager = LogManager(harness.world, [PATH], reserve=100_000)
    await manager.start("cluster-1", 1)
    led, followed, offsets = (
        manager.create(topic, 0, TOPIC_ID) for topic in ("led", "followed", OFFSETS)
    )
    harness.disk.capacity = 105_000
    manager.directories[0].space.look()
    await drain()
    await fill(harness, led, harness.disk.capacity)
    followed.append_as_follower(batch(size=30_000))
    offsets.append_as_leader(batch(size=500), 0, NOW)
    for log in (led, followed, offsets):
        await settle(log)
    with pytest.raises(NoRoomError):
        followed.append_as_follower(batch(size=30_000, base_offset=1))
    with pytest.raises(NoRoomError):
        offsets.append_as_leader(batch(size=500), 0, NOW)
    assert (harness.disk.capacity or 0) > 50_000
    await manager.close()
    assert f"{PATH}/.kafka_cleanshutdown" in harness.disk.files


@pytest.mark.parametrize("lack", sorted(TEMPORARY - {errno.ENOSPC}))
async def test_temporary_errors_do_not_take_a_directory_offline(lack: int) -> None:
    """Segments, indexes, checkpoints, new and deleted logs: each call fails for a while."""
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=400))
    logs = [manager.create("t", n, TOPIC_ID) for n in range(3)]
    logs[0].append_as_leader(batch(2), 0, NOW)
    await settle(logs[0])
    turn = 0

    def fault(call: str, path: str) -> None:
        nonlocal turn
        turn += 1
        if turn % 3 and call in {"open", "append", "write_at", "write_file", "sync_directory"}:
            raise OSError(lack, "lacking", path)

    harness.disk.fault = fault
    accepted = [1, 0, 0]
    for number in range(60):
        try:
            logs[number % 3].append_as_leader(batch(2), 0, NOW)
            accepted[number % 3] += 1
        except LogError:
            await asyncio.sleep(0.01)
        await drain(5)
        if number == 30:
            deleted = manager.delete("t", 2)
            logs[2] = manager.create("t", 2, TOPIC_ID)
            accepted[2] = 0
    harness.disk.fault = None
    await deleted
    for log, count in zip(logs, accepted, strict=True):
        await settle(log)
        assert log.offline is None
        assert log.log_end_offset == 2 * count
    await drain()
    await manager.close()
    manager = await harness.manager()
    assert manager.was_clean
    assert [log.log_end_offset for log in manager.logs()] == [2 * count for count in accepted]
    await manager.close()


async def test_a_sync_that_fails_for_lack_of_space_is_a_failed_disk() -> None:
    """The kernel may have dropped data that it could not write (thin volumes, network disks)."""
    harness = Harness()
    manager = await harness.manager(config(flush_messages=1))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()

    def fault(call: str, path: str) -> None:
        if call == "sync" and path.endswith("journal.a"):
            raise SyncError(errno.ENOSPC, "No space left on device")

    harness.disk.fault = fault
    log.append_as_leader(batch(), 0, NOW)
    await until(lambda: log.offline is not None)
    await manager.close()


async def test_there_can_be_more_logs_than_open_files() -> None:
    harness = Harness()
    files = OpenFiles.within(64)
    manager = LogManager(harness.world, [PATH], files=files)
    await manager.start("cluster-1", 1)
    logs = [manager.create("t", n, TOPIC_ID) for n in range(200)]
    for _ in range(3):
        for log in logs:
            log.append_as_leader(batch(), 0, NOW)
        for log in logs:
            await settle(log)
    for log in logs:
        log._writer.drop_cached(0)
        assert len(await read_all(log)) == 3 * len(batch())
    assert harness.disk.open_files <= files.writers + files.readers + len(JOURNAL_FILES) <= 32
    await manager.close()
    assert harness.disk.open_files == 0


async def test_compaction_without_space_leaves_nothing_behind_and_is_retried() -> None:
    harness = Harness()
    settings = config(
        {"cleanup.policy": "compact", "segment.bytes": 900, "min.cleanable.dirty.ratio": 0}
    )
    manager = await harness.manager(settings)
    log = manager.create("t", 0, TOPIC_ID)
    for number in range(30):
        records = encode_batch([b"%d" % number], keys=[b"key-%d" % (number % 3)], timestamps=NOW)
        log.append_as_leader(records, 0, NOW)
        log.high_watermark = log.log_end_offset
        await settle(log)
    await drain()
    before = log.size_bytes
    cleaner = Cleaner(harness.world, manager)
    harness.disk.capacity = 100
    assert not await cleaner.clean_dirtiest()
    assert log.offline is None
    assert not [path for path in harness.disk.files if path.endswith(CLEANED_SUFFIX)]
    assert (harness.disk.capacity, log.size_bytes) == (100, before)
    harness.disk.capacity = None
    assert await cleaner.clean_dirtiest()
    assert log.size_bytes < before / 2
    cleaner.close()
    await manager.close()


async def test_segments_never_exceed_the_file_size_limit_of_the_process() -> None:
    """Otherwise the first log to reach it would wait for ever, and all others on its disk with
    it."""
    harness = Harness()
    files = OpenFiles.within(1024, size_max=500)
    manager = LogManager(harness.world, [PATH], files=files)
    await manager.start("cluster-1", 1)
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(20):
        log.append_as_leader(batch(2), 0, NOW)
    await settle(log)
    assert len(log.segments) > 3
    assert max(len(node.data) for node in harness.disk.files.values()) <= 500
    await manager.close()


async def outrun_saves(
    harness: Harness, room: int, resumed: list[bool]
) -> tuple[LogManager, PartitionLog]:
    """Hold the saves back, and append until a producer has to wait, or 400 KB are written."""
    manager = await harness.manager(config(segment_bytes=15_000))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    harness.disk.capacity = room
    manager.directories[0].space.look()
    await drain()
    harness.queues.named("log-background").hold()
    while log.size_bytes < 400_000 and not log.await_room(lambda: resumed.append(True)):
        log.append_as_leader(batch(size=10_000), 0, NOW)
        await drain()
    return manager, log


async def test_producers_wait_for_slow_saves_before_a_small_disk_is_full() -> None:
    harness, resumed = Harness(), []
    manager, log = await outrun_saves(harness, 1_000_000, resumed)
    assert 150_000 < log.size_bytes < 250_000
    assert not resumed
    assert not manager.is_full
    harness.queues.named("log-background").release()
    await until(lambda: resumed)
    await settle(log)
    assert not log.await_room(resumed.clear)
    await manager.close()


async def test_slow_saves_do_not_hold_producers_up_on_a_large_disk() -> None:
    harness = Harness()
    manager, log = await outrun_saves(harness, 100_000_000, [])
    assert log.size_bytes >= 400_000
    harness.queues.named("log-background").release()
    await manager.close()


async def test_producers_that_wait_for_saves_learn_that_the_disk_is_full() -> None:
    harness, resumed = Harness(), []
    manager, log = await outrun_saves(harness, 1_000_000, resumed)
    use_up(harness)
    harness.queues.named("log-background").release()
    await until(lambda: resumed)
    assert not log.await_room(resumed.clear)
    with pytest.raises(NoRoomError):
        log.append_as_leader(batch(), 0, NOW)
    harness.disk.capacity = None
    await manager.close()


async def test_producers_do_not_wait_for_saves_that_a_busy_file_blocks() -> None:
    def refuse(_call: str, path: str) -> None:
        if "index" in path:
            raise OSError(errno.EBUSY, "Device or resource busy", path)

    harness, resumed = Harness(), []
    manager, log = await outrun_saves(harness, 1_000_000, resumed)
    harness.disk.fault = refuse
    harness.queues.named("log-background").release()
    await until(lambda: resumed)
    assert manager.directories[0].space.waiting_queues
    assert not log.await_room(resumed.clear)
    log.append_as_leader(batch(), 0, NOW)
    harness.disk.fault = None
    await manager.close()


async def test_the_saves_of_a_deleted_log_hold_no_producer_up() -> None:
    harness, resumed = Harness(), []
    manager, _ = await outrun_saves(harness, 1_000_000, resumed)
    deleted = manager.delete("t", 0)
    harness.queues.named("log-background").release()
    await deleted
    await until(lambda: resumed)
    assert manager.directories[0]._unsaved_bytes == 0
    await manager.close()
