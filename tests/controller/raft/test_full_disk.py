"""The metadata log on a full disk: it waits, and keeps everything acknowledged."""

from __future__ import annotations

import asyncio
import random

import pytest

from dev.support.memory_disk import MemoryDisk
from pegel.runtime.disks.reserved_space import RESERVED_SPACE_FILE
from tests.controller.raft.runners import single_voter


async def test_on_a_full_disk_the_log_uses_the_reserved_space() -> None:
    disk = MemoryDisk()
    runner, machine = single_voter(disk)
    runner.on_fatal = lambda error: pytest.fail(f"{error}")
    await runner.start()
    await machine.watch_until(lambda: runner.is_leader)
    await runner.propose(b"before")
    disk.capacity = 0
    for number in range(20):
        await runner.propose(b"delete-topic-%d" % number)
    await runner.close()
    again, machine = single_voter(disk)
    await again.start()
    await machine.watch_until(lambda: len(machine.commands) == 21)
    await again.close()


async def test_without_any_space_the_log_waits_and_can_restart() -> None:
    """Segments are rolled and snapshots taken: each step may lack space."""
    disk = MemoryDisk()
    options = {"segment_bytes": 600, "snapshot_after_entries": 7}
    runner, machine = single_voter(disk, **options)
    runner.on_fatal = lambda error: pytest.fail(f"{error}")
    await runner.start()
    await machine.watch_until(lambda: runner.is_leader)
    disk.remove(f"/raft/{RESERVED_SPACE_FILE}")
    r = random.Random(1)
    for number in range(60):
        disk.capacity = r.randrange(60)
        proposed = asyncio.ensure_future(runner.propose(b"%d" % number))
        await asyncio.wait([proposed], timeout=0.001)
        disk.capacity = None
        await proposed
    disk.capacity = 0
    await runner.close()
    again, machine = single_voter(disk, **options)
    await again.start()
    assert again.running
    disk.capacity = None
    await machine.watch_until(lambda: machine.commands[-1:] == [b"59"])
    await again.propose(b"after")
    await again.close()
