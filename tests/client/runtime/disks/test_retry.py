"""Temporary errors of the disk are retried in order; calls that free space do not wait."""

from __future__ import annotations

import asyncio
import errno
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from dev.support.disk_queue import LoopDiskQueue
from dev.support.memory_disk import MemoryDisk
from dev.support.tiers import marked
from pegel.runtime.disks.disk import DiskResult, RealDisk, SyncError
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE, ReservedSpace
from pegel.runtime.disks.retry import (
    RETRY_MIN,
    TEMPORARY,
    RetryingDiskQueue,
    is_temporary,
    lacks_room,
)


class Calls:
    """Calls that fail while ``lack`` is set, and their results."""

    def __init__(self) -> None:
        self.lack: int | None = None
        self.made: list[str] = []
        self.errors: dict[str, BaseException] = {}
        self.shortages: list[OSError | None] = []
        self.queue = RetryingDiskQueue(LoopDiskQueue(), self.shortages.append)

    def needy(self, name: str) -> Callable[[], None]:
        def call() -> None:
            if self.lack is not None:
                raise OSError(self.lack, os.strerror(self.lack))
            self.made.append(name)

        return call

    def modest(self, name: str) -> Callable[[], None]:
        return lambda: self.made.append(name)

    def note(self, name: str) -> Callable[[DiskResult[None]], None]:
        def done(outcome: DiskResult[None]) -> None:
            self.made.append(f"{name} done")
            if outcome.error is not None:
                self.errors[name] = outcome.error

        return done


@pytest.mark.parametrize(
    "lack", marked(sorted(TEMPORARY), pytest.mark.ci, except_for=[errno.ENOSPC])
)
async def test_a_call_that_lacks_space_is_retried_and_those_behind_it_wait(lack: int) -> None:
    calls = Calls()
    queue = calls.queue
    calls.lack = lack
    queue.insist(calls.needy("write"), calls.note("write"))
    queue.insist(calls.modest("close"), calls.note("close"))
    queue.run(calls.modest("read"), calls.note("read"))
    queue.insist(calls.modest("remove"), calls.note("remove"), makes_room=True)
    while "remove done" not in calls.made or len(calls.shortages) < 3:
        await asyncio.sleep(0.005)
    assert calls.made == ["remove", "remove done"]
    calls.lack = None
    while len(calls.made) < 8:
        await asyncio.sleep(0.005)
    order = ["write", "close", "read"]
    assert calls.made[2:] == order + [f"{name} done" for name in order]
    assert calls.shortages[-1] is None
    assert not calls.errors
    queue.insist(calls.needy("next"), calls.note("next"))
    while calls.made[-1] != "next done":
        await asyncio.sleep(0.005)


async def test_permanent_errors_and_optional_calls_fail_at_once() -> None:
    calls = Calls()
    calls.lack = errno.EIO
    calls.queue.insist(calls.needy("broken"), calls.note("broken"))
    while "broken" not in calls.errors:
        await asyncio.sleep(0)
    calls.lack = errno.EMFILE
    calls.queue.run(calls.needy("asked once"), calls.note("asked once"))
    while "asked once" not in calls.errors:
        await asyncio.sleep(0)
    assert not calls.shortages


async def test_urgent_calls_learn_what_is_missing() -> None:
    calls = Calls()
    calls.lack = errno.ENOSPC
    calls.queue.insist(calls.needy("write"), calls.note("write"))
    while not calls.shortages:
        await asyncio.sleep(0)
    calls.queue.stop_retrying()
    while "write" not in calls.errors:
        await asyncio.sleep(0)
    assert lacks_room(calls.errors["write"])
    calls.queue.close()


def test_a_failed_sync_is_permanent() -> None:
    """The data may be gone from the page cache, and the next sync says nothing about it."""
    assert is_temporary(OSError(errno.ENOSPC, "No space left on device"))
    assert not is_temporary(SyncError(errno.ENOSPC, "No space left on device"))


