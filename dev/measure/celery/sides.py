"""Starts Celery with Redis, and Pegel with as many workers."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pegel
from dev.measure.celery.measured import NOTES
from pegel.admin.types import ConfigResourceType
from pegel.runtime.free_ports import HOST, Ports
from pegel.runtime.tether import Tether
from pegel.testing import ClusterError, LocalCluster
from pegel_bench.processes import run_to_end, signals_held

_STOP_TIMEOUT = 10.0


@dataclass(frozen=True, slots=True)
class Side:
    """``workers``: the commands of all workers. ``send``: followed by rate and number of jobs."""

    name: str
    workers: Sequence[Sequence[str]]
    send: Sequence[str]
    environment: Mapping[str, str] = field(default_factory=dict)

    @contextlib.contextmanager
    def working(self, notes: Path) -> Iterator[None]:
        """The workers run meanwhile, and write what they do to this file."""
        environment = {**os.environ, **self.environment, NOTES: str(notes)}
        with contextlib.ExitStack() as stack:
            for command in self.workers:
                stack.enter_context(_running(command, environment))
            yield

    def send_jobs(self, rate: float, count: int) -> None:
        """Raises ClusterError: they cannot be sent."""
        command = ["env", *(f"{k}={v}" for k, v in self.environment.items()), *self.send]
        done = run_to_end([*command, str(rate), str(count)])
        if done.returncode:
            said = (done.stderr or done.stdout).strip().splitlines() or ["nothing"]
            raise ClusterError(f"{self.name}: sending jobs failed: {said[-1]}")


@contextlib.contextmanager
def _running(command: Sequence[str], environment: Mapping[str, str]) -> Iterator[None]:
    """A process with its children."""
    quiet = subprocess.DEVNULL
    with signals_held():
        process = subprocess.Popen(
            command,
            env=environment,
            stdin=quiet,
            stdout=quiet,
            stderr=quiet,
            start_new_session=True,
        )
        tether = Tether(process.pid, group=True)
    try:
        yield
    finally:
        process.terminate()
        try:
            process.wait(_STOP_TIMEOUT)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        tether.cut()


@contextlib.contextmanager
def celery_side(workers: int, python: str, redis: str) -> Iterator[Side]:
    """Redis with its default settings, and one worker of Celery with this many processes.

    Raises:
        ClusterError: something is not installed.
    """
    program = shutil.which(redis)
    if program is None:
        raise ClusterError("Redis is not installed: `apt install redis-server`, or --redis PROGRAM")
    if run_to_end([python, "-c", "import celery, redis"]).returncode:
        raise ClusterError(f"Celery is missing: {python} -m pip install celery redis")
    ports = Ports()
    with tempfile.TemporaryDirectory(prefix="pegel-bench-redis-") as folder:
        port = str(ports.find(1)[0])
        app = "dev.measure.celery.celery_side"
        side = Side(
            "Celery",
            [[python, "-m", "celery", "-A", app, "worker", "--concurrency", str(workers)]],
            [python, "-m", app],
            {
                "PEGEL_BENCH_BROKER": f"redis://{HOST}:{port}/0",
                "PYTHONPATH": str(Path(__file__).parents[3]),
            },
        )
        try:
            with _running([program, "--bind", HOST, "--port", port, "--dir", folder], os.environ):
                yield side
        finally:
            ports.close()


@contextlib.contextmanager
def pegel_side(workers: int) -> Iterator[Side]:
    """Three brokers, and this many workers on one partition. Raises ClusterError, PegelError."""
    topic = "jobs"
    with LocalCluster(brokers=3) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.admin.create_topic(topic, partitions=1, replication=3)
            client.admin.alter_config(
                ConfigResourceType.GROUP, topic, {"share.auto.offset.reset": "earliest"}
            )
        program = [sys.executable, "-m", "dev.measure.celery.pegel_side", cluster.bootstrap, topic]
        yield Side("Pegel", [program] * workers, program)
