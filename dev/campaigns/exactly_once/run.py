"""One run: an application gets input while a broker or the application is killed; then its output
is checked.

The input is never far ahead of the output, so a slow machine makes a run smaller, not longer.
"""

from __future__ import annotations

import itertools
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import pegel
from dev.campaigns.exactly_once import judging
from dev.campaigns.exactly_once.applications import ROOT, Application
from dev.support.processes import WAIT
from pegel.admin.types import TransactionListing
from pegel.protocol.partitioning import partition_for
from pegel.runtime.tether import Tether
from pegel.testing import LocalCluster
from pegel_bench.chaos.wakeups import missed_wakeups

PARTITIONS = 3
LINES_A_SECOND = 100
MOST_AHEAD = 300  # lines
_WORDS = 4  # of a line
_VOCABULARY = 40
_SOURCES = 12
_OFFSETS_PARTITIONS = 50


class Feeder(threading.Thread):
    """Writes lines, and numbers to the two topics of the join, each once."""

    def __init__(self, bootstrap: str) -> None:
        super().__init__(daemon=True)
        self.lines: list[tuple[str, str]] = []
        self.pairs = 0
        self.error: BaseException | None = None
        self.done = lambda: 0  # lines that came out of the application
        self._address = bootstrap
        self._ends = threading.Event()

    def run(self) -> None:
        try:
            with (
                pegel.Client(self._address) as client,
                client.producer(delivery_timeout=WAIT) as producer,
            ):
                words = itertools.cycle(f"word{n * n % _VOCABULARY}" for n in range(997))
                while not self._ends.wait(1 / LINES_A_SECOND):
                    if len(self.lines) > self.done() + MOST_AHEAD:
                        continue
                    line = " ".join(itertools.islice(words, _WORDS))
                    key = f"source{len(self.lines) % _SOURCES}"
                    producer.send_soon("lines", line.encode(), key=key.encode())
                    number = str(self.pairs).encode()
                    producer.send_soon("left", number, key=number)
                    producer.send_soon("right", number, key=number)
                    self.lines.append((key, line))
                    self.pairs += 1
        except BaseException as error:
            self.error = error

    def finish(self) -> None:
        """Waits for all acknowledgements; raises any error."""
        self._ends.set()
        self.join()
        if self.error is not None:
            raise self.error


class Follower(threading.Thread):
    """Reads committed records from the start, as long as it runs."""

    def __init__(self, bootstrap: str, topics: list[str]) -> None:
        super().__init__(daemon=True)
        self.records: dict[str, list[tuple[str, str]]] = {topic: [] for topic in topics}
        self.error: BaseException | None = None
        self._address = bootstrap
        self._ends = False

    @property
    def count(self) -> int:
        return sum(map(len, self.records.values()))

    def run(self) -> None:
        partitions = [(topic, n) for topic in self.records for n in range(PARTITIONS)]
        try:
            with (
                pegel.Client(self._address) as client,
                client.consumer(
                    partitions=partitions, offset_reset="earliest", isolation="read_committed"
                ) as consumer,
            ):
                while not self._ends:
                    with suppress(pegel.ConnectionFailedError):
                        batch = consumer.next_batch(timeout=0.1)
                        if batch is not None:
                            self.records[batch.topic] += [
                                ((key or b"").decode(), (value or b"").decode())
                                for key, value in zip(batch.keys, batch.values, strict=True)
                            ]
        except BaseException as error:
            self.error = error

    def finish(self) -> None:
        self._ends = True
        self.join()


class Process:
    """The application; if it exits, it is restarted, as by a supervisor."""

    def __init__(self, application: Application, bootstrap: str, folder: Path) -> None:
        self.log = folder / "application.log"
        self.ended_itself = 0
        self._command = application.start(bootstrap, folder)
        self._start()

    def _start(self) -> None:
        with self.log.open("ab") as out:
            self._process = subprocess.Popen(
                self._command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=out, stderr=out
            )
        self._tether = Tether(self._process.pid)

    def look(self) -> None:
        """Restarts it if it has exited."""
        if self._process.poll() is not None:
            self.ended_itself += 1
            self._tether.cut()
            self._start()

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()
        self._tether.cut()

    def replace(self) -> None:
        self.kill()
        self._start()


@dataclass(slots=True)
class Result:
    """``stalls``: by killed process, the seconds until records written afterwards were
    processed."""

    application: str
    lines: int = 0
    read: int = 0
    findings: list[str] = field(default_factory=list)
    stalls: dict[str, list[float]] = field(default_factory=dict)
    ended_itself: int = 0

    def words(self) -> list[str]:
        told = [f"{self.application}: {self.lines:,} lines in, {self.read:,} records out"]
        for who, times in self.stalls.items():
            told.append(
                f"  {who} killed {len(times)} times: {sorted(times)[len(times) // 2]:.1f} s until "
                f"it went on, at most {max(times):.1f} s"
            )
        if self.ended_itself:
            told.append(f"  it ended by itself {self.ended_itself} times")
        return (
            told
            + [f"  WRONG: {finding}" for finding in self.findings[:20]]
            + ([] if self.findings else ["  each record counted once"])
        )


