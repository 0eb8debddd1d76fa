"""Runs a soak test: a cluster with clients and periodic restarts, whose processes are monitored."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from pegel.testing import ClusterError, LocalCluster
from pegel_bench.chaos.wakeups import missed_wakeups
from pegel_bench.load.access import log_in_all
from pegel_bench.load.encryption import encrypt_all
from pegel_bench.shared.processes import resident_mb
from pegel_bench.soak.churn import Churn
from pegel_bench.soak.load import MIB, PARTITIONS, Counts, Load
from pegel_bench.soak.streams import PADDING
from pegel_bench.soak.trend import Sample, Trend, trend

LOOK_EVERY = 1.0
# Allowed growth until the end: a fraction of the initial value, plus an absolute amount.
GROWTH = {"memory_mb": (0.10, 8.0), "open_files": (0.10, 20.0), "disk_mb": (0.25, 16.0)}
UNITS = {"memory_mb": "MB of memory", "open_files": "open files", "disk_mb": "MB on disk"}
# These make retention and compaction take effect within a minute.
SETTINGS = {
    "log.retention.check.interval.ms": "5000",
    "log.cleaner.backoff.ms": "2000",
    "offsets.topic.segment.bytes": str(MIB),
    "transaction.state.log.segment.bytes": str(MIB),
    "share.coordinator.state.topic.segment.bytes": str(MIB),
}


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of a soak test.

    ``warm_up``: seconds after each start in which caches and logs fill up; not evaluated.

    ``churn``: how many partitions to create and delete.
    """

    seconds: float = 600.0
    brokers: int = 3
    replication: int = 3
    rate: int = 1000
    log_mib: int = 8
    restart_every: float = 60.0
    warm_up: float = 90.0
    settings: Mapping[str, str] = field(default_factory=dict)
    data_dir: str | None = None
    tls: bool = False
    sasl: bool = False
    churn: int = 0

    @property
    def full_after(self) -> float:
        """Seconds until retention starts to delete: before that, the log is expected to grow."""
        return self.log_mib * MIB * PARTITIONS / (self.rate * PADDING)


@dataclass(slots=True)
class NodeRun:
    """One process of a node, from start to exit."""

    node_id: int
    pid: int
    began: float = field(default_factory=time.monotonic)
    samples: dict[str, list[Sample]] = field(default_factory=lambda: {name: [] for name in GROWTH})

    def add(self, name: str, value: float) -> None:
        if not math.isnan(value):  # not available without /proc
            self.samples[name].append(Sample(time.monotonic() - self.began, value))


@dataclass(slots=True)
class SoakResult:
    """What a soak test has counted and found."""

    options: Options
    counts: Counts = field(default_factory=Counts)
    lives: list[NodeRun] = field(default_factory=list)
    seconds: float = 0.0
    kept: str = ""  # the directory in which the cluster's data was kept for inspection

    @property
    def restarts(self) -> int:
        return len(self.lives) - len({life.node_id for life in self.lives})

    def trends(self) -> Iterator[tuple[NodeRun, str, Trend]]:
        """The trend of each quantity that should not grow, for every long enough process."""
        options = self.options
        # With churn, the cluster's histories of topics and groups take longer to fill up.
        warm_up = max(options.warm_up, self.seconds / 2 if options.churn else 0.0)
        for life in self.lives:
            for name, samples in life.samples.items():
                full_after = options.full_after if name == "disk_mb" else 0.0
                found = trend(samples, max(warm_up, full_after))
                if found is not None:
                    yield life, name, found

    @property
    def grown(self) -> list[str]:
        return [
            f"grows: node {life.node_id} had {found.first:,.0f} {UNITS[name]}, and "
            f"{found.last:,.0f} {found.seconds:,.0f} s later"
            for life, name, found in self.trends()
            if found.grows(*GROWTH[name])
        ]

    @property
    def findings(self) -> list[str]:
        return [*self.counts.findings.lines, *self.grown]


