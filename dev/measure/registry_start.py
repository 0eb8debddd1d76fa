"""Measures how long the schema registry takes to start with many schemas, and its memory."""

from __future__ import annotations

import argparse
import time

import psutil

import pegel
from dev.campaigns.registry.copies import Copies
from dev.support.registry_client import RegistryClient, record
from pegel.testing import LocalCluster
from pegel_tools.addons.registry.core.model import AVRO, Schema, Version
from pegel_tools.addons.registry.core.records import NOOP, encode

_TOPIC = "_schemas"
_VERSIONS_OF_A_SUBJECT = 5
_FIELDS = 10


def schema_of(subject: int, number: int) -> str:
    added = {f"added_field_{n}": 0 for n in range(1, number)}
    return record(f"Event{subject}", *(f"field_number_{n}" for n in range(_FIELDS)), **added)


def fill(client: pegel.Client, count: int) -> None:
    """As the registry writes: a transaction for each schema. Nothing is compacted yet."""
    client.create_topic(_TOPIC, partitions=1, config={"cleanup.policy": "compact"})
    with client.producer(transactional_id=_TOPIC) as producer:
        for index in range(count):
            subject, place = divmod(index, _VERSIONS_OF_A_SUBJECT)
            schema = Schema(AVRO, schema_of(subject, place + 1))
            version = Version(f"topic-{subject}-value", place + 1, index + 1, schema, schema.guid)
            with producer.transaction():
                for key, value in NOOP, encode(version):
                    producer.send(_TOPIC, value, key=key)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--schemas", type=int, default=10_000)
    count = parser.parse_args().schemas
    with LocalCluster(brokers=1) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            fill(client, count)
        for _ in range(3):
            began = time.monotonic()
            with Copies(cluster.bootstrap, 1) as copies:
                seconds = time.monotonic() - began
                process, api = (
                    psutil.Process(copies.processes[1].pid),
                    RegistryClient(copies.urls[1]),
                )
                processor, ready = sum(process.cpu_times()[:2]), process.memory_info().rss
                assert api.ok(f"GET /schemas/ids/{count}")
                api.register("topic-0-value", schema_of(0, _VERSIONS_OF_A_SUBJECT + 1))
                print(
                    f"{count} schemas: ready in {seconds:.2f} s ({processor:.2f} s of processor "
                    f"time) with {ready / 1e6:.0f} MB; {process.memory_info().rss / 1e6:.0f} MB "
                    "after registering one"
                )


if __name__ == "__main__":
    main()
