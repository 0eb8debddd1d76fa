"""Flips a bit in the files of each of three brokers in turn, while librdkafka writes and reads.

Nobody intervenes. Afterwards each broker's files must have every record, and librdkafka must have
read all of them unchanged, both meanwhile and at the end.
"""

from __future__ import annotations

import argparse
import sys
import threading
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from random import Random

from confluent_kafka import Consumer, TopicPartition

import pegel
from dev.campaigns.runner import conduct, say
from dev.support.background import in_background
from dev.support.command import count
from dev.support.load import ConfluentLoad, Pace
from dev.support.waiting import wait_until
from pegel.protocol.record_batch.batch import check_crc, iter_batches
from pegel.testing import LocalCluster

TOPIC = "orders"
TIMEOUT = 120.0
# Only the interval differs from the defaults, which would leave a follower's damage for a day.
SETTINGS = {"log.check.interval.ms": "1000"}
_PACE = Pace(burst=100, pause=0.02, in_flight=50_000)
_PRODUCER = {"log_level": 0, "linger.ms": 5, "delivery.timeout.ms": int(TIMEOUT * 1000)}


def _value(_partition: int, number: int) -> bytes:
    return b"order %09d: 100 euros" % number + b"." * 1000


class _Reader:
    """Reads all acknowledged records again and again."""

    def __init__(self, bootstrap: str, load: ConfluentLoad) -> None:
        self.wrong: list[str] = []
        self._load = load
        self._settings: dict[str, object] = {"bootstrap.servers": bootstrap, "log_level": 0}

    def keep_reading(self, stopped: threading.Event) -> None:
        while not stopped.wait(0.5):
            self.read_all()

    def read_all(self) -> None:
        """By default, librdkafka does not verify checksums."""
        consumer = Consumer({**self._settings, "group.id": "g", "enable.auto.commit": False})
        consumer.assign([TopicPartition(TOPIC, 0, 0)])
        for number in range(self._load.sent[0]):
            message = consumer.poll(TIMEOUT)
            if message is None or message.value() != _value(0, number):
                self.wrong.append(f"record {number} is {message and message.value()!r:.80}")
                break
        consumer.close()


def _flip(file: Path, r: Random) -> None:
    with file.open("r+b") as opened:
        at = opened.read().index(b"100 euros", r.randrange(file.stat().st_size // 2))
        opened.seek(at)
        opened.write(b"9")


def _intact_records(folder: Path) -> int:
    data = b"".join(file.read_bytes() for file in sorted(folder.glob("*.log")))
    for position, header in iter_batches(data):
        check_crc(data, position, header)
    return sum(header.record_count for _, header in iter_batches(data))


def campaign(folder: Path, records: int, seed: int = 1) -> Sequence[str]:
    """Return what went wrong. The first bit flips once there are so many ``records``."""
    r = Random(seed)
    with LocalCluster(3, folder / "cluster", SETTINGS) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic(TOPIC, partitions=1, config={"min.insync.replicas": 2})
        load = ConfluentLoad(cluster.bootstrap, TOPIC, 1, _PRODUCER, pace=_PACE, value=_value)
        reader = _Reader(cluster.bootstrap, load)
        replicas = {n: node.data_dir / "log" / f"{TOPIC}-0" for n, node in cluster.nodes.items()}
        with load, in_background(reader.keep_reading):
            wait_until(lambda: load.sent[0] >= records, within=TIMEOUT)
            for n, replica in replicas.items():
                role = "leader" if cluster.leader_of(TOPIC, 0) == n else "follower"
                _flip(min(replica.glob("*.log")), r)
                say(f"a bit has flipped on broker {n}, a {role}")
                wait_until(partial(_is_repaired, cluster, n), within=TIMEOUT)
                say(f"broker {n} has repaired its replica")
        reader.read_all()
        say(f"{load.sent[0]:,} records; the longest write took {load.longest_write:.2f} s")
        for replica in replicas.values():
            wait_until(lambda at=replica: _intact_records(at) == load.sent[0], within=TIMEOUT)
        return reader.wrong


def _is_repaired(cluster: LocalCluster, n: int) -> bool:
    has_old_files = any((cluster.nodes[n].data_dir / "log").glob("*-stray"))
    return "replica_repaired" in cluster.log_of(n) and not has_old_files


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--records", type=count, default=30_000, help="before the first flip")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    return conduct(partial(campaign, records=options.records, seed=options.seed))


if __name__ == "__main__":
    sys.exit(main())
