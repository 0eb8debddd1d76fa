"""Takes a cluster with TLS through everyday events, in real time. No alert may fire.

The clients are confluent-kafka with its defaults. A batch job finishes, the nodes restart one by
one, and the consumers are deployed again, while a load balancer checks the ports. Two Prometheus
servers watch with the unchanged rules; one scrapes every five seconds, and one every minute.
"""

from __future__ import annotations

import argparse
import itertools
import json
import signal
import socket
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from threading import Event

from confluent_kafka import Consumer, Producer

import pegel
from dev.campaigns.runner import Program, conduct, http_request, say, until
from dev.install_programs import install
from dev.support.background import in_background
from dev.support.prometheus import Stack
from pegel.testing import LocalCluster
from pegel.text.parsing.addresses import parse_address

SCRAPE_SECONDS = (5, 60)
CONSUMERS, BATCH_RECORDS, RECORDS_PER_SECOND = 6, 1_000, 5

Settings = Mapping[str, str | int]


def _write(settings: Settings, stopped: Event) -> None:
    producer = Producer({**settings})
    while not stopped.wait(1 / RECORDS_PER_SECOND):
        producer.produce("orders", b"order")
        producer.poll(0)
    producer.flush(30)


@contextmanager
def _reading(settings: Settings, log: Path) -> Iterator[None]:
    """Run a consumer, and stop it as a deployment does: with SIGTERM, and later with SIGKILL."""
    member = json.dumps({**settings, "group.id": "billing"})
    command = [sys.executable, "-m", "dev.campaigns.ordinary_life.consumer", member]
    with Program(command, log, stop_with=signal.SIGTERM) as consumer:
        yield
        consumer.check_running()
    if consumer.process.returncode == -signal.SIGKILL:
        say(f"{consumer} did not close in time, and was killed (see librdkafka's issue 4884)")
    elif consumer.process.returncode:
        consumer.check_running()


def _check_ports(cluster: LocalCluster, stopped: Event) -> None:
    while not stopped.wait(2):
        for node in cluster.nodes.values():
            for address in node.client, node.http:
                with suppress(OSError):
                    socket.create_connection(parse_address(address), 2).close()


def _run_batch_job(settings: Settings) -> None:
    """Its group stays behind, just before a transaction marker that retention soon deletes."""
    producer = Producer({**settings, "transactional.id": "export"})
    producer.init_transactions()
    producer.begin_transaction()
    for _ in range(BATCH_RECORDS):
        producer.produce("export", b"row")
    producer.commit_transaction()
    job = {**settings, "group.id": "nightly-import", "auto.offset.reset": "earliest"}
    with closing(Consumer(job)) as consumer:
        consumer.subscribe(["export"])
        records = consumer.consume(BATCH_RECORDS, 120)
        assert len(records) == BATCH_RECORDS
        consumer.commit(message=records[-1], asynchronous=False)


def _is_in_sync(address: str) -> bool:
    with suppress(OSError):
        return bool(http_request(f"http://{address}/readyz?replicas=in-sync"))
    return False


def _live(cluster: LocalCluster, clients: ExitStack, seconds: float, folder: Path) -> None:
    """The events come early, because the slowest alerts take a quarter of an hour."""
    began, numbers = time.monotonic(), itertools.count()
    settings: Settings = {
        "bootstrap.servers": cluster.bootstrap,
        "security.protocol": "SSL",
        "ssl.ca.location": cluster.authority,
        "log_level": 0,
    }

    def at(share: float, event: str) -> None:
        time.sleep(max(0, began + share * seconds - time.monotonic()))
        say(event)

    def start_consumer() -> ExitStack:
        consumer = clients.enter_context(ExitStack())
        consumer.enter_context(_reading(settings, folder / f"consumer-{next(numbers)}.log"))
        return consumer

    with pegel.Client(cluster.bootstrap, tls=cluster.authority) as client:
        client.create_topic("orders", partitions=CONSUMERS, config={"min.insync.replicas": 2})
        client.create_topic("export", partitions=1, config={"retention.ms": 120_000})
    clients.enter_context(in_background(partial(_write, settings)))
    clients.enter_context(in_background(partial(_check_ports, cluster)))
    consumers = [start_consumer() for _ in range(CONSUMERS)]
    at(0.02, "a batch job runs")
    _run_batch_job(settings)
    for node in cluster.nodes.values():
        at(0.2, f"node {node.node_id} restarts")
        cluster.terminate(node.node_id)
        cluster.restart(node.node_id)
        until(partial(_is_in_sync, node.http), "the node is in sync")
    for number, old in enumerate(consumers):
        at(0.3 + number / 100, f"consumer {number} is replaced")
        start_consumer()
        time.sleep(seconds / 200)
        old.close()
    at(1, "the time is up")


def _findings(stack: Stack, interval: int) -> list[str]:
    found = []
    for alert in stack.query("count_over_time(ALERTS[1d])"):
        text = f"scrapes every {interval} s: {alert['metric']}, {alert['value'][1]} times"
        if alert["metric"]["alertstate"] == "firing":
            found.append(text)
        else:
            say(text)
    if not stack.query('pegel_group_read_records_per_second{group="billing"} > 0'):
        found.append(f"scrapes every {interval} s: Prometheus does not see the consumers read")
    return found


def run(minutes: float, folder: Path) -> list[str]:
    with ExitStack() as running:
        cluster = running.enter_context(LocalCluster(3, folder / "cluster", tls=True))
        targets = {"pegel": [node.http for node in cluster.nodes.values()]}
        stacks = {
            interval: running.enter_context(
                Stack(folder / f"prometheus-{interval}", targets, scrape_seconds=interval)
            )
            for interval in SCRAPE_SECONDS
        }
        _live(cluster, running, 60 * minutes, folder)
        return [text for interval, stack in stacks.items() for text in _findings(stack, interval)]


def main() -> int:
    parser = argparse.ArgumentParser(prog="ordinary-life", description=__doc__)
    parser.add_argument("--minutes", type=float, default=30, help="at least 3 (default: 30)")
    minutes = parser.parse_args().minutes
    if minutes < 3:
        parser.error("--minutes must be at least 3, for a few scrapes")
    if missing := install("prometheus"):
        parser.error(missing)
    return conduct(partial(run, minutes))


if __name__ == "__main__":
    sys.exit(main())
