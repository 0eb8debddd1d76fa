"""A live cluster moves to Apache Kafka and back: ``python -m dev.campaigns.addons.mirror.move``.

A producer writes transactions, and a group reads more slowly than that. The mirror is killed once
in each direction. In the end, the group must have read every committed record once and in order.
Needs Java, and Maven unless ``PEGEL_KAFKA_CLASSPATH`` names Kafka's jars.
"""

from __future__ import annotations

import argparse
import sys
import threading
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pegel
from dev.campaigns.addons.mirror.topics import (
    EVENTS,
    SETTINGS,
    check_command,
    check_copies,
    create_topics,
    new_writer,
)
from dev.campaigns.runner import PEGEL, Program, conduct, say, until
from dev.support import kafka_jars
from dev.support.background import in_background
from dev.support.losses import by_partition
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from pegel_bench.systems.kafka import KafkaCluster

GROUP = "billing"


class Move:
    """A writer and a group, which move between the ``clusters``, given by name and address."""

    def __init__(self, clusters: dict[str, str], seconds: float, folder: Path) -> None:
        self._clusters, self._seconds, self._folder = clusters, seconds, folder
        self._writer = new_writer(seed=1)
        self._seen: list[pegel.ConsumerRecord] = []
        self._findings: list[str] = []

    def there_and_back(self) -> list[str]:
        with pegel.Client(self._clusters["pegel"]) as ours:
            create_topics(ours)
            with pegel.Client(self._clusters["kafka"]) as kafka:
                self._move("pegel", "kafka", ours, kafka)
                self._move("kafka", "pegel", kafka, ours)
            self._read(ours, None)
        say(f"the group has read {len(self._seen):,} of {self._writer.count(EVENTS):,} records")
        return self._findings + self._writer.losses(EVENTS, by_partition(self._seen))

    def _move(self, old: str, new: str, source: pegel.Client, destination: pegel.Client) -> None:
        route = [f"{old}={self._clusters[old]}", f"{new}={self._clusters[new]}", "--same-names"]

        def is_connected() -> bool:
            mirror.check_running()
            return f"{old} -> {new}: connected" in mirror.output()

        def check(command: str) -> None:
            self._findings += check_command([*PEGEL, "mirror", command, *route])

        with ExitStack() as applications:
            applications.enter_context(self._writer.writing(self._clusters[old]))
            applications.enter_context(in_background(partial(self._read, source)))
            time.sleep(self._seconds / 3)
            with Program([*PEGEL, "mirror", "run", *route], self._folder / f"{old}.log") as mirror:
                until(is_connected, "the mirror is connected")
                time.sleep(self._seconds / 3)
                mirror.restart()
                time.sleep(self._seconds / 3)
                check("check")
                with in_background(lambda _: check("switch")):
                    time.sleep(10)
                    applications.close()
                    lag = self._writer.count(EVENTS) - len(self._seen)
                    say(f"moving to {new}; the group is {lag:,} records behind")
                self._findings += check_copies(self._writer, source, destination, "")
        print(mirror.output(), end="")

    def _read(self, client: pegel.Client, stopped: threading.Event | None) -> None:
        """Read and commit slowly until ``stopped``; without that event, read to the end."""
        with client.consumer(
            EVENTS,
            group=GROUP,
            offset_reset="earliest",
            isolation="read_committed",
            commit="manual",
            max_records=7,
        ) as consumer:
            consumer.wait_for_assignment()
            ends = consumer.end_offsets()
            while not (stopped.is_set() if stopped else consumer.reached(ends)):
                self._seen += consumer.next_batch(timeout=0.2) or ()
                if stopped:
                    consumer.commit()
                    stopped.wait(0.2)


def campaign(seconds: float, folder: Path) -> list[str]:
    kafka_jars.fetch()
    kafka = KafkaCluster(1, SETTINGS, "384m", jars=kafka_jars.CLASSPATH)
    try:
        with LocalCluster(settings=SETTINGS | PATIENT) as ours:
            kafka.start()
            clusters = {"pegel": ours.bootstrap, "kafka": kafka.bootstrap}
            return Move(clusters, seconds, folder).there_and_back()
    finally:
        kafka.stop()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=30, help="in each cluster")
    sys.exit(conduct(partial(campaign, parser.parse_args().seconds)))
