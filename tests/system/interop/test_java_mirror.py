"""MirrorMaker 2 between Apache Kafka and Pegel, with the settings of the manual."""

from __future__ import annotations

import itertools
import re
import subprocess
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from dev.support.kafka_jars import CLASSPATH, mirror_maker
from dev.support.losses import offsets_if_any
from dev.support.node import free_port
from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel import Client, ConsumerRecord, TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster
from pegel_bench.systems.kafka import KafkaCluster
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.transaction.records import read_record
from tests.system.interop.java_tools import JAVA

# The JVMs of a busy machine need minutes to start.
pytestmark = [
    pytest.mark.interop,
    pytest.mark.java,
    pytest.mark.process,
    pytest.mark.mirrormaker,
    pytest.mark.nightly,
    pytest.mark.timeout(3600),
]

PAGE = Path(__file__).resolve().parents[3] / "docs/operations/mirrormaker.md"
# Frequent questions would slow MirrorMaker down.
wait_for_mirror_maker = partial(wait_until, within=900, pause=0.5)
# For clusters of one broker; the small batches leave MirrorMaker something to do when it is killed.
ONE_BROKER = """
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.partitions = 1
status.storage.partitions = 1
old.consumer.max.poll.records = 5
plugin.discovery = service_load
"""
FEW = {"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1"}
TOPIC = ConfigResourceType.TOPIC
PARTITIONS = [TopicPartition("orders", n) for n in range(2)]


