"""One run: an application gets input while it and the brokers are killed, and is then checked.

The input is never far ahead of the output, so a slow machine makes a run smaller, not longer.
"""

from __future__ import annotations

import itertools
import signal
import statistics
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pegel
from dev.campaigns.exactly_once.applications import Application
from dev.campaigns.exactly_once.state import cluster_state
from dev.campaigns.runner import Program, bring_back, say, until
from dev.support.background import in_background
from dev.support.losses import grouped, losses, read_committed
from dev.support.writer import Record, Writer
from pegel.admin.types import TransactionListing
from pegel.protocol.partitioning import partition_for
from pegel.testing import ClusterError, LocalCluster
from pegel.text.plurals import counted
from pegel_bench.chaos.wakeups import missed_wakeups

PARTITIONS = 3
_PAUSE = 0.005  # seconds between two lines
_MOST_AHEAD = 300  # lines
_WORDS = 4  # of a line
_VOCABULARY = 40
_SOURCES = 12
_OFFSETS_PARTITIONS = 50


def play(application: Application, seconds: float, folder: Path) -> list[str]:
    """Kill one process after another for this long, and each at least once; return the findings."""
    with LocalCluster(brokers=3) as cluster, pegel.Client(cluster.bootstrap) as client:
        for topic in ("lines", "left", "right", *application.expected([])):
            client.create_topic(topic, partitions=PARTITIONS, replication=3)
        command = application.start(cluster.bootstrap, folder)
        with Program(command, folder / f"{application.name}.log") as program:
            run = Run(application, program, cluster, client)
            run.kill_in_turn(seconds)
        return run.findings()


