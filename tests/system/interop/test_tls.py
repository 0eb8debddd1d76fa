"""Other clients with a TLS cluster, with authentication and their own certificates."""

from __future__ import annotations

import asyncio
import ssl
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from confluent_kafka import Consumer, Producer
from kafka import KafkaConsumer, KafkaProducer

import pegel
from dev.support.certificates import ALICE, AUTHORITY, prepare
from dev.support.kafka_jars import CLASSPATH
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from tests.system.interop.members import leave
from tests.system.interop.reading import read_values

pytestmark = [pytest.mark.interop, pytest.mark.process]
VALUES = [b"%d" % i * 10_000 for i in range(20)]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    directory = prepare(tmp_path_factory.mktemp("encrypted") / "data", 3)
    settings = PATIENT | {"ssl.client.auth": "required"}
    with LocalCluster(3, directory, settings, sasl=True, tls=True) as cluster:
        yield cluster


def confluent(cluster: LocalCluster, topic: str) -> list[bytes]:
    settings = {
        "bootstrap.servers": cluster.bootstrap,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": AUTHORITY,
        "ssl.certificate.location": ALICE,
        "ssl.key.location": ALICE,
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "admin",
        "sasl.password": cluster.credentials.password,
    }
    producer = Producer(settings)
    for value in VALUES:
        producer.produce(topic, value)
    assert producer.flush(180) == 0
    reader = Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest"})
    reader.subscribe([topic])
    found = read_values(reader, len(VALUES))
    reader.close()
    return found


def kafka_python(cluster: LocalCluster, topic: str) -> list[bytes]:
    settings = {
        "bootstrap_servers": cluster.bootstrap.split(","),
        "security_protocol": "SASL_SSL",
        "ssl_cafile": AUTHORITY,
        "ssl_certfile": ALICE,
        "ssl_keyfile": ALICE,
        "sasl_mechanism": "SCRAM-SHA-512",
        "sasl_plain_username": "admin",
        "sasl_plain_password": cluster.credentials.password,
    }
    producer = KafkaProducer(**settings)
    for value in VALUES:
        producer.send(topic, value)
    producer.flush(timeout=180)
    producer.close()
    reader = KafkaConsumer(
        topic, group_id=topic, auto_offset_reset="earliest", consumer_timeout_ms=180_000, **settings
    )
    found = [record.value for _, record in zip(VALUES, reader, strict=False)]
    reader.close()
    return found


def aiokafka(cluster: LocalCluster, topic: str) -> list[bytes]:
    async def main() -> list[bytes]:
        context = ssl.create_default_context(cafile=AUTHORITY)
        context.load_cert_chain(ALICE)
        settings = {
            "bootstrap_servers": cluster.bootstrap,
            "security_protocol": "SASL_SSL",
            "ssl_context": context,
            "sasl_mechanism": "PLAIN",
            "sasl_plain_username": "admin",
            "sasl_plain_password": cluster.credentials.password,
        }
        producer = AIOKafkaProducer(**settings)
        await producer.start()
        for value in VALUES:
            await producer.send_and_wait(topic, value)
        await producer.stop()
        reader = AIOKafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **settings)
        await reader.start()
        found = [(await asyncio.wait_for(reader.getone(), 180)).value for _ in VALUES]
        await leave(reader)
        return found

    return asyncio.run(main())


def own(cluster: LocalCluster, topic: str) -> list[bytes]:
    tls = pegel.Tls(ca=AUTHORITY, certificate=ALICE)
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials, tls=tls) as client:
        client.send_many(topic, VALUES)
        with client.consumer(topic, group=topic, offset_reset="earliest") as consumer:
            found: list[bytes] = []
            while len(found) < len(VALUES):
                found += [record.value or b"" for record in consumer.next_batch()]
            return found


@pytest.mark.ci
@pytest.mark.parametrize("play", [confluent, kafka_python, aiokafka, own], ids=lambda p: p.__name__)
def test_records_are_written_and_read(
    play: Callable[[LocalCluster, str], list[bytes]], cluster: LocalCluster
) -> None:
    tls = pegel.Tls(ca=AUTHORITY, certificate=ALICE)
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials, tls=tls) as client:
        client.create_topic(play.__name__, partitions=1, replication=3)
    assert play(cluster, play.__name__) == VALUES


@pytest.mark.nightly
@pytest.mark.java
def test_kafkas_console_tools_accept_a_properties_file(
    cluster: LocalCluster, tmp_path: Path
) -> None:
    file = tmp_path / "client.properties"
    file.write_text(
        "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
        f'username="admin" password="{cluster.credentials.password}";\n'
        f"ssl.truststore.type=PEM\nssl.truststore.location={AUTHORITY}\n"
        f"ssl.keystore.type=PEM\nssl.keystore.location={ALICE}\n"
    )

    def tool(name: str, *arguments: str, stdin: bytes = b"") -> bytes:
        done = subprocess.run(
            [
                "java",
                "-cp",
                CLASSPATH,
                f"org.apache.kafka.tools.{name}",
                *arguments,
                "--bootstrap-server",
                cluster.bootstrap,
            ],
            input=stdin,
            capture_output=True,
            timeout=100,
            check=False,
        )
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout

    tool("TopicCommand", "--create", "--topic", "java", "--command-config", str(file))
    tool("ConsoleProducer", "--topic", "java", "--command-config", str(file), stdin=b"one\ntwo\n")
    read = ["--topic", "java", "--from-beginning", "--max-messages", "2"]
    found = tool("consumer.ConsoleConsumer", *read, "--command-config", str(file))
    assert found == b"one\ntwo\n"
