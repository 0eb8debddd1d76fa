"""Checks recovery after repairs: writes resume quickly, and every node catches up."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import threading
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from random import Random
from statistics import fmean

import pegel
from pegel.errors import PegelError
from pegel_bench.chaos.finding import Finding
from pegel_bench.chaos.health_promise import ASK_TIMEOUT, Span, ask_health, take_at_its_word
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.load import Load
from pegel_bench.load.access import access
from pegel_tools.health.judging.checks.replication_advice import ONE_REPLICA
from pegel_tools.health.judging.problem import Health, worst

# Seconds after a repair, or after sending if that is later.
ACKNOWLEDGED_WITHIN = 2.0
CAUGHT_UP_WITHIN = 20.0
# The minimum duration of a fault-free period: in a shorter one, a stall would go unnoticed.
QUIET_MIN = 4.0


class Busy:
    """Measures how many processes share a CPU core, as the cluster is not to blame for that."""

    PAUSE = 0.1
    MOST = 4.0  # maximum factor: longer waits are findings on any machine

    def __init__(self) -> None:
        self.seen: list[tuple[float, float]] = []  # time, and processes per core
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._watch, name="busy", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._ends.set()
        self._thread.join()

    def _watch(self) -> None:
        while not self._ends.wait(self.PAUSE):
            with contextlib.suppress(OSError, ValueError):  # only available on Linux
                running = Path("/proc/loadavg").read_text().split()[3].partition("/")[0]
                self.seen.append((time.time(), int(running) / (os.cpu_count() or 1)))

    def slowness(self, began: float, ended: float) -> float:
        """1 if every process had its own core, 2 if two had to share one."""
        seen = [share for at, share in self.seen if began < at <= ended]
        return min(max(1.0, fmean(seen)), self.MOST) if seen else 1.0


def longest_wait(
    acknowledged: Mapping[int, Sequence[float]], span: Span, ended: float
) -> tuple[float, float, int]:
    """The longest time that a record waited within a span, its start, and its partition.

    Each partition gets one record at a time. For a record sent before the span, only the time
    within the span counts.
    """
    longest = (0.0, span.began, -1)
    until = min(span.ended, ended)
    for partition, times in acknowledged.items():
        marks = [span.began, *(t for t in times if span.began < t < until), until]
        for before, after in itertools.pairwise(marks):
            longest = max(longest, (after - before, before, partition))
    return longest


@dataclass(slots=True)
class Recovery:
    """The checks of one round; ``spans`` are evaluated after the load has ended."""

    cluster: HostsCluster
    load: Load
    random: Random
    spans: list[Span]

    def settle(self) -> list[Finding]:
        """Wait from the last repair until everything has recovered; returns what has not."""
        span = Span(time.time(), ACKNOWLEDGED_WITHIN, "after the last repair")
        self.spans.append(span)
        missing, deadline = "no answer", time.monotonic() + CAUGHT_UP_WITHIN
        while missing:
            missing = self._missing()
            if missing and time.monotonic() > deadline:
                return [
                    Finding(
                        "not healthy", f"{CAUGHT_UP_WITHIN:g} s after the last repair {missing}"
                    )
                ]
            time.sleep(0.2)
        time.sleep(max(0.0, span.began + QUIET_MIN - time.time()))
        span.ended = time.time()
        return []

    def lose_one(self) -> list[Finding]:
        """Take down one host: in a healthy cluster, any host may fail."""
        span = take_at_its_word(self.cluster, self.random)
        if span is None:
            return [
                Finding(
                    "not healthy", "everything is repaired, but `health` says that no host may fail"
                )
            ]
        self.spans.append(span)
        return self.settle()

    def _missing(self) -> str:
        """Which node has not caught up, or what else `pegel cluster health` reports."""
        try:
            if late := asyncio.run(self._late_controllers()):
                return late
            problems = ask_health(self.cluster.bootstrap).problems
        except PegelError as error:
            return f"the cluster does not respond: {error}"
        problems = [one for one in problems if one.kind != ONE_REPLICA]  # --replication 1
        return "" if worst(problems) is Health.HEALTHY else f"health says: {problems[0].text}"

    async def _late_controllers(self) -> str:
        async with pegel.AsyncClient(self.cluster.bootstrap, **access()) as client:
            quorum = await client.admin.describe_quorum(timeout=ASK_TIMEOUT)
        for voter in quorum.voters:
            lag = quorum.high_watermark - voter.log_end_offset
            if lag > 0:
                return f"controller {voter.node_id} lacks {lag} entries"
        votes = len(quorum.voters)
        return "" if votes >= len(self.cluster.nodes) else f"only {votes} controllers vote"

    def findings(self, busy: Busy) -> list[Finding]:
        """Records that waited too long; the limits are relaxed if the machine was busy."""
        found = []
        for span in self.spans:
            wait, since, partition = longest_wait(self.load.acknowledged, span, self.load.ended)
            allowed = span.limit * busy.slowness(since, since + wait)
            if wait > allowed:
                found.append(
                    Finding(
                        "stalled",
                        f"a record to partition {partition} waited {wait:.1f} s for its "
                        f"acknowledgement (at most {allowed:.1f} s), from "
                        f"{since - span.began:.1f} s {span.what} on",
                    )
                )
        return found


def lost_aside(bootstrap: str, acknowledged: Mapping[str, Sequence[bytes]]) -> list[Finding]:
    """Records that are missing from topics created during faults."""
    found = []
    for topic, values in acknowledged.items():
        read: list[bytes | None] = []
        try:
            with (
                pegel.Client(bootstrap, **access()) as client,
                client.consumer(partitions=[(topic, 0)], offset_reset="earliest") as consumer,
            ):
                while len(read) < len(values):
                    batch = consumer.next_batch(timeout=ASK_TIMEOUT)
                    if batch is None:
                        break
                    read += batch.values
        except PegelError as error:
            found.append(Finding("lost", f"{len(values)} acknowledged records of {topic}: {error}"))
            continue
        if read != list(values):
            found.append(
                Finding("lost", f"{topic} has {len(read)} of {len(values)} acknowledged records")
            )
    return found
