"""A state machine that records its calls, and a Raft runner that is the only voter."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable

from dev.support.disk_queue import LoopDiskQueues
from dev.support.memory_disk import MemoryDisk
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.networks.network import RealNetwork
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.runner import RaftRunner


class Machine:
    """Records its calls; its state is the list of commands."""

    def __init__(self) -> None:
        self.commands: list[bytes] = []
        self.restored = 0
        self.leaders: list[tuple[int | None, int, bool]] = []
        self.changed = asyncio.Event()

    def apply(self, index: int, term: int, data: bytes) -> None:
        self.commands.append(data)
        self.changed.set()

    def snapshot_pieces(self) -> list[bytes]:
        return [b",".join(self.commands)]

    def restore(self, index: int, term: int, data: bytes) -> None:
        self.commands = data.split(b",") if data else []
        self.restored += 1
        self.changed.set()

    def on_leader_change(self, leader_id: int | None, term: int, is_leader: bool) -> None:
        self.leaders.append((leader_id, term, is_leader))
        self.changed.set()

    async def watch_until(self, condition: Callable[[], bool]) -> None:
        """Checks the condition after each change of this machine, instead of polling."""
        async with asyncio.timeout(120):
            while not condition():
                self.changed.clear()
                await self.changed.wait()


def single_voter(disk: MemoryDisk, seed: int = 1, **options: int) -> tuple[RaftRunner, Machine]:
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
