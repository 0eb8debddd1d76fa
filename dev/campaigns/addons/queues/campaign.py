"""Jobs of every kind for ``pegel work``, while workers, partitions and brokers change."""

from __future__ import annotations

import random
import sys
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pegel
from dev.campaigns.addons.queues.handlers import ALL_CLEAR, LOCK_SECONDS, job_name
from dev.campaigns.addons.queues.judge import memory_problems, overlaps, problems
from dev.campaigns.addons.queues.workers import Workers
from dev.campaigns.runner import TIMEOUT, say
from dev.support.losses import grouped, read_committed
from pegel.protocol.dead_letters import MESSAGE
from pegel.testing import LocalCluster

# The partitions of a worker that was killed soon go to the others.
SETTINGS = {
    "group.share.min.heartbeat.interval.ms": "500",
    "group.share.heartbeat.interval.ms": "500",
    "group.share.min.session.timeout.ms": "4000",
    "group.share.session.timeout.ms": "4000",
    "group.share.min.record.lock.duration.ms": str(LOCK_SECONDS * 1000),
}
# How many of 1,000 jobs are of each kind, and at least one; the others are good.
KINDS = {
    "fails-once": 50,
    "fails": 10,
    "hangs-once": 3,
    "hangs": 2,
    "crashes-once": 1,
    "crashes": 1,
    "exits-once": 1,
    "exits": 1,
    "escapes-once": 5,
    "escapes": 5,
}
# The jobs of the queues that have a single worker. Their locks are short.
LONG_JOBS = {
    "long-threads": ["long t1", "long t2", "holds-gil t3"],
    "long-processes": ["long p1", "long p2", "holds-gil p3"],
}
# Jobs that fail until the end of the campaign; together, they exceed a worker's memory limit.
_LARGE_JOBS, _LARGE_BYTES = 300, 900_000
# Seconds between moves of their leaders while only the long jobs are left.
_MOVE_EVERY = 15.0


