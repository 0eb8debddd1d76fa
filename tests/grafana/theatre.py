"""A running cluster under load with a real Prometheus, in which tests cause problems.

Times in the rules are divided by ``SPEED``. All scenarios together take long, so ``MARKS`` puts a
test into the nightly tier. A test with ``QUICK_MARKS`` runs in CI.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import subprocess
import time
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

import pegel
from dev.support.prometheus import Stack
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from tests.grafana.load import Load

QUICK_MARKS = [pytest.mark.process, pytest.mark.prometheus, pytest.mark.monitoring]
MARKS = [*QUICK_MARKS, pytest.mark.nightly]

SPEED = 40
SETTINGS = {
    "group.initial.rebalance.delay.ms": "100",
    "offsets.topic.num.partitions": "4",
    "replica.lag.time.max.ms": "2000",
}
# A test machine that is busy with something else may raise these by itself.
HOST = {
    "PegelEventLoopSaturated",
    "PegelSlowRequests",
    "PegelSlowRaftCommit",
    "PegelSlowFsync",
    "PegelDiskFillsIn4Hours",
}
# A broker that is out of the ISR for long leads nothing, although it is preferred.
IMBALANCE = frozenset({"PegelPreferredLeaderImbalance"})


class Scene:
    """``load`` is None if there is no client."""

    def __init__(self, cluster: LocalCluster, stack: Stack, load: Load | None = None) -> None:
        self.cluster, self.stack, self._load = cluster, stack, load
        self.seen: set[str] = set()

    @property
    def load(self) -> Load:
        assert self._load is not None
        return self._load

    def raises(self, *names: str, may: frozenset[str] = frozenset(), seconds: float = 90) -> None:
        """Waits until these alerts fire, and no others except those that may, or that the host
        causes."""
        self.seen = set()

        def there() -> bool:
            firing = self.stack.firing()
            self.seen |= firing
            return set(names) <= firing

        try:
            wait_until(there, f"{sorted(names)} fire", seconds, pause=0.1)
        except AssertionError as error:
            error.add_note(f"what fired: {sorted(self.seen)}")
            raise
        time.sleep(5)  # what others would fire
        self.seen |= self.stack.firing()
        others = self.seen - set(names) - may - HOST
        assert not others, f"these should not fire: {sorted(others)}"

    def heal(self) -> None:
        """Undoes everything that a scenario has done, wherever it has stopped."""
        for node in self.cluster.nodes.values():
            if node.alive and node.paused:
                self.cluster.resume(node.node_id)
        gone = [i for i in self.cluster.nodes if not self.cluster.is_running(i)]
        if gone:
            self.cluster.restart(*gone)
        self.load.read_on()
        self.clears()

    def clears(self, seconds: float = 120) -> None:
        """Waits until no alert fires or is pending: otherwise a problem that is being repaired
        would affect the next scenario."""
        try:
            wait_until(
                lambda: not self.stack.active() - HOST, "all alerts are clear", seconds, pause=0.1
            )
        except AssertionError as error:
            error.add_note(f"what fires: {sorted(self.stack.firing())}")
            error.add_note(f"what would: {sorted(self.stack.active())}")
            raise

    def ask(self, work: Callable[[pegel.AsyncClient], Coroutine[None, None, None]]) -> None:
        async def connected() -> None:
            async with pegel.AsyncClient(self.cluster.bootstrap) as client:
                await work(client)

        asyncio.run(connected())

    def another(self, *taken: int) -> int:
        """A node that is neither the active controller nor one of those."""
        active = self.cluster.active_controller()
        return next(i for i in self.cluster.nodes if i != active and i not in taken)


def _with_real_syncs(data_dir: Path | None) -> LocalCluster:
    cluster = LocalCluster(brokers=3, settings=SETTINGS, data_dir=data_dir)
    cluster.skips_syncs = False  # a trial makes them slow
    return cluster


@contextmanager
def scene(
    directory: Path,
    data_dir: Path | None = None,
    *,
    cluster: LocalCluster | None = None,
    alertmanager: bool = True,
) -> Iterator[Scene]:
    """Three brokers, or those of a cluster that has yet to be started."""
    with (
        cluster or _with_real_syncs(data_dir) as cluster,
        Load(cluster.bootstrap) as load,
        watched(directory, cluster, alertmanager=alertmanager) as stack,
    ):
        load.run(10.0)
        assert not (firing := stack.firing() - HOST), firing
        yield Scene(cluster, stack, load)


@contextmanager
def watched(
    directory: Path, *clusters: LocalCluster, speed: float = SPEED, alertmanager: bool = False
) -> Iterator[Stack]:
    """A Prometheus for all nodes, with one label ``cluster``."""
    targets = {"pegel": [node.http for one in clusters for node in one.nodes.values()]}
    with Stack(directory, targets, speed=speed, alertmanager=alertmanager) as stack:
        wait_until(lambda: stack.up() == len(targets["pegel"]), "all nodes are scraped", pause=0.1)
        yield stack


@contextmanager
def slower(scene: Scene, directory: Path, speed: float) -> Iterator[Scene]:
    """The same cluster with another Prometheus, whose rules have longer windows."""
    with watched(directory, scene.cluster, speed=speed) as stack:
        yield Scene(scene.cluster, stack, scene.load)


class SmallDisk:
    """A separate file system that can be filled."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._ballast = directory / "ballast"

    def fill(self, but_bytes: int = 0) -> None:
        """Leaves this much space; with zero, none even while others free some."""
        with self._ballast.open("ab") as file, contextlib.suppress(OSError):
            while (free := self._free()) > but_bytes:
                file.write(b"\0" * min(free - but_bytes, 1 << 20))
                file.flush()

    def _free(self) -> int:
        found = os.statvfs(self.directory)
        return found.f_bavail * found.f_frsize

    def free(self) -> None:
        self._ballast.unlink()

    def protect(self, *, protected: bool = True) -> None:
        """Makes writes fail from now on, or ends that.

        Files become immutable: Linux remounts nothing read-only while it is open for writing.
        """
        command = ["chattr", "-R", "+i" if protected else "-i", str(self.directory)]
        subprocess.run(command, check=False)  # temporary files may vanish meanwhile


@contextmanager
def small_disk(directory: Path, megabytes: int) -> Iterator[SmallDisk]:
    """Mounts one over the directory; skips the test if that is not possible."""
    directory.mkdir(exist_ok=True)
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", f"size={megabytes}m", "pegel-test", str(directory)],
        capture_output=True,
        text=True,
        check=False,
    )
    if mounted.returncode:
        pytest.skip(f"a small file system cannot be mounted here: {mounted.stderr.strip()}")
    try:
        yield SmallDisk(directory)
    finally:
        subprocess.run(["umount", "--lazy", str(directory)], check=True)


@contextmanager
def disk_of(cluster: LocalCluster, node_id: int) -> Iterator[SmallDisk]:
    """A new disk for the logs of a running node, which gets its old one back.

    Small, but large enough for its replicas, and for what others write meanwhile.
    """
    cluster.terminate(node_id)
    logs = cluster.nodes[node_id].data_dir / "log"
    held = sum(path.stat().st_size for path in logs.rglob("*") if path.is_file())
    try:
        with small_disk(logs, 64 + 2 * (held >> 20)) as disk:
            cluster.restart(node_id)
            try:
                yield disk
            finally:
                if cluster.is_running(node_id):
                    cluster.terminate(node_id)
    finally:
        cluster.restart(node_id)
