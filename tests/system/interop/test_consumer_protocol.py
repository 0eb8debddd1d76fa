"""librdkafka with ``group.protocol=consumer`` (KIP-848): the coordinator assigns the partitions."""

from __future__ import annotations

import time
import uuid
from collections import Counter

import pytest
from confluent_kafka import Consumer

from tests.system.interop.conftest import Clients

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.ci]

PATIENCE = 120.0


class Reader:
    def __init__(
        self, bootstrap: str, group: str, *topics: str, protocol: str = "consumer"
    ) -> None:
        self.consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": group,
                "group.protocol": protocol,
                "auto.offset.reset": "earliest",
            }
        )
        self.consumer.subscribe(list(topics))
        self.read: Counter[bytes] = Counter()

    def poll(self) -> None:
        message = self.consumer.poll(0.05)
        if message is not None and message.error() is None:
            self.read[message.value()] += 1

    @property
    def partitions(self) -> int:
        return len(self.consumer.assignment())


def poll_until(readers: list[Reader], *partitions: int) -> None:
    deadline = time.monotonic() + PATIENCE
    while sorted(reader.partitions for reader in readers) != sorted(partitions):
        assert time.monotonic() < deadline, [reader.partitions for reader in readers]
        for reader in readers:
            reader.poll()


@pytest.mark.parametrize("second", ["consumer", "classic"])
def test_members_share_topics_and_take_over_from_each_other(clients: Clients, second: str) -> None:
    """Even while the group is migrated: the second member still uses the classic protocol."""
    driver = clients.driver("confluent")
    prefix = f"epochs-{uuid.uuid4().hex[:8]}"
    topic = f"{prefix}-a"
    driver.create_topic(topic, 4, clients.brokers)
    for partition in range(4):
        driver.produce(topic, partition, [(None, b"%d-%d" % (partition, n)) for n in range(25)])
    readers = [Reader(clients.bootstrap, prefix, f"^{prefix}-.*")]
    try:
        poll_until(readers, 4)
        readers.append(Reader(clients.bootstrap, prefix, topic, protocol=second))
        poll_until(readers, 2, 2)
        readers.pop(0).consumer.close()
        poll_until(readers, 4)
    finally:
        for reader in readers:
            reader.consumer.close()
