"""Disks that fail or hang, and directories that belong to another node."""

from __future__ import annotations

import asyncio
import errno
import os
import tempfile

import pytest

from dev.support.logs import (
    NOW,
    PATH,
    TOPIC_ID,
    Harness,
    Listening,
    batch,
    config,
    drain,
    read_all,
    reopen,
    settle,
)
from pegel.protocol.errors import ErrorCode
from pegel.runtime.disks.disk import LockedError, RealDisk
from pegel_broker.log import (
    LogDirectoryError,
    LogError,
    LogManager,
    PartitionLog,
)
from pegel_broker.log.directory import log_directory


def _fail_on(call: str, suffix: str = ".log"):  # type: ignore[no-untyped-def]
    def fault(happening: str, path: str) -> None:
        if happening == call and path.endswith(suffix):
            raise OSError(errno.EIO, "Input/output error", path)

    return fault


@pytest.mark.parametrize("file", ["journal.a", ".log"])
async def test_after_a_failed_sync_the_log_directory_is_offline(file: str) -> None:
    size = 300_000 if file == ".log" else 10
    harness = Harness()
    manager = await harness.manager()
    gone: list[str] = []
    manager.on_directory_offline = lambda path, _reason: gone.append(path)
    logs = [manager.create("t", n, TOPIC_ID) for n in range(2)]
    reasons: list[int] = []
    for log in logs:
        log.listen(Listening(offline=lambda log=log: reasons.append(log.partition)))
        log.append_as_leader(batch(), 0, NOW)
        await settle(log)
    harness.disk.fault = _fail_on("sync", file)
    logs[0].append_as_leader(batch(size=size), 0, NOW)
    await drain()
    assert gone == [PATH]
    assert reasons == [0, 1]
    assert [log.stored_offset for log in logs] == [1, 1]
    harness.disk.fault = None  # a later successful sync says nothing about the failed one
    for log in logs:
        with pytest.raises(LogError) as caught:
            log.append_as_leader(batch(), 0, NOW)
        assert caught.value.code == ErrorCode.KAFKA_STORAGE_ERROR
        with pytest.raises(LogError):
            await log.flush()
    with pytest.raises(LogError):
        manager.create("t", 5, TOPIC_ID)
    await manager.close()
    assert f"{PATH}/.kafka_cleanshutdown" not in harness.disk.files


async def test_after_a_failed_write_the_log_directory_is_offline() -> None:
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    harness.disk.fault = _fail_on("append")
    log.append_as_leader(batch(), 0, NOW)
    await drain()
    assert (log.stored_offset, manager.directories[0].offline is None) == (0, False)


async def test_a_new_log_does_not_create_a_vanished_directory_again() -> None:
    harness = Harness()
    manager = await harness.manager()
    harness.disk.rename(PATH, "/gone")
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    assert "meta.properties has vanished" in log.offline
    assert (log.stored_offset, harness.disk.exists(PATH)) == (0, False)


async def test_one_sync_covers_many_appends() -> None:
    harness = Harness()
    manager = await harness.manager(config(flush_messages=1))
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(), 0, NOW)  # This creates the journal.
    await drain()
    queue = harness.queues.named("log-write")
    queue.hold()
    log.append_as_leader(batch(), 0, NOW)
    await drain(5)  # the first write is still running
    before = harness.disk.calls["sync"], harness.disk.calls["append"]
    for _ in range(100):
        log.append_as_leader(batch(), 0, NOW)
    queue.release()
    await settle(log)
    assert log.stored_offset == 102
    assert harness.disk.calls["sync"] - before[0] == 2
    assert harness.disk.calls["append"] - before[1] == 2
    await manager.close()


async def test_a_hung_disk_is_detected_by_the_age_of_its_write() -> None:
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    assert manager.stalled_seconds() == 0
    queue = harness.queues.named("log-write")
    queue.hold()
    log.append_as_leader(batch(), 0, NOW)
    await drain(5)
    first = manager.stalled_seconds()
    await drain(5)
    log.append_as_leader(batch(), 0, NOW)  # later writes do not reset the age
    assert manager.stalled_seconds() > first > 0
    queue.release()
    await settle(log)
    assert manager.stalled_seconds() == 0
    await manager.close()