class Run:
    """``say`` is called with a line for each kill."""

    def __init__(
        self,
        application: Application,
        cluster: LocalCluster,
        folder: Path,
        say: Callable[[str], None] = lambda _: None,
    ) -> None:
        self.result = Result(application.name)
        self._application, self._cluster, self._say = application, cluster, say
        topics = sorted(application.expected([], 0))
        with pegel.Client(cluster.bootstrap) as client:
            for topic in ("lines", "left", "right", *topics):
                client.create_topic(topic, partitions=PARTITIONS, replication=3)
        self._first_out = topics[0]
        self._feeder = Feeder(cluster.bootstrap)
        self._follower = Follower(cluster.bootstrap, topics)
        self._feeder.done = lambda: len(self._follower.records[topics[0]]) // _WORDS
        self._process = Process(application, cluster.bootstrap, folder)

    def play(self, seconds: float) -> Result:
        """Kills one after another for this long, and each at least once."""
        self._feeder.start()
        self._follower.start()
        try:
            self._until_it_goes_on("the application starts")
            ends = time.monotonic() + seconds
            turns = (
                ("a leader", lambda: self._cluster.leader_of(self._first_out, 0)),
                ("its transactions' coordinator", self._transaction_coordinator),
                ("the application", lambda: None),
                ("its group's coordinator", self._group_coordinator),
            )
            for who, victim in itertools.cycle(turns):
                if time.monotonic() > ends and len(self.result.stalls) == len(turns):
                    break
                self._replace(who, victim())
            self._feeder.finish()
            self._wait(lambda: not self._missing(), lambda: f"{self._missing()} records")
        finally:
            self._process.kill()
            self._follower.finish()
        self.result.ended_itself = self._process.ended_itself
        self._judge()
        return self.result

    def _replace(self, who: str, node: int | None) -> None:
        if node is None:
            self._process.replace()
        else:
            self._cluster.kill(node)
        waited = self._until_it_goes_on(f"{who} was killed")
        self.result.stalls.setdefault(who, []).append(waited)
        self._say(f"{who} killed: {waited:.1f} s")
        if node is not None:
            self._cluster.restart(node)
            self._wait(self._whole, lambda: "replicas in sync")

    def _transaction_coordinator(self) -> int:
        """While a coordinator moves, neither the old broker nor the new one may list its state."""
        listed: list[TransactionListing] = []
        with pegel.Client(self._cluster.bootstrap) as client:

            def is_listed() -> bool:
                listed.extend(client.admin.list_transactions())
                return bool(listed)

            self._wait(is_listed, lambda: "a transaction is listed")
        return listed[0].coordinator

    def _group_coordinator(self) -> int:
        partition = partition_for(self._application.group, _OFFSETS_PARTITIONS)
        return self._cluster.leader_of("__consumer_offsets", partition)

    # -- waiting

    def _expected(self) -> Mapping[str, judging.Values]:
        return self._application.expected(list(self._feeder.lines), self._feeder.pairs)

    def _missing(self) -> int:
        return sum(
            judging.missing(values, judging.by_key(self._follower.records[topic]))
            for topic, values in self._expected().items()
        )

    def _until_it_goes_on(self, after: str) -> float:
        """Seconds until a record written from now on has been processed."""
        began = time.monotonic()
        wanted = 1 + judging.size(self._expected())
        self._wait(lambda: self._follower.count >= wanted, lambda: f"anything after {after}")
        return time.monotonic() - began

    def _wait(self, condition: Callable[[], bool], what: Callable[[], str]) -> None:
        deadline = time.monotonic() + WAIT
        while not condition():
            self._process.look()
            for thread in (self._feeder, self._follower):
                if thread.error is not None:
                    raise thread.error
            if time.monotonic() > deadline:
                said = self._process.log.read_text(errors="replace")[-4000:]
                raise AssertionError(f"not within {WAIT:g} s: {what()}; it said:\n{said}")
            time.sleep(0.05)

    def _whole(self) -> bool:
        """Whether all replicas of each partition are in sync, so that the next kill affects only
        one."""
        known = 0
        for node in self._cluster.nodes:
            with suppress(OSError):
                for entry in self._cluster.view(node)["broker"]["partitions"]:
                    if entry["role"] == "leader":
                        known += 1
                        if len(entry["isr"]) < 3:
                            return False
        return known > 0

    def _is_purged(self, topic: str) -> bool:
        places = [(topic, partition) for partition in range(PARTITIONS)]
        with (
            pegel.Client(self._cluster.bootstrap) as client,
            client.consumer(partitions=places) as consumer,
        ):
            return any(consumer.beginning_offsets().values())

    def _judge(self) -> None:
        """Checks the output that the follower read during the run, and what a new consumer reads
        now."""
        now = Follower(self._cluster.bootstrap, list(self._follower.records))
        now.start()
        self._wait(lambda: now.count >= self._follower.count, lambda: "all of it once more")
        time.sleep(0.5)  # unexpected records would arrive now
        now.finish()
        self.result.lines, self.result.read = len(self._feeder.lines), now.count
        if self._application.purged and not self._is_purged(self._application.purged):
            self.result.findings.append(f"{self._application.purged} is never purged")
        for topic, values in self._expected().items():
            for reader, title in ((self._follower, "while it ran"), (now, "in the end")):
                found = judging.by_key(reader.records[topic])
                self.result.findings += [
                    f"{title}: {one}" for one in judging.differences(topic, values, found)
                ]
        self.result.findings += missed_wakeups(self._cluster)


@contextmanager
def prepared(application: Application, say: Callable[[str], None]) -> Iterator[Run]:
    """A run with its own cluster."""
    with LocalCluster(brokers=3) as cluster, tempfile.TemporaryDirectory() as folder:
        yield Run(application, cluster, Path(folder), say)
