"""Run a steady small producer with default settings beside each chore of an operator.

The chores are a trim, a deletion, a compaction, a move, a drain and a rolling restart. The disks of
the four brokers are slow and half full. No broker may be fenced, and no write may wait for more
than 2 s.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

from dev.campaigns.runner import TIMEOUT, Program, conduct, say, until
from pegel.runtime.networks.free_ports import Ports

WAIT_MAX = 2.0
VOTERS, BROKERS = (1, 2, 3), (1, 2, 3, 4)
LARGE_RECORD = 500_000
SLOW_NODE = Path(__file__).with_name("slow_node.py")
_FENCED = re.compile(r"disk unresponsive|\bfenced_here")


class Site:
    """Four nodes that ``python`` runs, and the chores."""

    def __init__(self, python: str, home: Path, stack: ExitStack) -> None:
        self._python, self._home = python, home
        ports = iter(stack.enter_context(Ports()).find(len(VOTERS) + len(BROKERS)))
        voters = ",".join(f"{n}@127.0.0.1:{next(ports)}" for n in VOTERS)
        addresses = {n: f"127.0.0.1:{next(ports)}" for n in BROKERS}
        self._bootstrap = ",".join(addresses.values())
        self.settings: dict[str, Any] = {"bootstrap.servers": self._bootstrap, "log_level": 0}
        self._nodes: dict[int, Program] = {}
        for n, address in addresses.items():
            command = [
                *(python, str(SLOW_NODE), "server", "--node-id", str(n), "--controllers", voters),
                *("--roles", "broker,controller" if n in VOTERS else "broker"),
                *("--data-dir", str(home / str(n)), "--listen", address),
            ]
            self._nodes[n] = stack.enter_context(Program(command, home / f"node-{n}.log"))
        until(lambda: all("serves" in node.output() for node in self._nodes.values()), "the start")

    def fencings(self) -> int:
        return sum(len(_FENCED.findall(node.output())) for node in self._nodes.values())

    def fill(self) -> None:
        admin, on_voters = AdminClient(self.settings), [list(VOTERS)]
        small = {"segment.bytes": "100000"}
        topics = [
            NewTopic("orders", 3, replica_assignment=[[1, 2, 4], [2, 4, 3], [4, 3, 1]]),
            NewTopic("trimmed", 1, replica_assignment=on_voters, config=small),
            NewTopic("deleted", 1, replica_assignment=on_voters, config=small),
            NewTopic("table", 1, replica_assignment=on_voters),
            NewTopic("history", 1, replica_assignment=on_voters),
        ]
        for created in admin.create_topics(topics).values():
            created.result(TIMEOUT)
        self._write("trimmed", count=150, size=60_000)
        self._write("deleted", count=150, size=60_000)
        self._write("table", count=240, size=LARGE_RECORD)
        self._write("history", count=500, size=LARGE_RECORD)
        time.sleep(20)  # The saves of these logs are no chore.
        self._await_health()

    def trim(self) -> None:
        self._pegel("topics", "trim", "trimmed", "--all", "--execute").check_returncode()
        until(lambda: len(self._segments("trimmed")) <= 2 * len(VOTERS), "the trim")

    def deletion(self) -> None:
        self._pegel("topics", "delete", "deleted").check_returncode()
        until(lambda: not self._segments("deleted"), "the deletion")

    def compaction(self) -> None:
        self._pegel("topics", "alter", "table", "-c", "cleanup.policy=compact").check_returncode()
        until(lambda: self._size("table") < len(VOTERS) * 170 * LARGE_RECORD, "the compaction")

    def move(self) -> None:
        words = "topics", "move", "history", "-p", "0", "--to", "2,3,4", "--execute"
        self._pegel(*words).check_returncode()
        until(lambda: not self._segments("history", node="1"), "the move")

    def drain(self) -> None:
        self._pegel("cluster", "drain", "2").check_returncode()

    def rolling_restart(self) -> None:
        for n in 1, 3, 4:
            node = self._nodes[n]
            node.process.terminate()
            node.wait()
            node.start()
            self._await_health()

    def _write(self, topic: str, count: int, size: int) -> None:
        producer, value = Producer(self.settings | {"batch.num.messages": "1"}), os.urandom(size)
        for number in range(count):
            producer.produce(topic, value, key=b"%d" % (number % 100))
            while len(producer) > 20:
                producer.poll(0.1)
        producer.flush()

    def _pegel(self, *words: str) -> subprocess.CompletedProcess[bytes]:
        command = [self._python, "-m", "pegel", *words, "-b", self._bootstrap]
        return subprocess.run(command, capture_output=True, check=False, timeout=TIMEOUT)

    def _await_health(self) -> None:
        until(lambda: self._pegel("cluster", "health").returncode == 0, "health", pause=2.0)

    def _segments(self, topic: str, node: str = "*") -> list[Path]:
        while True:
            with suppress(FileNotFoundError):  # A folder was renamed meanwhile.
                return list(self._home.glob(f"{node}/log/{topic}-0*/*.log*"))

    def _size(self, topic: str) -> int:
        while True:
            with suppress(FileNotFoundError):
                return sum(path.stat().st_size for path in self._segments(topic))


def _produce(site: Site, waits: list[float], done: threading.Event) -> None:
    """Write to each partition ten times a second, and add the seconds of each turn to ``waits``."""
    producer = Producer(site.settings)
    while not done.wait(0.1):
        began = time.monotonic()
        for partition in range(3):
            producer.produce("orders", b"order", partition=partition)
        producer.flush(60)
        waits.append(time.monotonic() - began)


def _judge(site: Site, chore: Callable[[], None], waits: list[float]) -> list[str]:
    name, first, fencings = chore.__name__.replace("_", " "), len(waits), site.fencings()
    chore()
    last = len(waits) + 5
    until(lambda: len(waits) > last, f"writes after the {name}")
    longest = max(waits[first:])
    say(f"the {name}: the slowest of {last - first} writes took {longest:.2f} s")
    findings = [f"a write waited for {longest:.1f} s in the {name}"] if longest > WAIT_MAX else []
    if site.fencings() > fencings and chore != site.rolling_restart:
        findings.append(f"a broker was fenced in the {name}")
    return findings


def campaign(python: str, home: Path) -> list[str]:
    with ExitStack() as stack:
        site, waits, done = Site(python, home, stack), list[float](), threading.Event()
        site.fill()
        producing = threading.Thread(target=_produce, args=(site, waits, done))
        producing.start()
        stack.callback(producing.join)
        stack.callback(done.set)
        until(lambda: len(waits) > 10, "the first writes")
        chores = site.trim, site.deletion, site.compaction, site.move, site.drain
        return [
            finding
            for chore in (*chores, site.rolling_restart)
            for finding in _judge(site, chore, waits)
        ]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--python", default=sys.executable, help="the Python of another release")
    return conduct(partial(campaign, parser.parse_args().python))


if __name__ == "__main__":
    sys.exit(main())