async def test_a_hung_disk_without_writes_is_detected_by_its_reads() -> None:
    """Otherwise such a leader keeps its partition for ever, and cannot read it."""
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    log._writer.drop_cached(0)
    harness.disk.cached = False
    queue = harness.queues.named("log-read")
    queue.hold()
    read = log.read(0, 1000, limit_offset=1)
    assert isinstance(read, asyncio.Future)
    await drain(5)
    first = manager.stalled_seconds()
    await drain(5)
    log.read(0, 1000, limit_offset=1)  # it waits for the other one
    assert manager.stalled_seconds() > first > 0
    queue.release()
    assert (await read).next_offset == 1
    await drain(5)
    assert manager.stalled_seconds() == 0
    await manager.close()


async def test_flush_messages_syncs_after_that_many_records() -> None:
    harness = Harness()
    manager = await harness.manager(config(write_caching=True, flush_messages=10))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    calls, sync = [], ("sync", log.segments[0].path())
    harness.disk.fault = lambda *call: calls.append(call)
    for _ in range(9):
        log.append_as_leader(batch(), 0, NOW)
        await settle(log)
    assert calls.count(sync) == 0
    log.append_as_leader(batch(), 0, NOW)
    await settle(log)
    assert calls.count(sync) == 1
    assert log.recovery_point == 10
    await manager.close()


@pytest.mark.parametrize("is_due_before_the_write", [False, True])
async def test_flush_ms_makes_a_record_durable(is_due_before_the_write: bool) -> None:
    """A sync that is due before the write takes the journal, and leaves the recovery point."""
    harness = Harness()
    manager = await harness.manager(config(write_caching=True, flush_ms=1))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    durability = log.state.durability
    if is_due_before_the_write:
        harness.queues.hold("log-write")
    log.append_as_leader(batch(), 0, NOW)
    while durability.required_offset < 1:
        await asyncio.sleep(0)
    harness.queues.release("log-write")
    await drain()
    harness.lose_power()
    manager, log = await reopen(harness.disk, page_cache_lost=True)
    assert log.log_end_offset == 1
    await manager.close()


async def test_a_hung_disk_limits_unwritten_data_and_does_not_block_cached_reads(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(log_directory, "MAX_UNWRITTEN_BYTES", 5000)
    harness = Harness()
    manager = await harness.manager()
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    queue = harness.queues.named("log-write")
    queue.hold()
    while log.size_bytes + len(batch()) <= 5000:
        log.append_as_leader(batch(), 0, NOW)
    with pytest.raises(LogError) as caught:
        log.append_as_leader(batch(), 0, NOW)
    assert caught.value.code == ErrorCode.REQUEST_TIMED_OUT
    assert caught.value.code.retriable
    assert log.stored_offset == 0
    assert 4000 < log.size_bytes <= 5000
    assert len(await read_all(log)) == log.size_bytes
    queue.release()
    await settle(log)
    log.append_as_leader(batch(), 0, NOW)
    await manager.close()


async def test_segments_left_unsynced_by_a_killed_process_are_synced_first() -> None:
    """Otherwise the next sync, of the active segment, would vouch for data that was never
    synced."""
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=600))
    log = manager.create("t", 0, TOPIC_ID)
    await drain()
    harness.queues.named("log-background").hold()  # this syncs sealed segments
    for number in range(30):
        log.append_as_leader(batch(2, producer=(7, 0, 2 * number)), 1, NOW)
        await drain()
    harness.kill()
    manager = await harness.manager(config(flush_messages=1, segment_bytes=600))
    log = manager.get("t", 0)
    assert log is not None
    log.append_as_leader(batch(producer=(7, 0, 60)), 1, NOW)
    await settle(log)
    content = await read_all(log)
    harness.lose_power()
    _manager, again = await reopen(harness.disk, page_cache_lost=True)
    assert again.offline is None
    assert await read_all(again) == content


