"""Watches brokers from outside: pauses of their event loops, memory, reads, and compaction."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from dev.campaigns.aged.building import Cluster
from pegel.config import parse_bootstrap
from pegel.errors import PegelError
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel_bench.chaos.load import Load
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.shared.processes import resident_mb
from pegel_bench.systems.waiting import TIMEOUT

_PROBE_PAUSE = 0.02
_LOOK_PAUSE = 0.1


class Reads(NamedTuple):
    """What a process has read so far, from files and sockets."""

    size: int = 0
    calls: int = 0


def reads_of(pid: int) -> Reads:
    """Zero if the process is gone."""
    try:
        fields = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    except OSError:
        return Reads()
    return Reads(int(fields["rchar"]), int(fields["syscr"]))


@dataclass(slots=True)
class Peaks:
    """While a request waited, the main thread ran for ``pause`` seconds, and had no core for
    ``starved`` seconds."""

    pause: float = 0.0
    starved: float = 0.0
    resident_mb: float = 0.0


class NodeGauge:
    """Sends a broker the cheapest request again and again, also across its restarts."""

    def __init__(self, cluster: Cluster, node_id: int) -> None:
        self._node = cluster.nodes[node_id]
        self._peaks = Peaks()
        self._ends = threading.Event()
        threading.Thread(target=self._run, daemon=True).start()

    def take(self) -> Peaks:
        """The highest values since the last call."""
        peaks, self._peaks = self._peaks, Peaks()
        return peaks

    def stop(self) -> None:
        self._ends.set()

    def _run(self) -> None:
        (address,) = parse_bootstrap(self._node.client)
        with contextlib.closing(BlockingClient(self._node.client, TIMEOUT)) as client:
            answered_by = 0
            while not self._ends.wait(_PROBE_PAUSE):
                pid = self._node.pid
                self._peaks.resident_mb = max(self._peaks.resident_mb, resident_mb(pid))
                with contextlib.suppress(OSError, PegelError):  # it was killed
                    before = _main_thread_seconds(pid)
                    client.ask(address, ApiVersionsRequest(), 0, ApiVersionsResponse)
                    after = _main_thread_seconds(pid)
                    if answered_by == pid:  # the first request may wait for the start
                        self._peaks.pause = max(self._peaks.pause, after[0] - before[0])
                        self._peaks.starved = max(self._peaks.starved, after[1] - before[1])
                    answered_by = pid


def _main_thread_seconds(pid: int) -> tuple[float, float]:
    """How long it has run, and how long it has waited for a core."""
    ran, waited, _ = Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()
    return int(ran) / 1e9, int(waited) / 1e9


class ClientGauge:
    """Measures how late the clients' own event loops are: their delays count as waits too."""

    def __init__(self, loads: Sequence[Load]) -> None:
        self._loads = loads
        self._lag = 0.0
        self._ends = threading.Event()
        threading.Thread(target=self._run, daemon=True).start()

    def take(self) -> float:
        """The longest lag since the last call, in seconds."""
        lag, self._lag = self._lag, 0.0
        return lag

    def stop(self) -> None:
        self._ends.set()

    def _run(self) -> None:
        while not self._ends.wait(_PROBE_PAUSE):
            lag = max(load.lag() for load in self._loads)
            self._lag = max(self._lag, lag)


class CompactionGauge:
    """Follows the compaction of the log in ``folder``, from its first record to ``end_offset``.

    Attributes:
        written_bytes: the size of all segment files that have appeared.
        passes: the number of records and the seconds of each pass that has ended.
    """

    def __init__(self, folder: Path, end_offset: int) -> None:
        self.written_bytes = 0
        self.passes: list[tuple[int, float]] = []
        self._folder, self._end_offset = folder, end_offset
        self._sizes = self._segment_sizes()
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @property
    def is_done(self) -> bool:
        return not self._thread.is_alive()

    def stop(self) -> None:
        self._ends.set()

    def _run(self) -> None:
        cleaned, began = 0, time.monotonic()
        while cleaned < self._end_offset and not self._ends.wait(_LOOK_PAUSE):
            with contextlib.suppress(FileNotFoundError):  # renamed meanwhile, or not there yet
                now_cleaned = self._cleaned_offset()
                self._count_written()
                if now_cleaned > cleaned:
                    self.passes.append((now_cleaned - cleaned, time.monotonic() - began))
                    cleaned, began = now_cleaned, time.monotonic()

    def _count_written(self) -> None:
        sizes = self._segment_sizes()
        for file, size in sizes.items():
            self.written_bytes += max(0, size - self._sizes.get(file, 0))
        self._sizes = sizes

    def _segment_sizes(self) -> dict[tuple[str, int], int]:
        """By base offset and inode, which stay the same while a new segment is renamed."""
        found = ((path.name.partition(".")[0], path.stat()) for path in self._folder.glob("*.log*"))
        return {(base, stat.st_ino): stat.st_size for base, stat in found}

    def _cleaned_offset(self) -> int:
        checkpoint = self._folder.parent / "cleaner-offset-checkpoint"
        for line in checkpoint.read_text().splitlines() if checkpoint.exists() else ():
            *place, offset = line.split()
            if "-".join(place) == self._folder.name:
                return int(offset)
        return 0
