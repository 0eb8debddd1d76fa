"""Measures what the background check of logs costs three brokers while a pass is running.

The check is turned on and off in turns, first on an idle cluster for its processor time, then
under writes with acks=all for their latency. That is done for large batches that come from the
disk, and for the smallest batches. By default, it takes three and a half minutes.

Exits with 1 if a pass takes 2 % of a core, or raises the p99 by more than the turns differ anyway.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
import time
from collections.abc import Callable
from statistics import mean, median, quantiles, stdev

import psutil
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

import pegel
from dev.campaigns.runner import http_request
from pegel.testing import LocalCluster

CORE_SHARE_MAX = 0.02
WRITE_PAUSE = 0.002
# The size and number of the stored batches.
LOGS = {"large batches": (500_000, 500), "small batches": (100, 30_000)}
# Whether the check is on. In this order, a steady drift affects both alike.
TURNS = (False, True, True, False)


class _Bench:
    def __init__(self, cluster: LocalCluster, seconds: float) -> None:
        self._cluster = cluster
        self._seconds = seconds
        settings = {"bootstrap.servers": cluster.bootstrap, "log_level": 0}
        self._admin = AdminClient(settings)
        self._producer = Producer({**settings, "linger.ms": 0, "batch.num.messages": 1})
        self._brokers = [psutil.Process(node.pid) for node in cluster.nodes.values()]

    def fill(self, size: int, batches: int) -> None:
        """Write the log that is to be checked, and drop it from the page cache."""
        with pegel.Client(self._cluster.bootstrap) as client:
            for topic in ("stored", "written"):
                client.create_topic(topic, partitions=1)
        value = os.urandom(size)
        for _ in range(batches):
            self._producer.produce("stored", value)
        self._producer.produce("written", b"first")
        if self._producer.flush(120):
            raise TimeoutError("the log cannot be written")
        for path in self._cluster.data_dir.rglob("stored-0/*.log"):
            with path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def in_turns(
        self, measure: Callable[[], float], rounds: int
    ) -> tuple[list[float], list[float]]:
        """Return the results without the check, and those with it."""
        found: tuple[list[float], list[float]] = [], []
        for is_on in TURNS * rounds:
            self._turn(is_on=is_on)
            before = self._checked_bytes()
            found[is_on].append(measure())
            if is_on != (self._checked_bytes() > before):
                raise RuntimeError("the check does not follow its setting")
        return found

    def _turn(self, *, is_on: bool) -> None:
        """With an interval of 0, one pass follows another. Their pace is always the same."""
        value, change = "0" if is_on else "-1", AlterConfigOpType.SET
        entry = ConfigEntry("log.check.interval.ms", value, incremental_operation=change)
        for n in self._cluster.nodes:
            broker = ConfigResource("broker", str(n), incremental_configs=[entry])
            self._admin.incremental_alter_configs([broker])[broker].result(60)
        time.sleep(0.2)

    def _checked_bytes(self) -> float:
        page = http_request(f"http://{self._cluster.nodes[1].http}/metrics").decode()
        return float(re.findall(r"^pegel_log_checked_bytes_total (.*)", page, re.MULTILINE)[0])

    def core_share(self) -> float:
        """The processor time of an average broker, as a share of one core."""

        def used() -> float:
            return mean(sum(broker.cpu_times()[:2]) for broker in self._brokers)

        before = used()
        time.sleep(self._seconds)
        return (used() - before) / self._seconds

    def p99_ms(self) -> float:
        took, end = [], time.monotonic() + self._seconds
        while (began := time.monotonic()) < end:
            self._producer.produce("written", b"x" * 100)
            self._producer.flush()
            took.append(1000 * (time.monotonic() - began))
            time.sleep(WRITE_PAUSE)
        return quantiles(took, n=100)[-1]


def _is_cheap(bench: _Bench) -> bool:
    idle, checking = map(mean, bench.in_turns(bench.core_share, 2))
    print(f"  the check takes {checking - idle:.2%} of a core, an idle broker {idle:.2%}")
    off, on = bench.in_turns(bench.p99_ms, 4)
    for name, turns in (("without", off), ("with", on)):
        spread = f"{min(turns):.2f} to {max(turns):.2f}"
        print(f"  p99 of writes {name} the check: {median(turns):.2f} ms (turns: {spread})")
    return checking - idle < CORE_SHARE_MAX and median(on) <= median(off) + 2 * stdev(off)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=3.5, help="of each of the 48 turns")
    seconds, verdicts = parser.parse_args().seconds, []
    for name, log in LOGS.items():
        print(f"{name}:", flush=True)
        with LocalCluster(3, settings={"log.check.interval.ms": "-1"}) as cluster:
            bench = _Bench(cluster, seconds)
            bench.fill(*log)
            verdicts.append(_is_cheap(bench))
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
