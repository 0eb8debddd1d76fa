"""Serializers and deserializers given by the user, in both clients."""

from __future__ import annotations

import asyncio
import pickle
from datetime import datetime, timedelta
from decimal import Decimal
from itertools import islice
from types import SimpleNamespace

import msgpack
import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from pegel import from_json, from_msgpack, to_json, to_msgpack
from tests.client.sync.served import served

# A record that cannot be deserialized, between two that can.
WRITTEN = [b'{"id": 1}', b"{", b'{"id": 3}']


def _to_int(text: bytes) -> int:
    return int(text)


def test_records_are_read_as_they_were_whatever_way_they_are_written() -> None:
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(key_serializer=str.encode, value_serializer=to_json) as producer:
            producer.send_soon("t", {"n": 0}, key="ä")  # the first one waits for the topic
            producer.send_soon("t", {"n": 1}, key="b")
            producer.send("t", {"n": 2}, key="c")
            producer.send_many("t", [{"n": 3}, None], keys=["d", None])
            producer.send_many_soon("t", [{"n": 5}])
        with client.consumer(
            "t",
            offset_reset="earliest",
            key_deserializer=bytes.decode,
            value_deserializer=from_json,
        ) as consumer:
            records = list(islice(consumer, 6))
        assert [record.key for record in records] == ["ä", "b", "c", "d", None, None]
        assert [record.value for record in records] == [
            {"n": 0},
            {"n": 1},
            {"n": 2},
            {"n": 3},
            None,
            {"n": 5},
        ]
        assert pickle.loads(pickle.dumps(records)) == records


def test_each_record_is_serialized_once() -> None:
    given: list[int] = []

    def count(value: int) -> bytes:
        given.append(value)
        return b"%d" % value

    async def write(cluster: FakeCluster) -> None:
        async with (
            pegel.AsyncClient(cluster.bootstrap) as client,
            client.producer(value_serializer=count) as producer,
        ):
            for number in range(5, 10):
                await producer.send_soon("t", number)

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(value_serializer=count) as producer:
            for number in range(5):
                producer.send_soon("t", number)
        asyncio.run(write(cluster))
        assert given == list(range(10))


def test_a_loop_continues_after_a_record_that_cannot_be_deserialized() -> None:
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send_many("t", WRITTEN, keys=[b"1", b"2", b"x"])
        read: list[object] = []
        told: list[list[str]] = []
        with client.consumer(
            "t",
            group="g",
            offset_reset="earliest",
            key_deserializer=_to_int,
            value_deserializer=from_json,
        ) as consumer:
            for record in islice(consumer, 3):
                try:
                    read.append(record.value)
                    read.append(record.key)
                except pegel.DeserializationError as error:
                    read.append((error.topic, error.partition, error.offset, error.data))
                    told.append(str(error).split(":")[:2])
                    shown = repr(record)
            consumer.commit()
        assert read == [{"id": 1}, 1, ("t", 0, 1, b"{"), {"id": 3}, ("t", 0, 2, b"x")]
        assert told == [
            ["t-0, offset 1", " the value is unreadable"],
            ["t-0, offset 2", " the key is unreadable"],
        ]
        assert shown == "ConsumerRecord(topic='t', partition=0, offset=2, unreadable)"
        assert client.admin.group_offsets("g")[pegel.TopicPartition("t", 0)].offset == 3


async def test_columns_of_batches_are_deserialized_too() -> None:
    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        await client.send_many("t", WRITTEN, keys=[b"1", None, b"3"], partition=0)
        async with client.consumer(
            "t", offset_reset="earliest", key_deserializer=_to_int, value_deserializer=from_json
        ) as consumer:
            batch = await consumer.next_batch()
            assert batch is not None
            assert batch.keys == [1, None, 3]
            with pytest.raises(pegel.DeserializationError, match="t-0, offset 1: the value"):
                _ = batch.values
            assert [record.key for record in batch] == [1, None, 3]


def test_an_error_in_a_serializer_is_raised_by_the_call() -> None:
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(value_serializer=to_json) as producer:
            for send in (producer.send, producer.send_soon):
                with pytest.raises(TypeError, match="JSON cannot represent the type set") as caught:
                    send("t", {1})
                assert caught.value.__notes__ == ["while serializing a record for t"]
            with pytest.raises(ValueError, match="JSON") as refused:
                producer.send_many("t", [1, float("nan")])
            assert refused.value.__notes__ == ["while serializing value 1 of a call, for t"]
        number = client.producer(value_serializer=abs)
        with number, pytest.raises(TypeError, match="a value must be bytes or text, not int"):
            number.send("t", 1)