def make_jobs(count: int, rng: random.Random) -> list[str]:
    kinds = [kind for kind, share in KINDS.items() for _ in range(max(1, count * share // 1000))]
    kinds += ["good"] * (count - len(kinds))
    rng.shuffle(kinds)
    return [f"{kind} {number}" for number, kind in enumerate(kinds)]


@dataclass
class Result:
    jobs: list[str]
    begun: Counter[str] = field(default_factory=Counter)
    done: Counter[str] = field(default_factory=Counter)
    dead: dict[str, list[str]] = field(default_factory=dict)
    beside: Counter[tuple[str, str]] = field(default_factory=Counter)
    hung_on_threads: set[str] = field(default_factory=set)
    peaks: Counter[str] = field(default_factory=Counter)
    faults: Counter[str] = field(default_factory=Counter)

    @property
    def problems(self) -> list[str]:
        of_jobs = problems(self.jobs, self.begun, self.done, self.dead, self.hung_on_threads)
        return [*of_jobs, *overlaps(self.beside), *memory_problems(self.peaks)]


class Campaign:
    """The jobs are written in portions; each fault strikes while one is being worked on."""

    def __init__(self, cluster: LocalCluster, client: pegel.Client, folder: Path) -> None:
        self._cluster, self._client, self._folder = cluster, client, folder
        self._partitions = 1
        self._killed: int | None = None
        self._journal = folder / "journal"
        self._journal.touch()
        (folder / "running").mkdir()

    def run(self, count: int, rounds: int, long: float, seed: int) -> Result:
        """The long jobs run through all faults, and for at least ``long`` seconds."""
        rng = random.Random(seed)
        short = make_jobs(count, rng)
        result = Result(short + self._prepare_queues())
        workers = Workers(self._cluster.bootstrap, self._folder)
        faults = [
            ("deployments", workers.deploy),
            ("added partitions", self._add_partition),
            ("killed brokers", lambda: self._kill_leader(rng)),
            ("moves of the long jobs' leaders", self._move_leaders),
        ] * rounds
        try:
            self._until(workers, self._long_jobs_not_begun)
            all_clear = time.monotonic() + long
            for number, (name, strike) in enumerate(faults):
                start, end = (count * n // len(faults) for n in (number, number + 1))
                self._write(short[start:end])
                half = set(short[: (start + end) // 2])
                self._until(workers, lambda half=half: len(half - self._read("begun").keys()))
                self._restart_broker()
                strike()
                result.faults[name] += 1
                done = len(self._read("done"))
                say(f"{end} jobs written, {done} done; {name}: {result.faults[name]}")
            self._until(workers, lambda: self._left("jobs"))
            while (left := all_clear - time.monotonic()) > 0:
                say(f"the long jobs run for another {left:.0f} s")
                self._move_leaders()
                result.faults[faults[-1][0]] += 1
                self._wait(workers, min(left, _MOVE_EVERY))
            (self._folder / ALL_CLEAR).touch()
            self._until(workers, lambda: sum(map(self._left, [*LONG_JOBS, "large"])))
        finally:
            (self._folder / ALL_CLEAR).touch()
            workers.close()
        result.faults["crashed workers"] = workers.crashes
        result.begun, result.done = self._read("begun"), self._read("done")
        result.beside, result.peaks = Counter(self._entries("beside")), workers.peaks
        hung = self._entries("hung")
        result.hung_on_threads = {job for worker, job in hung if worker.startswith("threads")}
        result.dead = self._dead_letters()
        return result

    def _prepare_queues(self) -> list[str]:
        """Create all topics; returns the long and the large jobs, which are written here."""
        client = self._client
        for topic in ("jobs", "failed", "large", *LONG_JOBS):
            client.create_topic(topic, partitions=1, replication=3)
        for topic, jobs in LONG_JOBS.items():
            short_locks = {"share.record.lock.duration.ms": LOCK_SECONDS * 1000}
            client.admin.alter_config("group", topic, short_locks)
            client.send_many(topic, [job.encode() for job in jobs])
        large = [f"large {number}" for number in range(_LARGE_JOBS)]
        with client.producer(compression="zstd") as producer:
            for job in large:
                producer.send("large", f"{job}\n".encode() + bytes(_LARGE_BYTES))
        return [*(job for jobs in LONG_JOBS.values() for job in jobs), *large]

    def _long_jobs_not_begun(self) -> int:
        begun = self._read("begun")
        return sum(job not in begun for jobs in LONG_JOBS.values() for job in jobs)

    def _move_leaders(self) -> None:
        """Restart the leader of each queue with long jobs cleanly."""
        for topic in LONG_JOBS:
            leader = self._cluster.leader_of(topic, 0)
            self._cluster.terminate(leader)
            self._cluster.restart(leader)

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
            assert time.monotonic() - since < TIMEOUT, f"no progress, with {now} jobs to go"
            workers.supervise()
            time.sleep(0.1)

    def _wait(self, workers: Workers, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            workers.supervise()
            time.sleep(0.1)

    def _left(self, topic: str) -> int:
        try:
            lags = self._client.admin.group_lag(topic)
        except pegel.PegelError:  # a broker has just been killed
            return sys.maxsize
        known = [lag.records for lag in lags if lag.committed and lag.records is not None]
        return sum(known) + (self._partitions if topic == "jobs" else 1) - len(known)

    def _entries(self, what: str) -> list[tuple[str, str]]:
        """The worker and the job of each such line in the journal."""
        lines = (line.split(" ", 2) for line in self._journal.read_text().split("\n")[:-1])
        return [(worker, job) for said, worker, job in lines if said == what]

    def _read(self, what: str) -> Counter[str]:
        return Counter(job for _, job in self._entries(what))

    def _dead_letters(self) -> dict[str, list[str]]:
        """The error in each letter, by job."""
        return grouped(
            (job_name(letter.value), (dict(letter.headers)[MESSAGE] or b"").decode())
            for letter in read_committed(self._client, "failed")
        )


def play(folder: Path, count: int, rounds: int, long: float, seed: int) -> Result:
    """``folder`` gets the journal, and the logs of the workers."""
    with (
        LocalCluster(brokers=3, settings=SETTINGS) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        return Campaign(cluster, client, folder).run(count, rounds, long, seed)
