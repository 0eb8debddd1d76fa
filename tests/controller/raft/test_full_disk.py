"""The metadata log on a full disk: it waits, and keeps everything acknowledged."""

from __future__ import annotations

import asyncio
import random

import pytest

from dev.support.disk_queue import LoopDiskQueues
from dev.support.memory_disk import MemoryDisk
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.network import RealNetwork
from pegel.runtime.reserved_space import RESERVED_SPACE_FILE
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.runner import RaftRunner
from tests.controller.raft.test_runner import Machine


def _alone(disk: MemoryDisk, seed: int = 1, **options: int) -> tuple[RaftRunner, Machine]:
    """A single voter on this disk."""
    world = World(RealClock(), RealNetwork(), disk, LoopDiskQueues(), random.Random(seed))
    machine = Machine()

    class Nowhere:
        def send(self, peer_id: int, payload: bytes) -> None:
            raise AssertionError("there is nobody to send to")

    voters = {1: ("h", 1)}
    return RaftRunner(
        world, 1, "/raft", voters, Nowhere(), RaftOptions(**options), machine
    ), machine


async def test_on_a_full_disk_the_log_uses_the_reserved_space() -> None:
    disk = MemoryDisk()
    runner, machine = _alone(disk)
    runner.on_fatal = lambda error: pytest.fail(f"{error}")
    await runner.start()
    await machine.watch_until(lambda: runner.is_leader)
    await runner.propose(b"before")
    disk.capacity = 0
    for number in range(20):
        await runner.propose(b"delete-topic-%d" % number)
    await runner.close()
    again, machine = _alone(disk)
    await again.start()
    await machine.watch_until(lambda: len(machine.commands) == 21)
    await again.close()


async def test_without_any_space_the_log_waits_and_can_restart() -> None:
    """Segments are rolled and snapshots taken: each step may lack space."""
    disk = MemoryDisk()
    options = {"segment_bytes": 600, "snapshot_after_entries": 7}
    runner, machine = _alone(disk, **options)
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
    again, machine = _alone(disk, **options)
    await again.start()
    assert again.running
    disk.capacity = None
    await machine.watch_until(lambda: machine.commands[-1:] == [b"59"])
    await again.propose(b"after")
    await again.close()