def test_mistakes_are_reported_at_once() -> None:
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        with pytest.raises(TypeError, match="key_serializer must be a function"):
            client.producer(key_serializer="json")  # type: ignore[arg-type]
        with pytest.raises(TypeError, match="value_deserializer must be a function"):
            client.consumer("t", value_deserializer="json")  # type: ignore[arg-type]


@pytest.mark.parametrize("value", [None, 1.5, "ä", [1, {"a": True}]])
def test_formats(value: object) -> None:
    assert from_json(to_json(value)) == value
    assert from_msgpack(to_msgpack(value)) == value


def _numpy(name, kind, text, item):
    """A stand-in for a scalar of NumPy."""
    members = {"__module__": "numpy", "ndim": 0, "dtype": SimpleNamespace(kind=kind, name=name)}
    return type(name, (), members | {"__str__": lambda _: text, "tolist": lambda _: item})()


class NaT(datetime):
    def __ne__(self, other):
        return True


class Model:
    def model_dump(self, mode):
        return {"mode": mode}


@pytest.mark.parametrize(
    ("value", "written"),
    [
        (_numpy("int64", "i", "7", 7), b"7"),
        (_numpy("bool", "b", "True", True), b"true"),
        (_numpy("float32", "f", "0.1", 0.10000000149), b"0.1"),
        (_numpy("datetime64", "M", "2026-01-02", 1), b'"2026-01-02"'),
        (_numpy("datetime64", "M", "NaT", None), b"null"),
        (NaT(1, 1, 1), b"null"),
        (Model(), b'{"mode":"json"}'),
    ],
    ids=lambda value: type(value).__name__,
)
def test_json_writes_the_values_of_data_libraries(value, written):
    assert to_json(value) == written


@pytest.mark.parametrize(
    ("value", "remedy"),
    [
        (b"", "decode"),
        (Decimal("NaN"), "pass None"),
        (type("Model", (), {"model_dump": lambda self, mode: int(None)})(), "model_dump"),
        ({1}, "sorted"),
        (timedelta(1), "total_seconds"),
        (float("nan"), "pass None"),
        ({(1, 2): 3}, "convert the keys"),
        (["\ud800"], "half of a character"),
        (Model, "convert it to a dict"),
    ],
)
def test_what_json_refuses_gets_a_remedy(value, remedy):
    with pytest.raises((TypeError, ValueError), match=remedy):
        to_json(value)


@pytest.mark.parametrize("key", [42, -1, 2**64 - 1, 1.5, None, True, b"a", (1, ("a", 2))])
def test_msgpack_reads_the_keys_that_it_writes(key: object) -> None:
    value = [{"quantities": {key: [3]}}]
    assert from_msgpack(to_msgpack(value)) == value


def test_msgpack_has_one_limit_for_writing_and_reading() -> None:
    most = dict.fromkeys(range(4096)) | dict.fromkeys(map(str, range(5000)))
    assert from_msgpack(to_msgpack(most)) == most
    too_many = dict.fromkeys(range(4097))
    with pytest.raises(ValueError, match="4097 keys"):
        to_msgpack(too_many)
    with pytest.raises(ValueError, match="4097 keys"):
        from_msgpack(msgpack.packb(too_many))
    with pytest.raises(ValueError, match="contains a map"):
        from_msgpack(b"\x81\x80\x01")


@pytest.mark.parametrize("deserializer", [None, bytes.decode])
def test_a_batch_is_indexed_like_a_list(deserializer) -> None:
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("indexed")
        client.send_many("indexed", [b"a", b"b", b"c"])
        options = {"offset_reset": "earliest", "value_deserializer": deserializer}
        with client.consumer("indexed", **options) as consumer:
            batch = next(consumer.batches())
    records = list(batch)
    assert len(records) == 3
    assert [batch[0], batch[-1], batch[::2]] == [records[0], records[-1], records[::2]]
    with pytest.raises(IndexError, match="no record at index 3"):
        batch[3]
