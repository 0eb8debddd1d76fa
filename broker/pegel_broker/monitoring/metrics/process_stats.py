"""Metrics of the process itself: event loop lag, CPU time, free disk space."""

from __future__ import annotations

import asyncio
import threading
import time
from typing import TYPE_CHECKING

from pegel.metrics import Histogram
from pegel.metrics.histogram import SHORT_SECONDS
from pegel.runtime import World
from pegel.runtime.scheduling.ticks import TICK, next_tick

if TYPE_CHECKING:
    from pegel.runtime import DiskQueue
    from pegel.runtime.disks.disk import Disk
    from pegel_broker.log.manager.log_manager import LogManager

# Detects everything that blocks the loop for longer, and some shorter stalls. A multiple of Raft's
# heartbeat interval and a divisor of the broker's, so that an idle node wakes up once for all
# three.
SAMPLE_INTERVAL = TICK
DISK_INTERVAL = 5.0
# Maximum number of samples to add after a stall that prevented them: five minutes' worth, the
# longest range used by the alerting rules.
MAX_MISSED = round(300 / TICK)


class ProcessStats:
    """Statistics of the event loop and the disks.

    Sampled by one timer on the event loop, from ``start`` to ``close``.
    """

    def __init__(self, world: World) -> None:
        self.lag = Histogram(SHORT_SECONDS)
        self.started_at = world.clock.wall_ms() / 1000
        self.last_scrape_seconds = 0.0
        # Of the metadata log; "" if the node is not a controller.
        self.raft_directory = ""
        self.raft_offline = False
        self.pages = 0  # metrics pages since the start
        # Total and free bytes by directory, as last reported by its disk.
        self.disk_usage: dict[str, tuple[int, int]] = {}
        self._now = world.clock.monotonic
        self._began = self._now()
        self._world = world
        self._logs: LogManager | None = None
        # A separate queue, so that a hanging disk does not delay the metadata log's writes even
        # more.
        self._raft_queue: DiskQueue | None = None
        self._asked: set[str] = set()
        self._next_disks = 0.0
        self._due = 0.0
        self._timer: asyncio.TimerHandle | None = None
        self._thread = threading.get_ident()

    def start(self) -> None:
        self._arm()

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._raft_queue is not None:
            self._raft_queue.close()
            self._raft_queue = None

    def watch(self, logs: LogManager) -> None:
        """Start to monitor the free space of these directories."""
        self._logs = logs
        self._next_disks = 0.0

    def watch_raft(self, directory: str) -> None:
        """The same for a controller's metadata log."""
        self.raft_directory = directory
        self._next_disks = 0.0

    def _arm(self) -> None:
        now = self._now()
        self._due = next_tick(now, SAMPLE_INTERVAL)
        self._timer = asyncio.get_running_loop().call_later(self._due - now, self._sample)

    def _sample(self) -> None:
        now = self._now()
        self.on_sample(max(0.0, now - self._due))
        if now >= self._next_disks:
            self._next_disks = now + DISK_INTERVAL
            self._ask_all()
        self._arm()

    def on_sample(self, late: float) -> None:
        """Record that a timer fired ``late`` seconds late.

        Samples that were due during a stall could not be taken; they are added with the delay that
        each would have had. Otherwise a stall of 15 seconds would count as much as a single fast
        iteration.
        """
        self.lag.observe(late)
        for missed in range(1, min(int(late / SAMPLE_INTERVAL), MAX_MISSED) + 1):
            self.lag.observe(late - missed * SAMPLE_INTERVAL)

    def _ask_all(self) -> None:
        for directory in () if self._logs is None else self._logs.directories:
            if directory.offline is None:
                self._ask(directory.path, directory.disk, directory.reads)
        if self.raft_directory and not self.raft_offline:
            if self._raft_queue is None:
                self._raft_queue = self._world.new_disk_queue("raft-usage")
            self._ask(self.raft_directory, self._world.disk, self._raft_queue)

    def _ask(self, path: str, disk: Disk, queue: DiskQueue) -> None:
        """Only one request at a time, so that a hanging disk delays nothing else."""
        if path in self._asked:
            return
        self._asked.add(path)

        def answered(future: asyncio.Future[tuple[int, int]]) -> None:
            self._asked.discard(path)
            if not future.cancelled() and future.exception() is None and future.result()[0]:
                self.disk_usage[path] = future.result()

        queue.submit(lambda: disk.usage(path)).add_done_callback(answered)

    def uptime_seconds(self) -> float:
        return self._now() - self._began

    def busy_seconds(self) -> float:
        """CPU time of the thread that created this object, which runs the event loop."""
        clock_of = getattr(time, "pthread_getcpuclockid", None)
        if clock_of is None:  # macOS: use the total of all threads
            return time.process_time()
        return time.clock_gettime(clock_of(self._thread))
