"""Kill and pause three copies of the schema registry and their brokers.

No id may mean two schemas, and nothing that was acknowledged may be lost, not even after compaction
and a restart of all copies.
"""

from __future__ import annotations

import argparse
import sys
import threading
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from random import Random

import pegel
from dev.campaigns.addons.registry.failover.clients import Client, stored_in
from dev.campaigns.addons.registry.failover.copies import Copy, running_copies
from dev.campaigns.addons.registry.failover.history import History
from dev.campaigns.runner import Fault, conduct, disturb, say, until
from dev.support import kafka_jars
from dev.support.background import in_background
from dev.support.losses import read_committed
from dev.support.registry_client import record
from pegel.testing import LocalCluster
from pegel_addons.registry.server.core.records import NOOP
from pegel_bench.systems.kafka import KafkaCluster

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
_DEAD = (0.1, 0.5, 1.0, 3.0)
_PAUSED = (*_DEAD, 3.0, 12.0)


def kill_and_pause(
    copies: list[Copy], cluster: LocalCluster | KafkaCluster, seconds: float, seed: int
) -> None:
    """Disturb one copy and one broker at a time, independently of each other."""

    def start_and_wait(copy: Copy) -> None:
        copy.start()
        copy.url()

    def disturb_brokers(stopped: threading.Event) -> None:
        rng = Random(f"{seed} brokers")
        faults = [
            Fault("kill broker", cluster.kill, cluster.restart, partial(rng.choice, _DEAD)),
            Fault("pause broker", cluster.pause, cluster.resume, partial(rng.choice, _PAUSED)),
        ]
        disturb(faults, partial(rng.randint, 1, 3), seconds, rng, calm=_CALM, stopped=stopped)

    rng = Random(f"{seed} copies")
    faults = [
        Fault("kill", Copy.kill, start_and_wait, partial(rng.choice, _DEAD)),
        Fault("pause", Copy.pause, Copy.resume, partial(rng.choice, _PAUSED)),
    ]
    with in_background(disturb_brokers):
        disturb(faults, partial(rng.choice, copies), seconds, rng, calm=_CALM)


def await_compaction(client: pegel.Client, history: History) -> None:
    """Until nothing is left of the deleted versions, not even their tombstones."""
    gone = {f'"subject":"{subject}"'.encode() for subject in history.deleted}

    def is_compacted() -> bool:
        client.send(TOPIC, NOOP.value, key=NOOP.key)  # only a new record closes a segment
        keys = (record.key or b"" for record in read_committed(client, TOPIC))
        return not any(gone.intersection(key.split(b",")) for key in keys)

    until(is_compacted, "compaction removes the deleted versions", pause=1.0)


def play(
    cluster: LocalCluster | KafkaCluster, seconds: float, seed: int, folder: Path
) -> list[str]:
    """Returns the violations."""
    history = History()
    with pegel.Client(cluster.bootstrap) as admin:
        admin.create_topic(TOPIC, partitions=1, replication=3, config=_TOPIC_CONFIG)
    with running_copies(cluster.bootstrap, 3, folder, ["--compatibility", "NONE"]) as copies:
        urls = [copy.url() for copy in copies]
        clients = [
            Client(f"C{n}", urls, history, Random(f"{seed} client {n}")) for n in range(_CLIENTS)
        ]
        with ExitStack() as working:
            for client in clients:
                working.enter_context(in_background(client.run))
            kill_and_pause(copies, cluster, seconds, seed)
        until(clients[0].register_and_delete, "the highest id is deleted", pause=0.5)
        found = [line for url in urls for line in history.violations(stored_in(url))]

        with pegel.Client(cluster.bootstrap) as reader:
            await_compaction(reader, history)
        for copy in copies:
            copy.kill()
        for copy in copies:
            copy.start()
        urls = [copy.url() for copy in copies]
        until(lambda: clients[0].register("a", record("Last")), "one more is stored", pause=0.5)
        found += [line for url in urls for line in history.violations(stored_in(url))]
    say(
        f"{len(history.acknowledged)} registrations with "
        f"{len({entry.id for entry in history.acknowledged})} ids and {len(history.deleted)} hard "
        f"deletions acknowledged; {len(history.unanswered)} requests without a result"
    )
    return list(dict.fromkeys(found))


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dev registry", description=__doc__)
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
    try:
        cluster.start()
        return conduct(partial(play, cluster, given.seconds, given.seed))
    finally:
        cluster.stop()


if __name__ == "__main__":
    sys.exit(main())
