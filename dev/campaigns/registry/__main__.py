"""Kill and pause three copies of the schema registry and their brokers: ``make registry``."""

from __future__ import annotations

import argparse
import random
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pegel
from dev.campaigns.registry.clients import Client, stored_in
from dev.campaigns.registry.copies import Copies
from dev.campaigns.registry.history import History
from dev.support import kafka_jars
from dev.support.processes import until
from dev.support.registry_client import record
from pegel.testing import LocalCluster
from pegel_bench.kafka import KafkaCluster
from pegel_tools.addons.registry.core.records import NOOP

TOPIC = "_schemas"
# Compaction runs all the time, and soon removes tombstones too.
_TOPIC_CONFIG = {
    "cleanup.policy": "compact",
    "min.insync.replicas": 2,
    "segment.ms": 1000,
    "min.cleanable.dirty.ratio": 0.01,
    "delete.retention.ms": 10_000,
}
_SETTINGS = {"log.cleaner.backoff.ms": "500", "transaction.state.log.num.partitions": "3"}
_CLIENTS = 6
# Seconds between faults, and how long one lasts: the longest outlives tombstones.
_CALM = 2.0
_DURATIONS = (0.1, 0.5, 1.0, 3.0, 3.0, 12.0)


def disturb(
    what: str, victims: Copies | LocalCluster | KafkaCluster, seconds: float, rng: random.Random
) -> Counter[str]:
    """Kill or pause one of three at a time; returns how often."""
    faults: Counter[str] = Counter()
    ends = time.monotonic() + seconds
    while time.monotonic() < ends:
        time.sleep(rng.uniform(0, 2 * _CALM))
        number, is_killed = rng.randint(1, 3), rng.random() < 0.5
        (victims.kill if is_killed else victims.pause)(number)
        time.sleep(rng.choice(_DURATIONS[:4] if is_killed else _DURATIONS))
        (victims.restart if is_killed else victims.resume)(number)
        faults[f"{what} {'killed' if is_killed else 'paused'}"] += 1
    return faults


def await_compaction(client: pegel.Client, history: History) -> None:
    """Until nothing is left of the deleted versions, not even their tombstones."""
    gone = {f'"subject":"{subject}"'.encode() for subject in history.deleted}

    def is_compacted() -> bool:
        client.send(TOPIC, NOOP.value, key=NOOP.key)  # only a new record closes a segment
        with client.consumer(
            partitions=[(TOPIC, 0)], offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            ends = consumer.end_offsets()
            while not consumer.reached(ends):
                batch = consumer.next_batch(timeout=0.1)
                if batch and any(gone.intersection((k or b"").split(b",")) for k in batch.keys):
                    return False
        return True

    until(is_compacted, "compaction removes the deleted versions", pause=1.0)


def play(cluster: LocalCluster | KafkaCluster, seconds: float, seed: int) -> list[str]:
    """Returns the violations."""
    history, stopped = History(), threading.Event()

    def rng(name: str) -> random.Random:
        return random.Random(f"{seed} {name}")

    with pegel.Client(cluster.bootstrap) as admin:
        admin.create_topic(TOPIC, partitions=1, replication=3, config=_TOPIC_CONFIG)
    with Copies(cluster.bootstrap, 3, ["--compatibility", "NONE"]) as copies:
        urls = list(copies.urls.values())
        clients = [Client(f"C{n}", urls, history, rng(f"client {n}")) for n in range(_CLIENTS)]
        with ThreadPoolExecutor(_CLIENTS + 2) as threads:
            working = [threads.submit(client.run, stopped) for client in clients]
            of_copies = threads.submit(disturb, "copies", copies, seconds, rng("copies"))
            of_brokers = threads.submit(disturb, "brokers", cluster, seconds, rng("brokers"))
            try:
                faults = of_copies.result() + of_brokers.result()
            finally:
                stopped.set()
            for work in working:
                work.result()
        print(", ".join(f"{count} {fault}" for fault, count in sorted(faults.items())), flush=True)
        until(clients[0].register_and_delete, "the highest id is deleted", pause=0.5)
        found = [line for url in urls for line in history.violations(stored_in(url))]

        with pegel.Client(cluster.bootstrap) as reader:
            await_compaction(reader, history)
        for number in copies.urls:
            copies.kill(number)
        copies.restart(*copies.urls)
        until(lambda: clients[0].register("a", record("Last")), "one more is stored", pause=0.5)
        found += [line for url in urls for line in history.violations(stored_in(url))]
    print(
        f"{len(history.acknowledged)} registrations with "
        f"{len({entry.id for entry in history.acknowledged})} ids and {len(history.deleted)} hard "
        f"deletions acknowledged; {len(history.unanswered)} requests without a result"
    )
    return list(dict.fromkeys(found))


def main() -> int:
    parser = argparse.ArgumentParser(prog="make registry", description=__doc__)
    parser.add_argument("--seconds", type=float, default=300.0)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--kafka", action="store_true", help="use brokers of Apache Kafka")
    given = parser.parse_args()
    cluster: LocalCluster | KafkaCluster
    if given.kafka:
        kafka_jars.fetch()
        cluster = KafkaCluster(3, _SETTINGS, heap="384m", jars=kafka_jars.CLASSPATH)
    else:
        cluster = LocalCluster(3, settings=_SETTINGS)
    with ExitStack() as stack:
        stack.callback(cluster.stop)
        cluster.start()
        violations = play(cluster, given.seconds, given.seed)
    for line in violations[:20]:
        print(f"WRONG: {line}")
    if not violations:
        print("no id twice and nothing lost, also after compaction and a restart of all copies")
    return int(bool(violations))


if __name__ == "__main__":
    sys.exit(main())
