"""Topics that demand the fencing token of a lock, written to by ordinary clients."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Iterator

import confluent_kafka
import pytest

import pegel
from dev.support.node import RawClient
from dev.support.processes import WAIT
from pegel.testing import LocalCluster
from pegel.text.parsing.addresses import parse_address
from tests.addons.locks.broker.state_requests import enter, leave
from tests.system.interop.java_tools import tool

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.ci]


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=1) as cluster:
        yield cluster


@pytest.fixture
def topic(cluster: LocalCluster) -> str:
    """It demands the token of a lock with the same name."""
    name = f"fenced-{uuid.uuid4().hex[:10]}"
    with pegel.Client(cluster.bootstrap) as client:
        client.create_topic(name, partitions=1, config={"fencing.lock": name})
    return name


@pytest.fixture
def tokens(cluster: LocalCluster, topic: str) -> tuple[int, int]:
    """The tokens of a former owner of the lock, and of its successor."""

    async def hand_over() -> tuple[int, int]:
        connection = await asyncio.open_connection(*parse_address(cluster.bootstrap))
        client = RawClient(*connection)
        first, old = await enter(client, topic)
        await leave(client, first)
        _, new = await enter(client, topic)
        client.close()
        return old, new

    return asyncio.run(hand_over())


def written(cluster: LocalCluster, topic: str) -> list[bytes | None]:
    with (
        pegel.Client(cluster.bootstrap) as client,
        client.consumer(topic, offset_reset="earliest", isolation="read_committed") as consumer,
    ):
        batch = consumer.next_batch(timeout=WAIT)
        return [] if batch is None else [*batch.values]


def header(token: int) -> list[tuple[str, bytes]]:
    return [("fencing-token", b"%d" % token)]


def test_pegels_client(cluster: LocalCluster, topic: str, tokens: tuple[int, int]) -> None:
    old, new = tokens
    with pegel.Client(cluster.bootstrap) as client:
        with pytest.raises(
            pegel.RecordFencedError, match=f"not stored: the token {old} is not that"
        ):
            client.send(topic, b"late", headers=header(old))
        with pytest.raises(pegel.BrokerError) as without:
            client.send(topic, b"without a token")
        assert not isinstance(without.value, pegel.RecordFencedError)
        client.send(topic, b"in time", headers=header(new))
    assert written(cluster, topic) == [b"in time"]


@pytest.mark.parametrize("codec", ["none", "zstd"])
def test_librdkafka_goes_on_after_a_refusal(
    cluster: LocalCluster, topic: str, tokens: tuple[int, int], codec: str
) -> None:
    old, new = tokens
    errors = []
    producer = confluent_kafka.Producer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "enable.idempotence": True,
            "log_level": 0,
            "compression.type": codec,
        }
    )
    for value, token in ((b"late", old), (b"in time", new)):
        producer.produce(
            topic, value, headers=header(token), callback=lambda error, _: errors.append(error)
        )
        assert producer.flush(180) == 0
    assert errors[0].code() == confluent_kafka.KafkaError.INVALID_RECORD
    assert errors[1] is None
    assert written(cluster, topic) == [b"in time"]


def test_a_refusal_aborts_a_transaction(
    cluster: LocalCluster, topic: str, tokens: tuple[int, int]
) -> None:
    """librdkafka also fails the next one, as with every record that Kafka finds invalid."""
    old, new = tokens
    producer = confluent_kafka.Producer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "transactional.id": topic,
            "log_level": 0,
        }
    )
    producer.init_transactions(180)
    errors = []
    for value, token in ((b"late", old), (b"next", new), (b"in time", new)):
        producer.begin_transaction()
        producer.produce(topic, value, headers=header(token))
        try:
            producer.commit_transaction(180)
        except confluent_kafka.KafkaException as error:
            errors.append(error.args[0].code())
            producer.abort_transaction(180)
    assert errors[0] == confluent_kafka.KafkaError.INVALID_RECORD
    assert written(cluster, topic)[-1] == b"in time"
    assert b"late" not in written(cluster, topic)


@pytest.mark.nightly
@pytest.mark.java
def test_javas_client(cluster: LocalCluster, topic: str, tokens: tuple[int, int]) -> None:
    def write(token: int) -> None:
        tool(
            "ConsoleProducer",
            "--bootstrap-server",
            cluster.bootstrap,
            "--topic",
            topic,
            "--sync",
            "--reader-property",
            "parse.headers=true",
            lines=f"fencing-token:{token}\t{token}\n",
        )

    old, new = tokens
    with pytest.raises(AssertionError, match=f"InvalidRecordException: Fenced: the token {old} is"):
        write(old)
    write(new)
    assert written(cluster, topic) == [b"%d" % new]