async def test_the_directory_of_another_process_cluster_or_node_is_rejected() -> None:
    harness = Harness()
    manager = await harness.manager()
    with pytest.raises(LogDirectoryError, match="another process"):
        await harness.manager()
    await manager.close()
    for cluster, node, problem in (
        ("cluster-2", 1, "belongs to cluster 'cluster-1'"),
        ("cluster-1", 2, "belongs to node 1"),
    ):
        other = LogManager(harness.world, [PATH])
        with pytest.raises(LogDirectoryError, match=problem):
            await other.start(cluster, node)
    await (await harness.manager()).close()


def test_the_lock_file_holds_off_a_second_user_of_a_real_directory() -> None:
    disk = RealDisk()
    with tempfile.TemporaryDirectory() as path:
        lock = disk.lock(f"{path}/.lock")
        with pytest.raises(LockedError, match=f"process {os.getpid()}"):
            disk.lock(f"{path}/.lock")
        lock.close()
        disk.lock(f"{path}/.lock").close()


async def test_corruption_found_by_a_read_takes_only_that_log_offline() -> None:
    harness = Harness()
    manager = await harness.manager()
    log, other = (manager.create("t", n, TOPIC_ID) for n in range(2))
    for _ in range(4):
        log.append_as_leader(batch(3), 0, NOW)
    await manager.close()
    harness.disk.files[f"{PATH}/t-0/{0:020d}.log"].data[8] = 0x80  # a negative length
    manager = await harness.manager()
    damaged: PartitionLog | None = manager.get("t", 0)
    assert damaged is not None
    if damaged.offline is None:
        with pytest.raises(LogError, match="damaged at byte 0"):
            await read_all(damaged)
    assert damaged.offline is not None
    fine = manager.get("t", 1)
    assert fine is not None
    fine.append_as_leader(batch(), 0, NOW)
    await manager.close()
    assert other is not fine


async def test_a_corrupt_base_offset_is_reported_as_corruption() -> None:
    harness = Harness()
    manager = await harness.manager(config(segment_bytes=300))
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(8):
        log.append_as_leader(batch(2), 0, NOW)
    await manager.close()
    harness.disk.files[f"{PATH}/t-0/{0:020d}.log"].data[0] ^= 1  # offset 0 is 2**56 now
    manager = await harness.manager(config(segment_bytes=300))
    again = manager.get("t", 0)
    assert again is not None
    with pytest.raises(LogError, match=r"00000\.log: damaged at byte 0"):
        await read_all(again)
    assert again.damage is not None
    await manager.close()


async def test_a_corrupt_log_does_not_keep_other_batches_in_memory() -> None:
    """It fails during a write: its batches are released, and the cache keeps its limit."""
    harness = Harness()
    manager = await harness.manager()
    bad, good = (manager.create("t", n, TOPIC_ID) for n in range(2))
    await drain()
    queue = harness.queues.named("log-write")
    queue.hold()
    for _ in range(20):
        bad.append_as_leader(batch(size=1_000_000), 0, NOW)
        await drain(5)
    resumed: list[bool] = []
    assert good.await_room(lambda: resumed.append(True))
    bad.fail("damaged")
    await drain(1)
    assert resumed, "what is never written takes room"
    queue.release()
    for _ in range(12):
        good.append_as_leader(batch(size=1_000_000), 0, NOW)
        await settle(good)
    assert sum(map(len, good._tail.batches_from(0))) <= log_directory.TAIL_CACHE_BYTES
    assert not bad._tail.batches_from(0)
    assert manager.directories[0].unwritten_bytes == 0
    await manager.close()


async def test_an_error_after_a_write_does_not_delay_other_logs(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """Both are written with one call, and the callback of the first one fails."""
    manager = await Harness().manager()
    first, second = (manager.create("t", number, TOPIC_ID) for number in range(2))

    def mistake() -> None:
        raise ZeroDivisionError

    first.listen(Listening(stored=mistake))
    for log in (first, second):
        log.append_as_leader(batch(), 0, NOW)
    await settle(second)
    assert second.stored_offset == 1
    await manager.close()  # it waits for both
    assert "ZeroDivisionError" in caplog.text
