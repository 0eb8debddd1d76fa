"""The disk of a simulated machine: page cache, queues on simulated time, and device faults.

The page cache survives when a process is killed, but not a power loss.
"""

from __future__ import annotations

import asyncio
import errno
from collections import deque
from collections.abc import Callable
from random import Random
from typing import Any

from dev.simulation.cluster.kernel import Scheduler, SimLoop
from dev.support.disk_habits import DiskWithHabits
from dev.support.memory_disk import FLUSHES, SECTOR, MemoryNode
from pegel.runtime.disks.disk import DiskResult, SyncError
from pegel_broker.node.last_run import BOOT_ID_PATH

HANGS = 1e9  # as ``SimDisk.slow``


class KilledError(BaseException):
    """The process died during a disk call; ``except Exception`` must not catch this."""


class Slowest(Random):
    """A generator for ``SimDisk.random`` that delays every job by the whole ``SimDisk.slow``."""

    # Makes ``sample`` use random bits. Otherwise it loops until ``random`` returns less than 1.
    getrandbits = Random.getrandbits

    def random(self) -> float:
        return 1.0


class SimDisk(DiskWithHabits):
    """The file system of a machine.

    Attributes:
        slow: maximum extra seconds per queued job.
        flush_seconds: the least time that a flush takes.
        slow_until: when the last of the jobs ends that were slowed down, and do not hang.
        failing: whether every sync fails (EIO).
        crash_in: number of calls until ``on_crash`` is called during one, None for never.
        torn: whether a power loss may leave the last sector of a file partly written.
    """

    WRITES = frozenset({"append", "write_at", "truncate", "rename", "remove", *FLUSHES})

    def __init__(self, random: Random) -> None:
        super().__init__()
        self.random = random
        self.slow = self.slow_until = 0.0
        self.flush_seconds = 0.000_3
        self.failing = False
        self.torn = False
        self.crash_in: int | None = None
        self.on_crash: Callable[[], None] | None = None
        self.may_be_damaged = False  # committed bytes may have changed silently
        self.work = 0.0  # simulated seconds that the calls of the current job take
        self._lost: list[tuple[MemoryNode, int, int]] = []

    def flush(self) -> None:
        super().flush()
        self.work += self.flush_seconds + 0.001 * self.random.random()

    def enter(self, call: str, path: str) -> None:
        super().enter(call, path)
        self.work += 0.000_01
        if self.failing and call in FLUSHES:
            if call == "sync":
                self._forget_unsynced(path)
            raise SyncError(errno.EIO, "Input/output error", path)
        if self.crash_in is not None and call in self.WRITES:
            self.crash_in -= 1
            if self.crash_in <= 0:
                self.crash_in = None
                assert self.on_crash is not None
                self.on_crash()
                raise KilledError

    def _forget_unsynced(self, path: str) -> None:
        """After a failed sync, the kernel considers the lost pages clean.

        They can still be read from its cache, and a later sync succeeds, but they are not on the
        device.
        """
        node = self.files.get(path)
        if node is not None and len(node.data) > len(node.durable) and self.random.random() < 0.5:
            self._lost.append((node, len(node.durable), len(node.data)))

    def on_overwritten(self, node: MemoryNode, start: int, end: int) -> None:
        lost, self._lost = self._lost, []
        for its_node, first, last in lost:
            rest = [(first, min(last, start)), (max(first, end), last)]
            parts = rest if its_node is node else [(first, last)]
            self._lost += [(its_node, *part) for part in parts if part[0] < part[1]]

    # -- crashes

    def end_process(self) -> None:
        """The process was killed without a power loss: the page cache stays, locks are released."""
        self.locks.clear()
        self.between_runs()

    def lose_power(self, boot_id: str) -> None:
        torn = self._torn_sectors() if self.torn else {}
        for node, start, end in self._lost:
            durable = bytearray(node.durable)
            held = max(0, min(end, len(durable)) - start)
            self.may_be_damaged = self.may_be_damaged or held > 0
            durable[start : start + held] = bytes(held)
            node.durable = bytes(durable)
        self._lost.clear()
        self.crash(self.random)
        for path, (start, data) in torn.items():
            node = self.files.get(path)
            if node is not None and len(node.data) <= start:
                node.data += bytes(start - len(node.data)) + data
                node.durable = bytes(node.data)
        self.between_runs()
        self.boot(boot_id)

    def drop_volume(self) -> None:
        """Lose the page cache and mount the file system again, while the host keeps running."""
        self.lose_power(self.read_file(BOOT_ID_PATH).decode())
        self.mounts += 1

    def _torn_sectors(self) -> dict[str, tuple[int, bytes]]:
        """For some files: a later sector that reached the disk although earlier ones did not."""
        found = {}
        for path in sorted(self.files):
            node = self.files[path]
            start = len(node.durable)
            growth = len(node.data) - start
            if growth > SECTOR and self.random.random() < 0.5:
                at = start + SECTOR * self.random.randrange(growth // SECTOR)
                found[path] = (at, bytes(node.data[at : at + SECTOR]))
        return found

    def flip_bit(self, below: str) -> str | None:
        """Flip a bit in some file below a directory; returns which, None if there is none."""
        path = self._some_file(below)
        if path is not None:
            node = self.files[path]
            at = self.random.randrange(len(node.data))
            node.data[at] ^= 1 << self.random.randrange(8)
            self._damaged(node)
        return path

    def misdirect(self, below: str) -> str | None:
        """Write the last bytes of one file into the middle of another."""
        source, target = self._some_file(below), self._some_file(below)
        if source is None or target is None:
            return None
        data = self.files[source].data
        size = min(len(data), 1 + self.random.randrange(SECTOR))
        moved = bytes(data[-size:])
        data[-size:] = bytes(size)
        other = self.files[target].data
        at = self.random.randrange(len(other))
        other[at : at + size] = moved
        self._damaged(self.files[source])
        self._damaged(self.files[target])
        return f"{source} > {target}"

    def _some_file(self, below: str) -> str | None:
        found = [p for p in sorted(self.files) if p.startswith(below) and self.files[p].data]
        return found[self.random.randrange(len(found))] if found else None

    def _damaged(self, node: MemoryNode) -> None:
        node.durable = bytes(node.data)
        self.may_be_damaged = True

    def boot(self, boot_id: str) -> None:
        node = self.files[BOOT_ID_PATH] = MemoryNode()
        node.data = bytearray(boot_id.encode())

    def fill(self, room: int) -> None:
        self.capacity = room

    def free(self) -> None:
        self.capacity = None


class SimDiskQueue:
    """A ``DiskQueue``: a job's calls happen when it starts; it completes after its duration."""

    def __init__(self, scheduler: Scheduler, loop: SimLoop, disk: SimDisk) -> None:
        self._scheduler, self._loop, self._disk = scheduler, loop, disk
        self._jobs: deque[tuple[Callable[[], Any], Callable[[DiskResult[Any]], None]]] = deque()
        self._busy = False
        self._closed = False

    def submit(self, call: Callable[[], Any]) -> asyncio.Future[Any]:
        future: asyncio.Future[Any] = self._loop.create_future()
        self.run(call, lambda outcome: outcome.settle(future))
        return future

    def run(self, call: Callable[[], Any], done: Callable[[DiskResult[Any]], None]) -> None:
        if self._closed:
            raise RuntimeError("this disk queue is closed")
        self._jobs.append((call, done))
        if not self._busy:
            self._busy = True
            self._scheduler.after(0.000_01, self._start)

    def close(self) -> None:
        self._closed = True
        while self._jobs:
            call, done = self._jobs.popleft()
            self._loop.call_soon(done, DiskResult(call, Exception))

    def _start(self, _: None = None) -> None:
        if self._loop.dead or not self._jobs:
            self._busy = False
            return
        call, done = self._jobs.popleft()
        disk = self._disk
        disk.work = 0.000_02
        try:
            outcome = DiskResult(call, Exception)
        except KilledError:
            return
        took = disk.work
        if disk.slow:
            took += disk.slow * disk.random.random()
            if disk.slow < HANGS:
                disk.slow_until = max(disk.slow_until, self._scheduler.now + took)
        self._scheduler.after(took, self._done, (done, outcome))

    def _done(self, what: tuple[Callable[[DiskResult[Any]], None], DiskResult[Any]]) -> None:
        if self._loop.dead:
            return
        done, outcome = what
        self._loop.call_soon(done, outcome)
        if self._jobs:
            self._start()
        else:
            self._busy = False