class Run:
    """If the application exits, it is restarted, as by a supervisor."""

    def __init__(
        self,
        application: Application,
        program: Program,
        cluster: LocalCluster,
        client: pegel.Client,
    ) -> None:
        self._application, self._program = application, program
        self._cluster, self._client = cluster, client
        self._lines: list[tuple[bytes, bytes]] = []
        self._output: dict[str, list[pegel.ConsumerRecord]] = {
            topic: [] for topic in application.expected([])
        }
        self._partitions = [(topic, n) for topic in self._output for n in range(PARTITIONS)]
        self._first_topic = min(self._output)
        self._background_checks: list[Callable[[], None]] = []

    def kill_in_turn(self, seconds: float) -> None:
        turns = {
            "a leader": lambda: self._cluster.leader_of(self._first_topic, 0),
            "the transaction coordinator": self._transaction_coordinator,
            "the application": lambda: None,
            "the group coordinator": self._group_coordinator,
        }
        stalls: dict[str, list[float]] = defaultdict(list)
        with in_background(self._follow) as check_reader:
            with Writer(self._input(), _PAUSE).writing(self._cluster.bootstrap) as check_writer:
                self._background_checks += check_reader, check_writer
                self._until_it_goes_on()
                ends = time.monotonic() + seconds
                for who, victim in itertools.cycle(turns.items()):
                    if time.monotonic() > ends and len(stalls) == len(turns):
                        break
                    say(f"kill {who}")
                    stalls[who].append(self._replace(victim()))
            total = self._expected_count()
            self._until(lambda: self._output_count() >= total, "all input is processed")
        for who, times in stalls.items():
            say(
                f"{who}, killed {counted(len(times), 'time')}: {statistics.median(times):.1f} s "
                f"until {self._program} went on, at most {max(times):.1f} s"
            )

    def findings(self) -> list[str]:
        """Check the output that was read during the run, and what a new consumer reads now."""
        findings = list(map(str, missed_wakeups(self._cluster)))
        for topic, expected in self._application.expected(self._lines).items():
            reads = {
                "during the run": self._output[topic],
                "in the end": read_committed(self._client, topic),
            }
            for when, records in reads.items():
                found = grouped((one.key or b"", one.value or b"") for one in records)
                findings += losses(f"{topic} {when}", expected, found)
        if (purged := self._application.purged) and not self._is_purged(purged):
            findings.append(f"{purged} is never purged")
        say(f"{self._program}: {len(self._lines):,} lines in, {self._output_count():,} records out")
        return findings

    def _input(self) -> Iterator[list[Record]]:
        """Each line comes with its number, for the two topics of the join."""
        words = itertools.cycle(b"word%d" % (n * n % _VOCABULARY) for n in range(997))
        for count in itertools.count():
            while count > len(self._output[self._first_topic]) // _WORDS + _MOST_AHEAD:
                yield []
            key, number = b"source%d" % (count % _SOURCES), b"%d" % count
            line, partition = b" ".join(itertools.islice(words, _WORDS)), count % PARTITIONS
            self._lines.append((key, line))
            pair = [Record(side, partition, number, number) for side in ("left", "right")]
            yield [Record("lines", count % _SOURCES % PARTITIONS, line, key), *pair]

    def _follow(self, stopped: threading.Event) -> None:
        with self._client.consumer(
            partitions=self._partitions, offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            while not stopped.is_set():
                with suppress(pegel.ConnectionFailedError):
                    if batch := consumer.next_batch(timeout=0.1):
                        self._output[batch.topic] += batch

    def _replace(self, node: int | None) -> float:
        """Kill and restart a node, or else the application; return for how long output stalled."""
        if node is None:
            self._program.restart()
            return self._until_it_goes_on()
        self._cluster.kill(node)
        stall = self._until_it_goes_on()
        bring_back(self._cluster, node)
        return stall

    def _transaction_coordinator(self) -> int:
        """While a coordinator moves, neither the old broker nor the new one may list its state."""
        listed: list[TransactionListing] = []

        def is_listed() -> bool:
            listed.extend(self._client.admin.list_transactions())
            return bool(listed)

        self._until(is_listed, "a transaction is listed")
        return listed[0].coordinator

    def _group_coordinator(self) -> int:
        partition = partition_for(self._application.group, _OFFSETS_PARTITIONS)
        return self._cluster.leader_of("__consumer_offsets", partition)

    def _expected_count(self) -> int:
        topics = self._application.expected(list(self._lines)).values()
        return sum(len(values) for by_key in topics for values in by_key.values())

    def _output_count(self) -> int:
        return sum(map(len, self._output.values()))

    def _until_it_goes_on(self) -> float:
        """Return the seconds until a record that is written from now on has been processed."""
        began, before = time.monotonic(), self._expected_count()
        self._until(lambda: self._output_count() > before, f"{self._program} goes on")
        return time.monotonic() - began

    def _until(self, condition: Callable[[], bool], what: str) -> None:
        def supervise_and_look() -> bool:
            for check in self._background_checks:
                check()
            if self._program.has_exited():
                say(f"{self._program} has exited by itself")
                self._program.restart()
            return condition()

        try:
            until(supervise_and_look, what)
        except ClusterError as error:
            raise ClusterError("\n  ".join([str(error), *self._state()])) from error

    def _state(self) -> list[str]:
        """Describe a stalled run, to show whether the brokers or a client are at fault."""
        self._program.process.send_signal(signal.SIGQUIT)
        dead = [node for node in self._cluster.nodes if not self._cluster.is_running(node)]
        out, expected = self._output_count(), self._expected_count()
        last = {
            f"{one.topic}-{one.partition}": one.offset
            for records in self._output.values()
            for one in list(records)
        }
        return [
            f"{len(self._lines):,} lines in, {out:,} of {expected:,} records out",
            f"last offsets read: {last}",
            f"dead nodes: {dead}",
            *cluster_state(self._cluster.bootstrap, self._application.group, self._partitions),
            f"the stacks of {self._program} are at the end of {self._program.log}",
        ]

    def _is_purged(self, topic: str) -> bool:
        with self._client.consumer(partitions=[(topic, n) for n in range(PARTITIONS)]) as consumer:
            return any(consumer.beginning_offsets().values())
