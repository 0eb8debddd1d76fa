"""Programs written after the manual lose and repeat nothing, whichever broker or program ends."""

from __future__ import annotations

import http.client
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

import pegel
from pegel.testing import LocalCluster

PROGRAMS = Path(__file__).parent / "programs"
PATIENCE = 300.0
EVENTS = 200_000
pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=3) as running:
        yield running


@pytest.fixture
def client(cluster: LocalCluster) -> Iterator[pegel.Client]:
    with pegel.Client(cluster.bootstrap) as made:
        yield made


@contextmanager
def _brokers_die(cluster: LocalCluster) -> Iterator[None]:
    """Kills one broker after the other, and starts it again."""
    end = threading.Event()

    def work() -> None:
        for node in [1, 2, 3] * 1000:
            if end.wait(0.5):
                return
            cluster.kill(node)
            end.wait(1.0)
            cluster.restart(node)

    with ThreadPoolExecutor(1) as pool:
        killing = pool.submit(work)
        try:
            yield
        finally:
            end.set()
            killing.result()


def _start(name: str, *arguments: object) -> tuple[subprocess.Popen[str], str]:
    """The running program, and the first line that it prints: it is at work."""
    program = subprocess.Popen(
        [sys.executable, PROGRAMS / f"{name}.py", *map(str, arguments)],
        stdout=subprocess.PIPE,
        text=True,
    )
    assert program.stdout is not None
    return program, program.stdout.readline().strip()


def _stop(program: subprocess.Popen[str]) -> int:
    program.send_signal(signal.SIGTERM)
    return _end(program)


def _end(program: subprocess.Popen[str]) -> int:
    program.communicate(timeout=PATIENCE)
    return program.returncode


def _values(client: pegel.Client, topic: str) -> Counter[str]:
    """All committed values, with how often each was written."""
    with client.consumer(topic, offset_reset="earliest", isolation="read_committed") as consumer:
        found: Counter[str] = Counter()
        ends = consumer.end_offsets()
        while not consumer.reached(ends):
            batch = consumer.next_batch(timeout=1.0)
            found.update((value or b"").decode() for value in (batch.values if batch else ()))
        return found


def test_a_web_service_that_writes(cluster: LocalCluster, client: pegel.Client) -> None:
    client.create_topic("orders", partitions=3)
    service, port = _start("shop", cluster.bootstrap)
    refused: list[str] = []

    def order(number: int) -> None:
        while True:
            connection = http.client.HTTPConnection("127.0.0.1", int(port), timeout=PATIENCE)
            try:
                connection.request("POST", "/", str(number))
                response = connection.getresponse()
                if response.status != 201:
                    refused.append(response.read().decode())
                return
            except OSError:  # the next instance has not started yet
                time.sleep(0.01)
            finally:
                connection.close()

    with _brokers_die(cluster), ThreadPoolExecutor(8) as customers:
        orders = [customers.submit(order, number) for number in range(3000)]
        for share in (1000, 2000):
            orders[share].result()
            assert _stop(service) == 0
            service, port = _start("shop", cluster.bootstrap)
        for each in orders:
            each.result()
    assert _stop(service) == 0
    assert refused == []
    assert _values(client, "orders") == Counter(map(str, range(3000)))


def test_a_job_over_all_records(cluster: LocalCluster, client: pegel.Client) -> None:
    client.create_topic("events", partitions=4)
    client.create_topic("clean", partitions=2)
    client.send_many("events", [b" %d " % i for i in range(EVENTS)])
    with _brokers_die(cluster):
        for _ in range(3):
            _stop(_start("cleaning", cluster.bootstrap)[0])
        assert _end(_start("cleaning", cluster.bootstrap)[0]) == 0
    assert _values(client, "clean") == Counter(map(str, range(EVENTS)))


def test_a_group_with_retries_and_pauses(
    cluster: LocalCluster, client: pegel.Client, tmp_path: Path
) -> None:
    count = 3000
    client.create_topic("parcels", partitions=6)
    client.create_topic("lost-parcels")
    client.send_many("parcels", [b"%d" % i for i in range(count)])
    lost = {str(i) for i in range(0, count, 70)}
    log = tmp_path / "delivered"
    log.touch()

    def wait(least: int) -> None:
        ends = time.monotonic() + PATIENCE
        while len(log.read_text().splitlines()) < least:
            assert time.monotonic() < ends
            time.sleep(0.02)

    with _brokers_die(cluster):
        members = [_start("delivery", cluster.bootstrap, tmp_path)[0] for _ in range(3)]
        for share in (0.2, 0.4, 0.6):
            wait(int(count * share))
            assert _stop(members.pop(0)) == 0
            members.append(_start("delivery", cluster.bootstrap, tmp_path)[0])
        wait(count - len(lost))
        while sum(_values(client, "lost-parcels").values()) < len(lost):
            time.sleep(0.1)
    for member in members:
        assert _stop(member) == 0
    assert Counter(log.read_text().split()) == Counter(str(i) for i in range(count) if i % 70)
    assert _values(client, "lost-parcels") == Counter(lost)
