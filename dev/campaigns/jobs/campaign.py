"""Jobs of every kind for ``pegel work``, while workers, partitions and brokers change."""

from __future__ import annotations

import os
import random
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pegel
from dev.campaigns.jobs.handlers import ATTEMPTS, JOURNAL, TIMEOUT
from dev.campaigns.jobs.judge import problems
from pegel.testing import LocalCluster

ROOT = Path(__file__).resolve().parents[3]
# The partitions of a worker that was killed soon go to the others.
SETTINGS = {
    "group.share.min.heartbeat.interval.ms": "500",
    "group.share.heartbeat.interval.ms": "500",
    "group.share.min.session.timeout.ms": "4000",
    "group.share.session.timeout.ms": "4000",
}
# The function and the prefetch of each worker.
WORKERS = (("in_a_thread", 1), ("in_a_task", 50), ("in_a_thread", 20))
# How many of 1,000 jobs are of each kind, and at least one; the others are good.
KINDS = {
    "fails-once": 50,
    "fails": 10,
    "hangs-once": 3,
    "hangs": 2,
    "crashes-once": 1,
    "crashes": 1,
}
# Seconds without progress after which the campaign has failed.
_STALLED = 180.0


def make_jobs(count: int, rng: random.Random) -> list[str]:
    kinds = [kind for kind, share in KINDS.items() for _ in range(max(1, count * share // 1000))]
    kinds += ["good"] * (count - len(kinds))
    rng.shuffle(kinds)
    return [f"{kind} {number}" for number, kind in enumerate(kinds)]


class Workers:
    """Processes that are started again when they die, as by a supervisor."""

    def __init__(self, bootstrap: str, folder: Path) -> None:
        self.crashes = 0
        self._bootstrap, self._folder = bootstrap, folder
        self._running = [self._start(number) for number in range(len(WORKERS))]
        self._stopping: list[subprocess.Popen[bytes]] = []

    def _start(self, number: int) -> subprocess.Popen[bytes]:
        function, prefetch = WORKERS[number]
        options = (
            f"--topic jobs --group workers --dead-letters failed --concurrency 8 --prefetch "
            f"{prefetch} --attempts {ATTEMPTS} --backoff 0.1 0.5 --job-timeout {TIMEOUT}"
        )
        command = [sys.executable, "-m", "pegel", "work", f"dev.campaigns.jobs.handlers:{function}"]
        variables = {JOURNAL: str(self._folder / "journal"), "PEGEL_BOOTSTRAP": self._bootstrap}
        with (self._folder / "workers.log").open("ab") as log:
            return subprocess.Popen(
                command + options.split(), cwd=ROOT, env=os.environ | variables, stderr=log
            )

    def supervise(self) -> None:
        for number, process in enumerate(self._running):
            if process.poll() is not None:
                assert process.returncode == -9, f"a worker has exited with {process.returncode}"
                self.crashes += 1
                self._running[number] = self._start(number)

    def deploy(self) -> None:
        """Replace every worker; the old ones finish their jobs beside the new ones."""
        for number, process in enumerate(self._running):
            process.terminate()
            self._stopping.append(process)
            self._running[number] = self._start(number)

    def close(self) -> None:
        """Raises AssertionError: a worker did not stop as it should."""
        everybody = self._running + self._stopping
        try:
            for process in self._running:
                process.terminate()
            # A signal ends a process that is still starting, and a job may kill one that stops.
            codes = {process.wait(_STALLED) for process in everybody}
            assert codes <= {0, -9, -15}, f"workers have exited with {codes}"
        finally:
            for process in everybody:
                process.kill()
                process.wait()


@dataclass
class Result:
    jobs: list[str]
    begun: Counter[str] = field(default_factory=Counter)
    done: Counter[str] = field(default_factory=Counter)
    dead: Counter[str] = field(default_factory=Counter)
    faults: Counter[str] = field(default_factory=Counter)

    @property
    def problems(self) -> list[str]:
        return list(problems(self.jobs, self.begun, self.done, self.dead))


class Campaign:
    """The jobs are written in portions; each fault strikes while one is being worked on."""

    def __init__(self, cluster: LocalCluster, client: pegel.Client, folder: Path) -> None:
        self._cluster, self._client, self._folder = cluster, client, folder
        self._partitions = 1
        self._killed: int | None = None
        self._journal = folder / "journal"
        self._journal.touch()

    def run(self, count: int, rounds: int, seed: int, say: Callable[[str], None]) -> Result:
        rng = random.Random(seed)
        result = Result(make_jobs(count, rng))
        for topic in ("jobs", "failed"):
            self._client.create_topic(topic, partitions=1, replication=3)
        workers = Workers(self._cluster.bootstrap, self._folder)
        faults = [
            ("deployments", workers.deploy),
            ("added partitions", self._add_partition),
            ("killed brokers", lambda: self._kill_leader(rng)),
        ] * rounds
        try:
            for number, (name, strike) in enumerate(faults):
                start, end = (count * n // len(faults) for n in (number, number + 1))
                self._write(result.jobs[start:end])
                self._until(
                    workers, lambda half=(start + end) // 2: half - len(self._read("begun"))
                )
                self._restart_broker()
                strike()
                result.faults[name] += 1
                done = len(self._read("done"))
                say(f"{end} jobs written, {done} done; {name}: {result.faults[name]}")
            self._until(workers, self._left)
        finally:
            workers.close()
        result.faults["crashed workers"] = workers.crashes
        result.begun, result.done = self._read("begun"), self._read("done")
        result.dead = self._dead_letters()
        return result

    def _write(self, jobs: list[str]) -> None:
        """Also into a partition that no worker has heard of yet."""
        for partition in range(self._partitions):
            if mine := [job.encode() for job in jobs[partition :: self._partitions]]:
                self._client.send_many("jobs", mine, partition=partition)

    def _add_partition(self) -> None:
        self._partitions += 1
        self._client.admin.grow_topic("jobs", self._partitions)

    def _kill_leader(self, rng: random.Random) -> None:
        self._killed = self._cluster.leader_of("jobs", rng.randrange(self._partitions))
        self._cluster.kill(self._killed)

    def _restart_broker(self) -> None:
        if self._killed is not None:
            self._cluster.restart(self._killed)
            self._killed = None

    def _until(self, workers: Workers, missing: Callable[[], int]) -> None:
        least, since = sys.maxsize, time.monotonic()
        while (now := missing()) > 0:
            if now < least:
                least, since = now, time.monotonic()
            assert time.monotonic() - since < _STALLED, f"no progress, with {now} jobs to go"
            workers.supervise()
            time.sleep(0.1)

    def _left(self) -> int:
        try:
            lags = self._client.admin.group_lag("workers")
        except pegel.PegelError:  # a broker has just been killed
            return sys.maxsize
        known = [lag.records for lag in lags if lag.committed and lag.records is not None]
        return sum(known) + self._partitions - len(known)

    def _read(self, what: str) -> Counter[str]:
        lines = (line.partition(" ") for line in self._journal.read_text().split("\n")[:-1])
        return Counter(job for said, _, job in lines if said == what)

    def _dead_letters(self) -> Counter[str]:
        with self._client.consumer("failed", offset_reset="earliest") as reader:
            count = sum(reader.end_offsets().values())
            return Counter((next(reader).value or b"").decode() for _ in range(count))


def play(folder: Path, count: int, rounds: int, seed: int, say: Callable[[str], None]) -> Result:
    """``folder`` gets the journal, and the log of the workers."""
    with (
        LocalCluster(brokers=3, settings=SETTINGS) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        return Campaign(cluster, client, folder).run(count, rounds, seed, say)
