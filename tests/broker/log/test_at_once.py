"""Small writes by the event loop itself, and those that it leaves to the disk's queue."""

from __future__ import annotations

import math
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from dev.support.logs import (
    NOW,
    TOPIC_ID,
    Harness,
    batch,
    config,
    drain,
    read_all,
    settle,
)
from pegel.runtime.disks.disk import RealDisk
from pegel_broker.log import PartitionLog
from pegel_broker.log.directory import log_directory


@pytest.fixture(autouse=True)
def quick_disk(monkeypatch):
    """No write of this process counts as slow, however busy the machine is."""
    monkeypatch.setattr(log_directory, "LONG_WRITE", math.inf)


def _append(log: PartitionLog, size: int = 10) -> int:
    """The offset that acks=1 has reached right after an append whose client waits."""
    log.append_as_leader(batch(size=size), 0, NOW)
    log.write_at_once()
    return log.acks_one_offset


async def _logs(harness: Harness, count: int, **settings: int) -> list[PartitionLog]:
    """Their files are open."""
    manager = await harness.manager(config(**settings))
    logs = [manager.create("t", number, TOPIC_ID) for number in range(count)]
    harness.disk.at_once = True
    for log in logs:
        assert _append(log) == 0  # the queue opens the file
        await settle(log)
    return logs


async def _log(harness: Harness, **settings: int) -> PartitionLog:
    (log,) = await _logs(harness, 1, **settings)
    return log


async def test_a_small_write_is_on_disk_at_once() -> None:
    log = await _log(Harness())
    assert [_append(log) for _ in range(3)] == [2, 3, 4]
    await drain()
    assert log.stored_offset == log.log_end_offset == 4
    assert len(await read_all(log)) == log.size_bytes


@patch.object(log_directory, "LONG_WRITE", math.inf)  # The safeguards' check uses no fixtures.
async def test_queued_writes_come_first() -> None:
    """Even those of other logs: the queue may close any file to open another."""
    harness = Harness()
    log, other = await _logs(harness, 2)
    queue = harness.queues.named("log-write")
    queue.hold()
    assert _append(log, size=log_directory.AT_ONCE_BYTES) == 1
    await drain()
    assert _append(log) == _append(other) == 1
    queue.release()
    await settle(log)
    assert (_append(log), _append(other)) == (4, 3)
    (path,) = [path for path in harness.disk.files if path.endswith("t-0/" + 20 * "0" + ".log")]
    assert bytes(harness.disk.files[path].data) == await read_all(log)


async def test_with_flush_messages_even_acks_one_waits_for_the_sync() -> None:
    log = await _log(Harness(), flush_messages=1)
    assert _append(log) == 1
    await settle(log)
    assert log.state.durability.durable_offset >= 2


async def test_after_a_slow_write_the_queue_takes_over(monkeypatch: pytest.MonkeyPatch) -> None:
    log = await _log(Harness())
    monkeypatch.setattr(log_directory, "LONG_WRITE", -1.0)
    monkeypatch.setattr(log_directory, "LONG_WRITE_PAUSES", 10**9)
    assert _append(log) == 2
    assert _append(log) == 2
    await settle(log)
    assert log.stored_offset == 3


@pytest.mark.parametrize(
    ("milliseconds", "goes_on"),
    [([8], True), ([8, *[1] * 400] * 3, True), ([15, *[0] * 20, 15], False), ([30], False)],
    ids=["preempted once", "preempted now and then", "slow disk", "stalled disk"],
)
async def test_a_rare_slow_write_causes_no_pause(monkeypatch, milliseconds, goes_on):
    log = await _log(Harness())
    directory, file = log.checkpoints.directory, type(log.segments[-1].writer)
    clock = SimpleNamespace(now=directory.clock.monotonic() + 1, monotonic=lambda: clock.now)
    durations, write = list(milliseconds), file.append_at_once

    def timed(self, buffers):
        clock.now += durations.pop(0) / 1000 if durations else 0
        return write(self, buffers)

    monkeypatch.setattr(log_directory, "LONG_WRITE", 0.002)
    monkeypatch.setattr(directory, "clock", clock)
    monkeypatch.setattr(file, "append_at_once", timed)
    for _ in range(len(durations)):
        assert _append(log) == log.log_end_offset
    assert (_append(log) == log.log_end_offset) == goes_on
    await settle(log)


@pytest.mark.parametrize(("long_write", "written"), [(math.inf, 2), (-1.0, 1)])
async def test_many_logs_are_written_together_until_that_takes_long(
    monkeypatch, long_write, written
):
    harness = Harness()
    logs = await _logs(harness, 50)
    monkeypatch.setattr(log_directory, "LONG_WRITE", long_write)
    for log in logs:
        log.append_as_leader(batch(size=5000), 0, NOW)
    logs[0].write_at_once()
    assert {log.acks_one_offset for log in logs} == {written}
    for log in logs:
        await settle(log)
        assert bytes(harness.disk.files[log.segments[0].path()].data) == await read_all(log)


@pytest.mark.parametrize(("count", "size"), [(18, 60_000), (129, 10)], ids=["bytes", "files"])
async def test_small_writes_that_exceed_a_limit_together_are_left_to_the_queue(count, size):
    logs = await _logs(Harness(), count)
    for together in logs[1:], logs:  # Only the first write is within the limit.
        for log in together:
            log.append_as_leader(batch(size=size), 0, NOW)
        logs[-1].write_at_once()
        assert logs[-1].acks_one_offset == 2
    await settle(logs[-1])
    assert logs[-1].stored_offset == 3


async def test_on_a_full_disk_writes_are_left_to_the_queue_which_retries() -> None:
    harness = Harness()
    log = await _log(harness)
    harness.disk.capacity = 0
    assert _append(log) == 1
    harness.disk.capacity = None
    await settle(log)
    assert log.stored_offset == 2
    assert len(await read_all(log)) == log.size_bytes


def test_a_write_to_a_real_file_is_all_or_nothing(tmp_path: Path) -> None:
    disk = RealDisk()
    file = disk.open(str(tmp_path / "file"), create=True)
    assert file.append_at_once([b"one", bytearray(b"two")])
    assert not file.append_at_once([b"x"] * 5000)  # more buffers than one call takes
    file.append([b"three"])
    assert file.read(0, 100) == b"onetwothree"
    file.close()


@pytest.mark.linux("opens /dev/full")
def test_a_write_to_a_full_device_says_that_it_failed() -> None:
    full = RealDisk().open("/dev/full")
    assert not full.append_at_once([b"one"])
    full.close()
