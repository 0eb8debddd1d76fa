"""Measures a log directory's free space, and reports when its disk fills up or has room again."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from math import isfinite
from typing import Protocol

from pegel.runtime import Clock
from pegel.runtime.disks.disk import Disk, DiskResult
from pegel.runtime.disks.reserved_space import ReservedSpace
from pegel.runtime.disks.retry import RetryingDiskQueue
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.config import ROLL_BYTES_MIN
from pegel_broker.log.directory.disk_reserve import DiskReserve
from pegel_broker.log.journal.journal import Journal

_log = logging.getLogger("pegel.broker")

# Seconds between checks of the free space. The first interval applies while logs are being written,
# and the second while the disk is full.
LOOK_INTERVAL = 1.0
LOOK_INTERVAL_FULL = 0.5
# At least this many segments fit on the disk, whatever ``segment.bytes`` is. Only whole segments
# are removed, so a small disk must not fill up with active ones.
SEGMENTS_PER_DISK = 128


class WatchedDirectory(Protocol):
    """What the watch needs from a ``LogDirectory``."""

    path: str
    disk: Disk
    clock: Clock
    offline: str | None
    unwritten_bytes: int
    room: DiskReserve
    reserved_space: ReservedSpace
    background: RetryingDiskQueue
    journal: Journal


class SpaceWatch:
    """Keeps the directory's ``room`` up to date.

    Attributes:
        waiting_queues: the names of the queues that wait for disk space, file handles or memory.
    """

    def __init__(self, directory: WatchedDirectory, file_bytes_max: int) -> None:
        self.segment_bytes_max = file_bytes_max
        self._looked_at = 0.0  # when the latest measurement began
        self._look_timer: asyncio.TimerHandle | None = None  # set while the disk is full
        self.waiting_queues: set[str] = set()
        self.on_exhausted: Callable[[], None] = lambda: None  # called when the disk rejects a write
        self.on_nearly_full: Callable[[], None] = lambda: None  # called after each such measurement
        self._directory = directory
        self._room = directory.room
        self._file_bytes_max = file_bytes_max
        self._was_full = False  # whether the last log message said that the disk is full
        self._closed = False
        self._loop = asyncio.get_running_loop()

    def on_writing(self, now: float) -> None:
        """Logs are being written: measure, unless that has just been done or is scheduled."""
        if now - self._looked_at >= LOOK_INTERVAL and self._look_timer is None:
            self.look()

    def look(self) -> None:
        """Measure the free disk space, which decides whether clients' records are accepted."""
        self._looked_at = self._directory.clock.monotonic()
        disk, path, held = (
            self._directory.disk,
            self._directory.path,
            self._directory.reserved_space,
        )
        wanted = self._room.exhausted and not self.waiting_queues

        def look() -> tuple[int, int, bool]:
            is_held = wanted and held.hold()
            return *disk.usage(path), is_held

        self._directory.background.run(look, self._on_look, at_once=True)

    def _on_look(self, outcome: DiskResult[tuple[int, int, bool]]) -> None:
        if self._directory.offline is not None or self._closed:
            return
        if outcome.error is None:
            total, free, is_held = outcome.result()
            # After a write has failed for lack of space, the disk counts as full until the reserved
            # space can be allocated again. The reported free space does not prove that there is
            # room, because it reflects neither quotas nor other processes that write to the disk.
            if self._room.exhausted and is_held and not self.waiting_queues:
                self._room.exhausted = False
            self._room.look(total, free, self._directory.unwritten_bytes)
            if total > 0:
                share = max(total // SEGMENTS_PER_DISK, ROLL_BYTES_MIN)
                self.segment_bytes_max = min(self._file_bytes_max, share)
                self._directory.journal.fit_to_disk(total)
        if self._room.is_nearly_full:
            self.on_nearly_full()
        self.report()

    def report(self) -> None:
        """Log a message if the disk has filled up or has room again. Keep checking a full disk."""
        room = self._room
        full = room.refuses_clients
        if full != self._was_full:
            self._was_full = full
            level = logging.ERROR if full else logging.INFO
            _log.log(
                level,
                Event(
                    "disk_full" if full else "disk_has_room",
                    dir=self._directory.path,
                    free_bytes=int(room.free) if isfinite(room.free) else "unknown",
                    reserve_bytes=room.reserve,
                    advice="writes are refused until you delete topics or records, "
                    "or enlarge the disk"
                    if full
                    else "writes are accepted again",
                ),
            )
        if full and self._look_timer is None and not self._closed:
            self._look_timer = self._loop.call_later(LOOK_INTERVAL_FULL, self._look_again)

    def _look_again(self) -> None:
        self._look_timer = None
        if not self._closed:
            self.look()

    def on_no_room(self) -> None:
        """Release the reserved space, because the disk has rejected a write."""
        if not self._room.exhausted:
            self._room.exhausted = True
            give_back = self._directory.reserved_space.give_back
            self._directory.background.run(give_back, lambda _: None, at_once=True)
            self.on_exhausted()
        self.report()

    def close(self) -> None:
        self._closed = True
        if self._look_timer is not None:
            self._look_timer.cancel()
