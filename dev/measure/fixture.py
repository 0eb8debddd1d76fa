"""Measure what the fixture ``kafka`` costs a suite: ``python -m dev.measure.fixture``.

The same tests of a consumer run with the fixture, with an Apache Kafka broker that each worker
starts for itself (like suites with containers, but without the container), and with a mock. Then
one test of a producer runs under faults, on Pegel and on Apache Kafka. Times are wall-clock
times, so nothing else should run; if something does, look at the CPU time.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import astuple, dataclass
from functools import partial
from pathlib import Path
from statistics import median

import psutil

from pegel_bench.kafka import VERSION

ROOT = Path(__file__).resolve().parents[2]
CODE = """
import os, time, uuid
from pathlib import Path
import pytest
from confluent_kafka import Consumer, Producer

def total(consumer, count):
    found = 0
    while count:
        order = consumer.poll(1.0)
        if order is not None and not order.error():
            found, count = found + int(order.value()), count - 1
    return found

@pytest.fixture(autouse=True)
def first_test():
    yield
    Path("first").touch()
"""
KINDS = {
    "Pegel": """
@pytest.mark.parametrize("number", range(TESTS))
def test_total(kafka, number):
    producer = Producer(kafka.confluent_kafka())
    for euros in (b"10", b"20"):
        producer.produce("orders", euros)
    assert producer.flush(60) == 0
    consumer = Consumer(kafka.confluent_kafka(group="billing"))
    consumer.subscribe(["orders"])
    assert total(consumer, 2) == 30
    consumer.close()
""",
    "Apache Kafka": """
from pegel_bench.kafka import KafkaCluster

@pytest.fixture(scope="session")
def broker():
    cluster = KafkaCluster(1, {
        "group.initial.rebalance.delay.ms": "0", "offsets.topic.replication.factor": "1",
        "transaction.state.log.replication.factor": "1",
        "transaction.state.log.min.isr": "1"})
    cluster.start()
    yield cluster.bootstrap
    cluster.stop()

@pytest.mark.parametrize("number", range(TESTS))
def test_total(broker, number):
    own = uuid.uuid4().hex
    producer = Producer({"bootstrap.servers": broker})
    for euros in (b"10", b"20"):
        producer.produce(f"orders-{own}", euros)
    assert producer.flush(60) == 0
    consumer = Consumer({"bootstrap.servers": broker, "group.id": f"billing-{own}",
                         "auto.offset.reset": "earliest"})
    consumer.subscribe([f"orders-{own}"])
    assert total(consumer, 2) == 30
    consumer.close()
""",
    "a mock": """
from unittest.mock import Mock

@pytest.mark.parametrize("number", range(TESTS))
def test_total(number):
    orders = [Mock(**{"value.return_value": v, "error.return_value": None}) for v in (b"10", b"20")]
    assert total(Mock(**{"poll.side_effect": orders}), 2) == 30
""",
}


# These runs, without faults and with each one, are measured.
MATRIX = """
def shop(settings):
    producer = Producer(settings | {"enable.idempotence": True})
    failed = []
    for order in (b"1", b"2", b"3"):
        producer.produce("orders", order, on_delivery=lambda e, _: failed.append(e) if e else None)
    producer.flush()
    if failed:
        raise RuntimeError(failed[0])

@pytest.mark.kafka_faults(FAULTS)
def test_orders(kafka):
    kafka.run(shop, kafka.confluent_kafka())
    assert [order.value for order in kafka.read("orders")] == [b"1", b"2", b"3"]
"""


# Apache Kafka has no way to break its disks and links.
COMMON = '"write-refused", "write-failed", "answer-lost", "answer-late", "leader-killed"'


@dataclass(slots=True)
class Cost:
    """Seconds, and the peak memory of all processes together."""

    first: float = 0.0
    whole: float = 0.0
    processor: float = 0.0
    memory: int = 0


def measure(code: str, tests: int, workers: int, *more: str) -> Cost:
    """``more`` are pytest arguments."""
    cost = Cost()
    with tempfile.TemporaryDirectory(prefix="pk") as name:
        folder = Path(name)
        (folder / "test_it.py").write_text((CODE + code).replace("TESTS", str(tests)))
        began = time.monotonic()
        run = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "pytest",
                "-p",
                "pegel.pytest_plugin",
                "-q",
                "-p",
                "no:cacheprovider",
                *(["-n", str(workers)] if workers > 1 else []),
                *more,
            ],
            cwd=folder,
            env={**os.environ, "TMPDIR": name},
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        watch = threading.Thread(target=_watch, args=(folder, run, began, cost))
        watch.start()
        said, _ = run.communicate()
        cost.whole = time.monotonic() - began
        watch.join()
        if run.returncode:
            raise SystemExit(said)
    return cost


def _watch(folder: Path, run: subprocess.Popen[str], began: float, cost: Cost) -> None:
    """Finds all processes of a run, whatever their parent, by their directory for temporary
    files."""
    seconds: dict[int, float] = {}
    while run.poll() is None:
        memory = 0
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                if process.environ().get("TMPDIR") == str(folder):
                    times = process.cpu_times()
                    seconds[process.pid] = times.user + times.system
                    memory += process.memory_full_info().pss
        cost.memory = max(cost.memory, memory)
        cost.processor = sum(seconds.values())
        if not cost.first and (folder / "first").exists():
            cost.first = time.monotonic() - began
        time.sleep(0.1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tests", type=int, default=100, help="0: only the matrix")
    parser.add_argument("--workers", type=int, nargs="*", default=[1, 2])
    parser.add_argument("--times", type=int, default=1, help="medians of so many rounds")
    chosen = parser.parse_args()
    cases: dict[tuple[str, int], Callable[[], Cost]] = {}
    for workers in chosen.workers:
        for kind, code in KINDS.items():
            if chosen.tests:
                cases[kind, workers] = partial(measure, code, chosen.tests, workers)
    for workers in chosen.workers:
        matrix = MATRIX.replace("FAULTS", COMMON)
        cases["five faults, Pegel", workers] = partial(measure, matrix, 1, workers)
        cases["five faults, Apache Kafka", workers] = partial(
            measure, matrix, 1, workers, "--kafka-version", VERSION
        )
        everything = MATRIX.replace("FAULTS", "")
        cases["all faults, Pegel", workers] = partial(measure, everything, 1, workers)
    found: dict[tuple[str, int], list[Cost]] = defaultdict(list)
    for _ in range(chosen.times):  # one after another, so that other load affects all of them
        for case, run in cases.items():
            found[case].append(run())
            print(_row(*case, found[case][-1:]), file=sys.stderr, flush=True)
    print("| | workers | first test | all | processor time | memory |\n|---|---|---|---|---|---|")
    for case, costs in found.items():
        print(_row(*case, costs))


def _row(what: str, workers: int, costs: list[Cost]) -> str:
    first, whole, processor, memory = map(median, zip(*map(astuple, costs), strict=True))
    return (
        f"| {what} | {workers} | {first:.1f} s | {whole:.1f} s | {processor:.1f} s | "
        f"{memory / 1e6:.0f} MB |"
    )


if __name__ == "__main__":
    main()
