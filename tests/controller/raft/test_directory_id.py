"""The id of a controller's directory: created once, stored with the log, and lost with it."""

from __future__ import annotations

from dataclasses import replace

import msgpack
import pytest

from dev.support.memory_disk import MemoryDisk
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.ready import HardState
from pegel_controller.raft.wal import DIRECTORY_FILE, RecordKind, WriteAheadLog
from pegel_controller.raft.wal_format import frame
from tests.controller.raft.runners import single_voter

FILE = f"/raft/{DIRECTORY_FILE}"


async def _started(disk: MemoryDisk, commands: int = 0, seed: int = 1) -> bytes:
    """The directory id of one process of a controller, which is the only voter."""
    runner, machine = single_voter(disk, seed)
    await runner.start()
    await machine.watch_until(lambda: runner.is_leader and len(machine.commands) >= commands)
    found = runner.status()
    assert found.is_voter
    await runner.propose(b"x")
    await runner.close()
    return found.directory


async def test_a_directory_keeps_its_id_as_long_as_its_log() -> None:
    disk = MemoryDisk()
    first = await _started(disk)
    assert len(first) == 16
    assert await _started(disk, 1) == first
    for name in disk.list_directory("/raft"):
        if name.endswith(".wal"):
            disk.remove(f"/raft/{name}")
    assert await _started(disk, seed=2) != first, "the log is gone, and what it knew"
    disk.write_file(FILE, b"damaged")
    assert await _started(disk, 1, seed=3) not in (first, b"")


async def test_a_log_of_an_earlier_release_gets_an_id() -> None:
    """Release 0.2.0.dev1 wrote no such file, and 0.1.0 the same log."""
    disk = MemoryDisk()
    log = WriteAheadLog(disk, "/raft", 1 << 20)
    log.recover()
    log.append(None, [Entry(1, 1, EntryKind.COMMAND, b"old")], HardState(1, 1, 1), sync=True)
    log.close()
    assert not disk.exists(FILE)
    first = await _started(disk, 1)
    assert await _started(disk, 2) == first


def _reopened(disk: MemoryDisk) -> HardState:
    log = WriteAheadLog(disk, "/raft", 1 << 20)
    found = log.recover().hard_state
    log.close()
    return found


def test_a_new_directory_counts_as_new_until_the_log_contradicts() -> None:
    disk = MemoryDisk()
    log = WriteAheadLog(disk, "/raft", 1 << 20)
    hard = log.recover().hard_state
    assert hard.is_new
    log.append(None, [Entry(1, 1, EntryKind.COMMAND, b"x")], replace(hard, term=1), sync=True)
    log.close()
    assert _reopened(disk).is_new, "the beginning of a log does not make it whole"
    log.recover()
    log.append(None, [], replace(hard, term=1, is_new=False, knows_cluster=True), sync=True)
    log.close()
    assert _reopened(disk) == replace(hard, term=1, is_new=False, knows_cluster=True)


@pytest.mark.parametrize("has_entries", [True, False])
def test_an_empty_log_of_an_earlier_release_counts_as_new(has_entries: bool) -> None:
    """Release 0.2.0.dev1 wrote the three numbers of the hard state, and nothing after them."""
    records: list[list[object]] = [[RecordKind.SEGMENT, 1, 0, None, 0]]
    if has_entries:
        records += [[RecordKind.ENTRY, 1, 1, 0, b"old"], [RecordKind.HARD_STATE, 1, 1, 1]]
    disk = MemoryDisk()
    disk.make_directories("/raft")
    data = b"".join(frame(msgpack.packb(record)) for record in records)
    disk.write_file(f"/raft/{1:020d}.wal", data)
    assert _reopened(disk).is_new is not has_entries


async def test_a_full_disk_does_not_prevent_a_start() -> None:
    disk = MemoryDisk()
    log = WriteAheadLog(disk, "/raft", 1 << 20)
    log.recover()
    log.append(None, [Entry(1, 1, EntryKind.COMMAND, b"old")], HardState(1, 1, 1), sync=True)
    log.close()
    disk.capacity = 0
    runner, machine = single_voter(disk)
    await runner.start()
    assert runner.status().directory == b""
    disk.capacity = None
    await machine.watch_until(lambda: runner.is_leader)
    await runner.close()