@dataclass(frozen=True)
class Cluster:
    """``login``: what MirrorMaker needs to connect, by Kafka's names."""

    client: Client
    login: dict[str, str]

    def write(self, numbers: Sequence[int]) -> None:
        for partition in PARTITIONS:
            values = [b"%d" % n for n in numbers if n % len(PARTITIONS) == partition.partition]
            self.client.send_many("orders", values, partition=partition.partition)

    def read(self, group: str | None = None, topic: str = "orders") -> list[ConsumerRecord]:
        """All committed records by partition, or those that are new to the group."""
        found: list[ConsumerRecord] = []
        with self.client.consumer(
            topic, group=group, offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            consumer.wait_for_assignment()
            ends = consumer.end_offsets()
            while not consumer.reached(ends):
                found += consumer.next_batch(timeout=0.1) or ()
            if group:
                consumer.commit()
        return sorted(found, key=lambda record: record.partition)

    def end(self, topic: str) -> int:
        """How many offsets the topic has, including the ends of transactions."""
        if topic not in [found.name for found in self.client.admin.list_topics()]:
            return 0
        partitions = [TopicPartition(topic, one.partition) for one in PARTITIONS]
        ends = self.client.admin.list_offsets(dict.fromkeys(partitions, -1))
        return sum(end.offset for end in ends.values())

    def offsets(self, group: str) -> dict[TopicPartition, int]:
        found = offsets_if_any(self.client, group)
        return {partition: committed.offset for partition, committed in found.items()}

    @contextmanager
    def writing(self) -> Iterator[None]:
        """Writes transactions meanwhile, of which every third is aborted."""
        done = threading.Event()

        def write() -> None:
            with self.client.producer(transactional_id="shop") as producer:
                for number in itertools.count():
                    if done.wait(0.02):
                        return
                    producer.begin_transaction()
                    for partition in PARTITIONS:
                        producer.send("orders", b"%d" % number, partition=partition.partition)
                    if number % 3:
                        producer.commit_transaction()
                    else:
                        producer.abort_transaction()

        with ThreadPoolExecutor() as threads:
            writer = threads.submit(write)
            try:
                yield
            finally:
                done.set()
            writer.result()

    def setting(self, name: str) -> str | None:
        found = self.client.admin.describe_config(TOPIC, "orders")
        return next(entry.value for entry in found if entry.name == name)


@pytest.fixture
def kafka() -> Iterator[Cluster]:
    cluster = KafkaCluster(brokers=1, settings=FEW, heap="384m", jars=CLASSPATH)
    cluster.start()
    try:
        with Client(cluster.bootstrap) as client:
            login = {"bootstrap.servers": cluster.bootstrap, "security.protocol": "PLAINTEXT"}
            yield Cluster(client, login)
    finally:
        cluster.stop()


@pytest.fixture
def pegel() -> Iterator[Cluster]:
    with (
        LocalCluster(brokers=1, settings={**PATIENT, **FEW}, rights=True, tls=True) as cluster,
        Client(cluster.bootstrap, credentials=cluster.credentials, tls=cluster.authority) as client,
    ):
        user = cluster.credentials
        login = {
            "bootstrap.servers": cluster.bootstrap,
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required "
            f'username="{user.user}" password="{user.password}";',
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": cluster.authority,
        }
        yield Cluster(client, login)
        for record in Cluster(client, login).read(topic="__transaction_state"):
            print(record.timestamp, read_record(Record(record.key or b"", record.value)))


@contextmanager
def mirror(
    old: Cluster, new: Cluster, folder: Path, both_ways: bool = False
) -> Iterator[subprocess.Popen[bytes]]:
    """MirrorMaker with the settings of the manual, except for addresses and users."""
    one_way, changed = re.findall(
        r"^```properties\n(.*?)^```", PAGE.read_text(), re.DOTALL | re.MULTILINE
    )
    logins = [
        f"{at}.{k} = {v}\n" for at, c in (("old", old), ("new", new)) for k, v in c.login.items()
    ]
    properties = folder / "mirror.properties"
    properties.write_text(
        f"{one_way}{changed if both_ways else ''}{ONE_BROKER}{''.join(logins)}"
        f"listeners = http://127.0.0.1:{free_port()}\n"
    )
    assert JAVA is not None
    command = [
        JAVA,
        "-XX:TieredStopAtLevel=1",
        "-XX:+UseSerialGC",
        "-Xmx384m",
        "-Dlog4j2.level=INFO",
        "-cp",
        mirror_maker(),
        "org.apache.kafka.connect.mirror.MirrorMaker",
        str(properties),
    ]
    with (folder / "mirror.log").open("ab") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        yield process
    finally:
        process.kill()
        process.wait()
        print((folder / "mirror.log").read_text())


def contents(records: Sequence[ConsumerRecord]) -> list[tuple[int, int, bytes | None]]:
    return [(record.partition, record.timestamp, record.value) for record in records]


def move(old: Cluster, new: Cluster, folder: Path) -> None:
    """MirrorMaker is killed once; then the group goes on in the new cluster."""
    old.client.admin.alter_config(TOPIC, "orders", {"segment.bytes": 2000000})
    old.write(range(1000))

    with mirror(old, new, folder):
        wait_for_mirror_maker(lambda: new.end("orders") > 0, "records arrive")
    old.write(range(100))
    old.read("billing")
    old.client.admin.alter_config(TOPIC, "orders", {"segment.bytes": 3000000})
    before = contents(old.read())
    with mirror(old, new, folder):
        wait_for_mirror_maker(
            lambda: new.end("orders") >= len(before) and len(new.read()) >= len(before),
            "all records arrive",
        )
        ends = {TopicPartition("orders", r.partition): r.offset + 1 for r in new.read()}
        wait_for_mirror_maker(lambda: new.offsets("billing") == ends, "the group's offsets arrive")
        wait_for_mirror_maker(
            lambda: new.setting("segment.bytes") == "3000000", "a changed setting arrives"
        )
    assert contents(new.read()) == before
    new.write(range(10))
    assert len(new.read("billing")) == 10


def test_a_cluster_moves_from_apache_kafka_to_pegel_and_back(
    kafka: Cluster, pegel: Cluster, tmp_path: Path
) -> None:
    kafka.client.create_topic("orders", partitions=2)
    move(kafka, pegel, tmp_path)
    kafka.client.delete_topic("orders")
    move(pegel, kafka, tmp_path)


def grows(cluster: Cluster, copy: str) -> None:
    before = cluster.end(copy)
    wait_for_mirror_maker(lambda: cluster.end(copy) > before, f"records arrive in {copy}")


def compare(source: Cluster, target: Cluster, copy: str) -> None:
    """Waits until everything has been copied, with the offsets of the group."""
    written = contents(source.read())
    wait_for_mirror_maker(
        lambda: len(target.read(topic=copy)) >= len(written), f"all of {copy} arrives"
    )
    copied = target.read(topic=copy)
    assert contents(copied) == written
    ends = {TopicPartition(copy, record.partition): record.offset + 1 for record in copied}
    wait_for_mirror_maker(
        lambda: ends.items() <= target.offsets("billing").items(), "the offsets arrive"
    )


def test_two_clusters_mirror_each_other_exactly_once(
    kafka: Cluster, pegel: Cluster, tmp_path: Path
) -> None:
    """Programs write to both, and MirrorMaker is killed twice meanwhile."""
    for cluster in kafka, pegel:
        cluster.client.create_topic("orders", partitions=2)
    with kafka.writing(), pegel.writing():
        for _ in range(2):
            with mirror(kafka, pegel, tmp_path, both_ways=True):
                grows(pegel, "old.orders")
                grows(kafka, "new.orders")
    for cluster in kafka, pegel:
        # MirrorMaker writes its offset syncs after its transaction. If a kill came in between, a
        # partition gets no newer sync until it gets another record, as the manual says.
        cluster.write(range(len(PARTITIONS)))
        assert cluster.read("billing")
    with mirror(kafka, pegel, tmp_path, both_ways=True):
        compare(kafka, pegel, "old.orders")
        compare(pegel, kafka, "new.orders")
