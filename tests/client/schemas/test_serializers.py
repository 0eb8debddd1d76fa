"""Our serializers and those of confluent-kafka, with the same registry."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from decimal import Decimal
from itertools import islice
from typing import Any

import jsonschema
import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

import pegel
from dev.support.fake_broker import FakeCluster
from dev.support.schema_registry import SchemaRegistry, schema_registry
from pegel.queues.calls.handler import Handler
from pegel.queues.calls.in_process import InProcess
from pegel.queues.job import Job
from pegel.schemas.framing import message_place, place_bytes
from tests.client.schemas.reading import read
from tests.client.schemas.written import (
    ADDRESS,
    ORDER,
    avro,
    json_schema,
    message_class,
    protobuf,
)
from tests.client.sync.served import served

VALUE = SerializationContext("orders", MessageField.VALUE)
# A record type that contains itself.
NODE = '{"type": "record", "name": "Node", "fields": [{"name": "next", "type": ["null", "Node"]}]}'


@pytest.fixture
def registry() -> Iterator[SchemaRegistry]:
    with schema_registry() as running:
        yield running


def _write(serializer: pegel.TopicSerializer, value: object) -> bytes:
    return serializer.for_topic("orders", "value")(value)


def _order() -> tuple[dict[str, object], dict[str, object]]:
    whole = json.loads(json.dumps(ORDER).replace('"shop.Address"', json.dumps(ADDRESS), 1))
    return whole, {
        "id": 7,
        "to": {"city": "Köln"},
        "note": None,
        "mark": b"\xff",
        "weight": 0.5,
        "at": datetime(2026, 1, 2, tzinfo=UTC),
        "price": Decimal("1.20"),
    }


def test_avro_is_compatible_in_both_directions(registry: SchemaRegistry) -> None:
    schema, value = _order()
    ours = pegel.SchemaRegistry(registry.url)
    written = _write(ours.avro_serializer(json.dumps(schema)), value)
    theirs = avro(registry, schema, value)
    assert written == theirs
    assert ours.avro_deserializer()(theirs) == value
    assert AvroDeserializer(SchemaRegistryClient({"url": registry.url}))(written, VALUE) == value


@pytest.mark.parametrize("schema", ['"bytes"', '{"type": "bytes"}'])
def test_bytes_are_written_unchanged(registry: SchemaRegistry, schema: str) -> None:
    ours = pegel.SchemaRegistry(registry.url)
    theirs = avro(registry, {"type": "bytes"}, b"\x04ab")
    serializer = ours.avro_serializer(schema)
    assert _write(serializer, b"\x04ab")[5:] == theirs[5:]
    assert ours.avro_deserializer()(theirs) == b"\x04ab"
    with pytest.raises(TypeError, match="bytes are expected, not 7"):
        _write(serializer, 7)


def test_avro_with_references(registry: SchemaRegistry) -> None:
    """The schema exists in two subjects, once as the newest version."""
    _, value = _order()
    theirs = avro(registry, ORDER, value, ("shop.Address", ADDRESS))
    ours = pegel.SchemaRegistry(registry.url)
    assert ours.avro_deserializer()(theirs) == value
    assert _write(ours.avro_serializer(), value) == theirs


def _event(name: str, field: str) -> dict[str, object]:
    """Each defines the type Address for itself."""
    fields = [{"name": field, "type": "int"}, {"name": "to", "type": ["null", ADDRESS]}]
    return {"type": "record", "namespace": "shop", "name": name, "fields": fields}


@pytest.mark.parametrize(
    ("schema", "value", "body"),
    [
        (["shop.Paid", "shop.Shipped"], {"parcels": 3, "to": None}, b"\2\6\0"),
        (["shop.Paid", "shop.Shipped"], {"cents": 1, "to": {"city": "K"}}, b"\0\2\2\2K"),
        ("shop.Shipped", {"parcels": 3, "to": None}, b"\6\0"),
        ({"type": "array", "items": "shop.Paid"}, [{"cents": 1, "to": None}], b"\2\2\0\0"),
    ],
)
def test_avro_with_references_at_the_top_level(
    registry: SchemaRegistry, schema: object, value: object, body: bytes
) -> None:
    """Records stay readable when the subjects of the references are soft-deleted."""
    references = []
    for name, field in (("Paid", "cents"), ("Shipped", "parcels")):
        registry.register(name, {"schema": json.dumps(_event(name, field))})
        registry.soft_deleted.add(name)
        references.append({"name": f"shop.{name}", "subject": name, "version": 1})
    registry.register("orders-value", {"schema": json.dumps(schema), "references": references})
    ours = pegel.SchemaRegistry(registry.url)
    data = _write(ours.avro_serializer(), value)
    assert data == b"\0\0\0\0\3" + body
    assert ours.avro_deserializer()(data) == value
    (shown,) = read(registry, data)
    assert json.loads(shown.text) == value


def test_avro_is_converted_to_the_readers_schema(registry: SchemaRegistry) -> None:
    newer = ADDRESS | {"fields": [{"name": "zip", "type": "string", "default": "?"}]}
    ours = pegel.SchemaRegistry(registry.url)
    theirs = avro(registry, ADDRESS, {"city": "Köln"})
    assert ours.avro_deserializer(json.dumps(newer))(theirs) == {"zip": "?"}


def test_json_schema_is_compatible_in_both_directions(registry: SchemaRegistry) -> None:
    schema = {"title": "Address", "type": "object", "required": ["city"]}
    ours = pegel.SchemaRegistry(registry.url)
    theirs = json_schema(registry, schema, {"city": "Köln"})
    for text in (json.dumps(schema), None):
        serializer = ours.json_serializer(text)
        written = _write(serializer, {"city": "Köln"})
        assert written[:5] == theirs[:5]  # the same schema
        client = SchemaRegistryClient({"url": registry.url})
        read = JSONDeserializer(json.dumps(schema), schema_registry_client=client)
        assert read(written, VALUE) == {"city": "Köln"}
        with pytest.raises(jsonschema.ValidationError, match="'city' is a required property"):
            _write(serializer, {})
    assert ours.json_deserializer()(theirs) == {"city": "Köln"}


def test_json_schema_with_a_reference(registry: SchemaRegistry) -> None:
    """Each schema names its version of JSON Schema: older ones have no $anchor."""
    newest = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
    city = newest | {"$defs": {"city": {"$anchor": "city", "type": "string"}}}
    registry.register("city", {"schema": json.dumps(city), "schemaType": "JSON"})
    order = newest | {"properties": {"to": {"$ref": "city.json#city"}}}
    refers = [{"name": "city.json", "subject": "city", "version": 1}]
    registry.register(
        "orders-value", {"schema": json.dumps(order), "schemaType": "JSON", "references": refers}
    )
    serializer = pegel.SchemaRegistry(registry.url).json_serializer()
    assert _write(serializer, {"to": "Köln"})[5:] == '{"to":"Köln"}'.encode()
    with pytest.raises(jsonschema.ValidationError, match="7 is not of type 'string'"):
        _write(serializer, {"to": 7})


@pytest.mark.parametrize("name", ["shop.Address", "shop.Other", "shop.Order", "shop.Order.Line"])
def test_protobuf_is_compatible_in_both_directions(registry: SchemaRegistry, name: str) -> None:
    kind = message_class(name)
    fields = {
        "shop.Address": {"city": "Köln"},
        "shop.Other": {"x": 1},
        "shop.Order.Line": {"count": 2},
        "shop.Order": {"order_id": 1, "items": ["a"], "to": {"city": "Köln"}},
    }[name]
    ours = pegel.SchemaRegistry(registry.url)
    written = _write(ours.protobuf_serializer(kind), kind(**fields))
    theirs = protobuf(registry, name, **fields)
    assert written == theirs
    assert ours.protobuf_deserializer(kind)(theirs) == kind(**fields)
    client = SchemaRegistryClient({"url": registry.url})
    assert ProtobufDeserializer(kind, {}, client)(written, VALUE) == kind(**fields)


@pytest.mark.parametrize("place", [[0], [1], [0, 0], [63, 64], [8191, 8192, 3]])
def test_message_indexes(place: list[int]) -> None:
    assert message_place(place_bytes(place) + b"data") == (place, b"data")


def test_producers_and_consumers(registry: SchemaRegistry) -> None:
    """The keys and values of each topic have their own subjects, which are looked up once."""
    ours = pegel.SchemaRegistry(registry.url)
    address = json.dumps(ADDRESS)
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        for topic in ("a", "b"):
            client.create_topic(topic)
        with client.producer(
            key_serializer=ours.avro_serializer('"string"'),
            value_serializer=ours.avro_serializer(address),
        ) as producer:
            for topic in ("a", "b"):
                producer.send(topic, {"city": "1"}, key="k")
                producer.send_soon(topic, {"city": "2"}, key="k")
                producer.send_many(topic, [{"city": "3"}, None], keys=["k", None])
        subjects = [f"/subjects/{t}-{f}/versions" for t in "ab" for f in ("value", "key")]
        assert [path for path in registry.asked if path.endswith("versions")] == subjects
        before = len(registry.asked)
        with client.consumer(
            "a",
            "b",
            offset_reset="earliest",
            key_deserializer=ours.avro_deserializer(),
            value_deserializer=ours.avro_deserializer(),
        ) as consumer:
            found = [(record.key, record.value) for record in islice(consumer, 8)]
        assert (
            found
            == [("k", {"city": "1"}), ("k", {"city": "2"}), ("k", {"city": "3"}), (None, None)] * 2
        )
        assert len(registry.asked) == before + 2


def test_schema_ids_in_headers(registry: SchemaRegistry) -> None:
    """A topic can have both forms, as it does while its producers are switched."""
    ours = pegel.SchemaRegistry(registry.url)
    line = message_class("shop.Order.Line")
    formats = {
        "avro": (ours.avro_deserializer(), {"city": "Köln"}),
        "json": (ours.json_deserializer(), {"city": "Köln"}),
        "protobuf": (ours.protobuf_deserializer(line), line(count=2)),
    }
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        for topic, (deserializer, value) in formats.items():
            client.create_topic(topic)
            for headers in ([], None):
                if topic == "avro":
                    data = avro(registry, ADDRESS, value, headers=headers)
                elif topic == "json":
                    data = json_schema(registry, {"title": "A"}, value, headers)
                else:
                    data = protobuf(registry, "shop.Order.Line", headers, count=2)
                for_key = [("__key_schema_id", told) for _, told in headers or ()]
                client.send(topic, data, key=data, headers=[*(headers or ()), *for_key])
            with client.consumer(
                topic,
                offset_reset="earliest",
                key_deserializer=deserializer,
                value_deserializer=deserializer,
            ) as consumer:
                assert [(r.key, r.value) for r in islice(consumer, 2)] == [(value, value)] * 2


async def test_a_worker_finds_the_schema_id_in_a_header(registry: SchemaRegistry) -> None:
    headers: list[tuple[str, bytes | None]] = []
    data = avro(registry, ADDRESS, {"city": "Köln"}, headers=headers)
    deserializer = pegel.SchemaRegistry(registry.url).avro_deserializer()
    job = Job("t", uuid.UUID(int=1), 0, 0, 0, None, data, tuple(headers), 1)
    values: list[object] = []
    handler = Handler(lambda job: values.append(job.value), deserializer)
    assert await InProcess(handler, None).attempt(job) is None
    assert values == [{"city": "Köln"}]


@pytest.mark.parametrize("status", [408, 429, 500, 502, 503, 504])
def test_a_busy_registry_is_asked_again(
    registry: SchemaRegistry, status: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.schemas.registry._RETRY_PAUSES", (0.0, 0.0))
    monkeypatch.setattr("pegel.schemas.registry.TIMEOUT", 120.0)
    ours = pegel.SchemaRegistry(registry.url)
    registry.fails_with = [status] * 2
    data = _write(ours.avro_serializer('"int"'), 7)
    registry.fails_with = [status] * 2
    assert ours.avro_deserializer()(data) == 7
    registry.fails_with = [status] * 3
    with pytest.raises(pegel.SchemaRegistryError, match=str(status)) as caught:
        ours.avro_deserializer()(data)
    assert caught.value.retriable


def test_schemas_that_cannot_be_registered(registry: SchemaRegistry) -> None:
    ours = pegel.SchemaRegistry(registry.url)
    strict = ours.avro_serializer(json.dumps(ADDRESS), register=False, subject="addresses")
    with pytest.raises(pegel.SchemaRegistryError, match="has no such schema") as caught:
        _write(strict, {"city": "Köln"})
    assert not caught.value.retriable
    registry.register("addresses", {"schema": json.dumps(ADDRESS)})
    assert _write(strict, {"city": "Köln"})[:5] == b"\0\0\0\0\1"
    registry.is_strict = True
    with pytest.raises(pegel.SchemaRegistryError, match="The new schema is incompatible"):
        _write(ours.avro_serializer('"string"', subject="addresses"), "")


def test_a_registry_that_does_not_respond(registry: SchemaRegistry) -> None:
    """The records are valid and can be read later, without a timeout for each."""
    data = avro(registry, ADDRESS, {"city": "Köln"})
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send_many("t", [data] * 100 + [b"no schema"])
        read = pegel.SchemaRegistry(registry.url).avro_deserializer()
        registry.is_away = True
        registry.asked.clear()
        with client.consumer("t", offset_reset="earliest", value_deserializer=read) as consumer:
            *good, bad = islice(consumer, 101)
            for record in good:
                with pytest.raises(pegel.DeserializationError, match="registry") as caught:
                    print(record.value)
                assert caught.value.retriable
                assert isinstance(caught.value.__cause__, pegel.SchemaRegistryError)
            assert len(registry.asked) < 30  # three attempts each time
            with pytest.raises(pegel.DeserializationError, match="without a schema reg") as caught:
                print(bad.value)
            assert not caught.value.retriable


def test_a_registry_that_takes_longer_than_its_failures_are_remembered(
    registry: SchemaRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise the keys' schemas would be requested again after the values', and so on."""
    monkeypatch.setattr("pegel.schemas.serializers._ASK_AGAIN", 0.0)
    data = avro(registry, ADDRESS, {"city": "Köln"})
    ours = pegel.SchemaRegistry(registry.url)
    registry.is_away = True
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send("t", data, key=data)
        with client.consumer(
            "t",
            offset_reset="earliest",
            key_deserializer=ours.avro_deserializer(),
            value_deserializer=ours.avro_deserializer(),
        ) as consumer:
            batch = consumer.next_batch(timeout=60)
            assert batch is not None
            with pytest.raises(pegel.DeserializationError, match="registry"):
                print(batch.keys)