class Soak:
    """Runs one soak test.

    ``say(text)`` is called with each event, ``status(text)`` with the current activity.
    """

    def __init__(
        self, options: Options, say: Callable[[str], None], status: Callable[[str], None]
    ) -> None:
        self.outcome = SoakResult(options)
        self._options, self._say, self._status = options, say, status
        self._living: dict[int, NodeRun] = {}

    def run(self, cluster_type: type[LocalCluster] = LocalCluster) -> SoakResult:
        """Run the whole test; if interrupted, ``outcome`` has the results so far.

        Raises:
            ClusterError: the cluster does not start, or a node exited by itself or did not come
                back (also findings).
            PegelError: the topics cannot be created.
        """
        options = self._options
        cluster = cluster_type(
            options.brokers,
            options.data_dir,
            SETTINGS | dict(options.settings),
            tls=options.tls,
            sasl=options.sasl,
        )
        try:
            cluster.start()
            if options.tls:
                encrypt_all(cluster.authority)
            if options.sasl:
                own = cluster.credentials
                log_in_all({"user": own.user, "password": own.password})
            self._say(f"{options.brokers} brokers, data in {cluster.data_dir}")
            asyncio.run(self._run(cluster))
        finally:
            if self.outcome.findings:
                self.outcome.kept = str(cluster.data_dir)
            cluster.stop(keep=bool(self.outcome.kept))
        return self.outcome

    async def _run(self, cluster: LocalCluster) -> None:
        options = self._options
        load = Load(cluster.bootstrap, options.replication, options.rate, options.log_mib)
        self.outcome.counts = load.counts
        for node_id, node in cluster.nodes.items():
            self._begin(node_id, node.pid)
        began = time.monotonic()
        working = asyncio.create_task(load.run())
        churning = asyncio.create_task(self._churn(cluster))
        try:
            await self._until_the_end(cluster, working, churning, began)
            churning.cancel()
            self._status("waiting until everything is read")
            load.end()
            await working
            for late in map(str, missed_wakeups(cluster)):
                load.counts.findings.add(late)
        finally:
            self.outcome.seconds = time.monotonic() - began
            for task in (working, churning):
                task.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await task

    async def _churn(self, cluster: LocalCluster) -> None:
        options, counts = self._options, self.outcome.counts
        if options.churn:
            churn = Churn(
                cluster.bootstrap, options.replication, options.churn, options.seconds, counts
            )
            await churn.run()

    def _begin(self, node_id: int, pid: int) -> None:
        life = self._living[node_id] = NodeRun(node_id, pid)
        self.outcome.lives.append(life)

    async def _until_the_end(
        self,
        cluster: LocalCluster,
        working: asyncio.Task[None],
        churning: asyncio.Task[None],
        began: float,
    ) -> None:
        """Restart nodes in turn, except for the first one, in which slow growth would show.

        Ends at the first finding, so that the cluster can be inspected in that state.
        """
        options, findings = self._options, self.outcome.counts.findings
        others = sorted(cluster.nodes)[1:]
        restart_at = began + options.restart_every
        while not working.done():
            now = time.monotonic()
            if now >= began + options.seconds and churning.done():
                return
            if findings.count:
                self._say(findings.lines[0])
                return
            await self._look(cluster)
            if now >= restart_at:
                restart_at = now + options.restart_every
                victim = others[self.outcome.restarts % len(others)]
                await asyncio.to_thread(self._restart, cluster, victim)
            self._tell(now - began)
            await asyncio.sleep(LOOK_EVERY)

    def _restart(self, cluster: LocalCluster, node_id: int) -> None:
        try:
            cluster.terminate(node_id)
            cluster.restart(node_id)
        except ClusterError as error:
            self.outcome.counts.findings.add(f"no restart: {error}")
            raise
        self._begin(node_id, cluster.nodes[node_id].pid)
        self._say(f"restarted node {node_id}")

    async def _look(self, cluster: LocalCluster) -> None:
        for node_id, life in self._living.items():
            if not cluster.is_running(node_id):
                self.outcome.counts.findings.add(f"ended by itself: node {node_id}")
                raise ClusterError(f"node {node_id} ended by itself")
            life.add("memory_mb", resident_mb(life.pid))
            life.add("open_files", _open_files(life.pid))
            size = await asyncio.to_thread(_disk_mb, cluster.nodes[node_id].data_dir)
            life.add("disk_mb", size)

    def _tell(self, seconds: float) -> None:
        counts, options = self.outcome.counts, self._options
        now = ", ".join(
            f"node {life.node_id} {life.samples['memory_mb'][-1].value:,.0f} MB"
            for life in self._living.values()
            if life.samples["memory_mb"]
        )
        deleted = f"{counts.deleted_partitions:,} partitions deleted, " if options.churn else ""
        self._status(
            f"{seconds:,.0f} of {options.seconds:,.0f} s, {counts.acknowledged:,} records, "
            f"{deleted}{counts.findings.count} findings; {now}"
        )


def _open_files(pid: int) -> float:
    try:
        return float(len(os.listdir(f"/proc/{pid}/fd")))
    except OSError:
        return float("nan")


def _disk_mb(directory: Path) -> float:
    total = 0
    for path, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(OSError):  # deleted in the meantime
                total += os.stat(os.path.join(path, name)).st_blocks * 512
    return total / 1e6