def test_an_append_that_does_not_fit_leaves_the_file_unchanged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk = RealDisk()
    path = str(tmp_path / "log")
    file = disk.open(path, create=True)
    file.append([b"one", b"two"])
    written, refused = os.writev, OSError(errno.ENOSPC, "No space left on device")

    def half(fd: int, buffers: list[bytes]) -> int:
        return written(fd, [b"".join(buffers)[:4]])

    def full(_fd: int, _data: bytes) -> int:
        raise refused

    with monkeypatch.context() as short_of_room:
        short_of_room.setattr(os, "writev", half)
        short_of_room.setattr(os, "write", full)
        with pytest.raises(OSError, match="No space left"):
            file.append([b"three", b"four"])
    assert disk.read_file(path) == b"onetwo"
    file.append([b"five"])
    assert disk.read_file(path) == b"onetwofive"
    file.close()


@pytest.mark.parametrize("real", [True, False])
def test_an_append_to_a_truncated_file_goes_to_its_new_end(tmp_path: Path, *, real: bool) -> None:
    """Otherwise a real file gets a hole of zeros."""
    disk = RealDisk() if real else MemoryDisk()
    disk.make_directories(str(tmp_path))
    path = str(tmp_path / "log")
    disk.write_file(path, b"onetwo")
    file = disk.open(path)
    file.truncate(3)
    file.append([b"three"])
    assert disk.read_file(path) == b"onethree"
    file.close()


def test_a_file_that_cannot_be_replaced_leaves_no_temporary_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disk = RealDisk()
    path = str(tmp_path / "checkpoint")
    disk.write_file(path, b"old")

    def full(_fd: int, _data: bytes) -> int:
        raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as short_of_room:
        short_of_room.setattr(os, "write", full)
        with pytest.raises(OSError, match="No space left"):
            disk.write_file(path, b"new")
    assert disk.list_directory(str(tmp_path)) == ["checkpoint"]
    assert disk.read_file(path) == b"old"


@pytest.mark.parametrize("real", [True, False])
def test_reserved_space_can_be_released_and_reserved_again(tmp_path: Path, *, real: bool) -> None:
    disk = RealDisk() if real else MemoryDisk()
    folder = str(tmp_path)
    disk.make_directories(folder)
    held = ReservedSpace(disk, folder)
    assert held.hold()
    assert held.hold()
    assert disk.list_directory(folder) == [RESERVED_SPACE_FILE]
    if real:
        assert os.stat(f"{folder}/{RESERVED_SPACE_FILE}").st_blocks > 0
    assert held.give_back()
    assert not held.give_back()
    assert disk.list_directory(folder) == []
    again = ReservedSpace(disk, folder)
    assert again.hold()
    assert ReservedSpace(disk, folder).hold(), "one that an earlier life left is taken over"


def test_no_space_is_reserved_on_a_full_disk() -> None:
    disk = MemoryDisk()
    disk.make_directories("/data")
    disk.write_file("/data/big", bytes(1000))
    disk.capacity = 5
    held = ReservedSpace(disk, "/data")
    assert not held.hold()
    disk.remove("/data/big")
    assert held.hold()


async def test_the_queue_is_idle_while_no_call_runs_or_waits() -> None:
    calls = Calls()
    queue = calls.queue
    assert queue.is_idle
    queue.run(calls.modest("first"), calls.note("first"))
    assert not queue.is_idle
    while "first done" not in calls.made:
        await asyncio.sleep(0)
    assert queue.is_idle
    calls.lack = errno.ENOSPC
    queue.insist(calls.needy("second"), calls.note("second"))
    while not calls.shortages:
        assert not queue.is_idle
        await asyncio.sleep(0)
    calls.lack = None
    while "second done" not in calls.made:
        assert not queue.is_idle
        await asyncio.sleep(0)
    assert queue.is_idle


async def test_the_pause_grows_only_while_the_same_file_is_busy(monkeypatch) -> None:
    loop, pauses, busy = asyncio.get_running_loop(), [], list("aaabbc")

    def without_pause(seconds, callback):
        pauses.append(seconds)
        return loop.call_soon(callback)

    def remove():
        if busy:
            raise OSError(errno.EBUSY, "Device or resource busy", busy.pop(0))

    queue, removed = RetryingDiskQueue(LoopDiskQueue()), loop.create_future()
    monkeypatch.setattr(loop, "call_later", without_pause)
    queue.insist(remove, removed.set_result)
    await removed
    assert [pause / RETRY_MIN for pause in pauses] == [1, 2, 4, 1, 2, 1]