def _silence(registry: SchemaRegistry) -> None:
    registry.answers.clear()
    registry.asked.clear()


async def _answer(registry: SchemaRegistry) -> None:
    """Let it answer once it has been asked, which needs an event loop that is not blocked."""
    while not registry.asked:
        await asyncio.sleep(0.001)
    registry.answers.set()


async def test_the_event_loop_does_not_wait_for_the_registry(
    registry: SchemaRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.schemas.registry.TIMEOUT", 120.0)
    ours = pegel.SchemaRegistry(registry.url)

    async def write(client: pegel.AsyncClient, **options: Any) -> None:
        serializer = ours.avro_serializer('"int"')
        _silence(registry)
        async with client.producer(value_serializer=serializer, **options) as producer:
            answer = asyncio.create_task(_answer(registry))
            many = producer.send_many("t", [10, 11], partition=0)
            await asyncio.gather(*(producer.send("t", i, partition=0) for i in range(10)), many)
            await answer

    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        await write(client)
        await write(client, interceptors=[pegel.ProducerInterceptor()])
        _silence(registry)
        async with client.consumer(
            "t", offset_reset="earliest", value_deserializer=ours.avro_deserializer()
        ) as consumer:
            assert await consumer.next_batch(timeout=0.05) is None
            answer = asyncio.create_task(_answer(registry))
            found = [(await anext(consumer)).value for _ in range(24)]
            assert found == [*range(12), *range(12)]
            await answer


async def test_a_consumer_that_waits_for_the_registry_can_be_stopped(
    registry: SchemaRegistry, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pegel.schemas.registry.TIMEOUT", 120.0)
    data = avro(registry, ADDRESS, {"city": "Köln"})
    _silence(registry)

    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        await client.send("t", data)
        read = pegel.SchemaRegistry(registry.url).avro_deserializer()
        async with client.consumer(
            "t", offset_reset="earliest", value_deserializer=read
        ) as consumer:
            waiting = asyncio.create_task(consumer.next_batch())
            while not registry.asked:
                await asyncio.sleep(0.001)
            consumer.stop()
            assert await waiting is None
            registry.answers.set()


def test_missing_keys_and_values_need_no_schema(registry: SchemaRegistry) -> None:
    address = pegel.SchemaRegistry(registry.url).avro_serializer(json.dumps(ADDRESS))
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(key_serializer=address, value_serializer=address) as producer:
            producer.send("t", {"city": "Köln"})
            assert [path for path in registry.asked if "key" in path] == []
            registry.is_away = True
            producer.send("t", None)
            producer.send_many("t", [None], keys=[None])
            with pytest.raises(pegel.SchemaRegistryError):
                producer.send("t", None, key={"city": "Köln"})
            registry.is_away = False
            producer.send("t", None, key={"city": "Köln"})


def test_deeply_nested_data_does_not_crash_the_process(registry: SchemaRegistry) -> None:
    ours = pegel.SchemaRegistry(registry.url)
    begin = _write(ours.avro_serializer(NODE), {"next": {"next": None}})
    read = ours.avro_deserializer()
    assert read(begin) == {"next": {"next": None}}
    with pytest.raises(RecursionError):
        read(begin[:5] + b"\2" * 100_000 + b"\0")


def test_other_errors(registry: SchemaRegistry) -> None:
    ours = pegel.SchemaRegistry(registry.url)
    with pytest.raises(ValueError, match="written with a schema for JSON, not for Avro"):
        ours.avro_deserializer()(json_schema(registry, {"title": "A"}, {}))
    with pytest.raises(pegel.SchemaRegistryError, match="has a schema for JSON, not AVRO"):
        _write(ours.avro_serializer(), {})
    with pytest.raises(TypeError, match="a Address is expected, not 'Köln'"):
        _write(ours.protobuf_serializer(message_class("shop.Address")), "Köln")
    with pytest.raises(ValueError, match="write https://"):
        pegel.SchemaRegistry("localhost:8081")


@pytest.mark.process
def test_without_the_packages() -> None:
    code = (
        "import sys; sys.modules['fastavro'] = sys.modules['jsonschema'] = None\n"
        "import pegel; registry = pegel.SchemaRegistry('http://localhost:1')\n"
        "for name in 'avro_serializer', 'avro_deserializer', 'json_serializer':\n"
        "    try: getattr(registry, name)()\n"
        "    except ImportError as error: print(error.__notes__)"
    )
    found = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True
    ).stdout
    assert found.count("pip install avro fastavro") == 3
