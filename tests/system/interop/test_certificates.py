"""Other clients with a certificate are users, with that user's ACLs."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

import pegel
from dev.support.certificates import ALICE, AUTHORITY, NODE, prepare
from dev.support.kafka_jars import CLASSPATH
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.interop, pytest.mark.process]

SETTINGS = {
    "ssl.client.auth": "required",
    "ssl.principal.mapping.rules": "RULE:^CN=(alice)$/$1/U,DEFAULT",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:CN=node",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    """ALICE has all rights on the topic `hers`, and none on another one."""
    directory = prepare(tmp_path_factory.mktemp("certified") / "data", 2)
    with LocalCluster(2, directory, SETTINGS, tls=True) as cluster:
        tls = pegel.Tls(ca=AUTHORITY, certificate=NODE)
        with pegel.Client(cluster.bootstrap, tls=tls) as admin:
            for topic in ("hers", "other"):
                admin.create_topic(topic, partitions=1, replication=2)
            admin.admin.allow("ALICE", "all", topic="hers")
            admin.admin.allow("ALICE", "all", group="hers")
        yield cluster


@pytest.mark.ci
def test_confluent(cluster: LocalCluster) -> None:
    settings = {
        "bootstrap.servers": cluster.bootstrap,
        "security.protocol": "SSL",
        "ssl.ca.location": AUTHORITY,
        "ssl.certificate.location": ALICE,
        "ssl.key.location": ALICE,
    }
    errors: dict[str, object] = {}
    producer = Producer(settings)
    for topic in ("hers", "other"):
        producer.produce(topic, b"1", on_delivery=lambda e, m: errors.update({m.topic(): e}))
    assert producer.flush(180) == 0
    assert errors["hers"] is None
    assert "TOPIC_AUTHORIZATION_FAILED" in repr(errors["other"])
    reader = Consumer({**settings, "group.id": "hers", "auto.offset.reset": "earliest"})
    reader.subscribe(["hers"])
    message = reader.poll(180)
    assert message is not None
    assert message.value() == b"1"
    reader.close()


@pytest.mark.nightly
@pytest.mark.java
def test_kafkas_console_producer(cluster: LocalCluster, tmp_path: Path) -> None:
    file = tmp_path / "client.properties"
    file.write_text(
        f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={AUTHORITY}\n"
        f"ssl.keystore.type=PEM\nssl.keystore.location={ALICE}\n"
    )
    for topic, refused in (("hers", False), ("other", True)):
        done = subprocess.run(
            [
                "java",
                "-cp",
                CLASSPATH,
                "org.apache.kafka.tools.ConsoleProducer",
                "--topic",
                topic,
                "--command-config",
                str(file),
                "--bootstrap-server",
                cluster.bootstrap,
            ],
            input=b"java\n",
            capture_output=True,
            timeout=100,
            check=False,
        )
        assert (b"TopicAuthorizationException" in done.stderr + done.stdout) == refused, done
