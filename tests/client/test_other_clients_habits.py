"""The client takes what users of confluent-kafka and kafka-python give it."""

import asyncio
from dataclasses import dataclass
from datetime import UTC, date, datetime
from decimal import Decimal
from enum import Enum
from itertools import islice
from unittest.mock import create_autospec
from uuid import UUID

import pytest

import pegel
from dev.support.node import unhurried_node
from pegel.text.parsing.addresses import write_address
from tests.client.sync.served import served

WHEN = datetime(2040, 1, 2, 3, 4, 5, tzinfo=UTC)


class Stamp(pegel.ProducerInterceptor):
    def on_send(self, record):
        assert record.headers == [("shop", "Köln".encode()), ("none", None)]
        return record


@pytest.mark.parametrize(
    "options", [{}, {"interceptors": [Stamp()]}, {"partitioner": lambda key, _: key.count(b"x")}]
)
def test_text_and_a_dict_of_headers_are_written_in_every_way(options, caplog):
    headers = {"shop": "Köln", "none": None}
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=1)
        with client.producer(**options) as producer:
            producer.send("t", "€", key="ä", headers=headers, timestamp=WHEN)
            for _ in range(5):
                producer.send_soon("t", "€", key="ä", headers=headers)
            producer.send_many("t", ["€", "€".encode()], keys=["ä", "ä"], headers=[headers] * 2)
        with client.consumer("t", offset_reset="earliest") as consumer:
            records = list(islice(consumer, 8))
    expected = "ä".encode(), "€".encode(), (("shop", "Köln".encode()), ("none", None))
    assert {(record.key, record.value, tuple(record.headers)) for record in records} == {expected}
    assert records[0].timestamp == 1000 * WHEN.timestamp()
    assert "on_send" not in caplog.text


def test_to_json_writes_the_usual_types():
    @dataclass
    class Order:
        id: UUID
        price: Decimal
        times: list

    order = Order(UUID(int=1), Decimal("0.10"), [WHEN, date(2040, 1, 2)])
    assert pegel.from_json(pegel.to_json({"order": order}))["order"] == {
        "id": "00000000-0000-0000-0000-000000000001",
        "price": "0.10",
        "times": ["2040-01-02T03:04:05+00:00", "2040-01-02"],
    }


def test_to_json_writes_the_value_of_an_enum():
    assert pegel.to_json([Enum("State", {"PAID": "paid"}).PAID]) == b'["paid"]'


def test_the_variable_names_the_cluster_unless_an_address_is_given(monkeypatch):
    with served() as named, served() as given:
        monkeypatch.setenv("PEGEL_BOOTSTRAP", named.bootstrap)
        with pegel.Client() as first, pegel.Client(given.bootstrap) as second:
            first.create_topic("first")
            second.create_topic("second")
        assert (list(named.topics), list(given.topics)) == (["first"], ["second"])


@pytest.mark.parametrize("kind", [pegel.Client, pegel.AsyncClient])
@pytest.mark.parametrize(
    ("method", "name", "advice"),
    [
        ("consumer", "group_id", "use group$"),
        ("consumer", "auto.offset.reset", "use offset_reset"),
        ("consumer", "session_timeout_ms", "use session_timeout, in seconds"),
        ("producer", "linger.ms", "use linger_ms"),
        ("producer", "colour", "unexpected keyword argument 'colour'"),
        ("send", "timestamp_ms", "use timestamp$"),
        ("send", "on_delivery", "send_soon"),
        ("create_topic", "num_partitions", "use partitions"),
        ("__init__", "bootstrap_servers", "use bootstrap$"),
        ("__init__", "sasl_plain_username", "credentials"),
    ],
)
def test_another_clients_argument_gets_our_name(kind, method, name, advice):
    with pytest.raises(TypeError, match=advice):
        asyncio.run(getattr(kind, method)(None, **{name: 1}))


async def test_a_mock_of_the_client_can_be_awaited():
    client = create_autospec(pegel.AsyncClient, instance=True)
    await client.create_topic("t")
    client.create_topic.assert_awaited_once_with("t")


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"group": "g", "group_protocol": "consumer"},
        {"group": "g", "group_protocol": "classic", "offset_reset": "latest"},
    ],
)
async def test_a_consumer_may_start_before_its_topic(options):
    async with unhurried_node() as node:
        await node.create("early")
        bootstrap = write_address(*node.node.addresses.client)
        async with (
            pegel.AsyncClient(bootstrap) as client,
            client.consumer("early", "late", wait_for_topic=True, **options) as consumer,
        ):
            await client.send("early", "first")
            assert (await anext(consumer)).value == b"first"
            async with pegel.AsyncClient(bootstrap) as other:
                await other.create_topic("late", partitions=1)
                await other.send("late", "second")
            assert (await asyncio.wait_for(anext(consumer), 60)).value == b"second"


@pytest.mark.parametrize("options", [{}, {"group": "g"}])
async def test_a_consumer_without_its_topic_says_how_to_wait_for_it(options):
    async with unhurried_node() as node:
        bootstrap = write_address(*node.node.addresses.client)
        async with pegel.AsyncClient(bootstrap) as client:
            with pytest.raises(pegel.TopicNotFoundError, match=r"'late'.* wait_for_topic=True$"):
                async with client.consumer("late", **options):
                    pass


@pytest.mark.parametrize("options", [{}, {"group": "g", "group_protocol": "classic"}])
async def test_a_waiting_pattern_finds_its_first_topic_before_the_usual_look(options, monkeypatch):
    monkeypatch.setattr("pegel.consumer.topics._LOOK_AGAIN", 3600.0)
    async with unhurried_node() as node:
        bootstrap = write_address(*node.node.addresses.client)
        settings = pegel.ClientOptions(metadata_max_age=3600.0)
        async with (
            pegel.AsyncClient(bootstrap, options=settings) as client,
            client.consumer("^late", wait_for_topic=True, **options) as consumer,
        ):
            await consumer.wait_for_assignment()
            await client.create_topic("late-1", partitions=1)
            await client.send("late-1", "first")
            assert (await asyncio.wait_for(anext(consumer), 60)).value == b"first"
