"""What interceptors see; their errors affect no record."""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from dataclasses import replace
from itertools import islice

import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.sync.served import served


class Witness(pegel.ProducerInterceptor, pegel.ConsumerInterceptor):
    """Adds a header to produced records, and records all calls."""

    def __init__(self, mark: bytes = b"w") -> None:
        self.mark = mark
        self.clients: list[tuple[str, str | None]] = []
        self.sent: list[object] = []
        self.outcomes: list[tuple[object, int | str]] = []
        self.read: list[list[int]] = []
        self.committed: list[dict[pegel.TopicPartition, int]] = []

    def configure(self, client) -> None:
        self.clients.append((client.client_id, client.group))

    def on_send(self, record):
        assert record.topic in {"t", "no-such-topic"}
        self.sent.append(record.value)
        return replace(record, headers=[*record.headers, ("by", self.mark)])

    def on_acknowledgement(self, record, metadata, error) -> None:
        assert record.headers[-1] == ("by", self.mark)
        assert (metadata is None) == (error is not None)
        self.outcomes.append((record.value, metadata.offset if metadata else type(error).__name__))

    def on_consume(self, batch) -> None:
        self.read.append(list(batch.offsets))

    def on_commit(self, offsets) -> None:
        self.committed.append({tp: found.offset for tp, found in offsets.items()})


class Broken(pegel.ProducerInterceptor, pegel.ConsumerInterceptor):
    """Raises an error in every method."""

    def on_send(self, record):
        return 1 / 0

    on_acknowledgement = on_consume = on_commit = lambda self, *_: 1 / 0


def _write(client: pegel.Client, *interceptors: pegel.ProducerInterceptor) -> None:
    """Writes five records, in every possible way."""
    client.create_topic("t")
    with client.producer(interceptors=interceptors) as producer:
        producer.send_soon("t", b"0")  # the first one waits for the topic
        producer.send_soon("t", b"1", headers=[("a", b"")])
        producer.send("t", b"2", key=b"k")
        producer.send_many("t", [b"3"], headers=[[("a", b"")]], timestamps=7)
        producer.send_many_soon("t", [b"4"], keys=[b"k"], partition=0, timestamps=[8])


def test_all_ways_to_produce() -> None:
    first, second = Witness(b"1"), Witness(b"2")
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        _write(client, first, second)
        with client.consumer("t", offset_reset="earliest") as consumer:
            records = list(islice(consumer, 5))
    by = (("by", b"1"), ("by", b"2"))
    a = ("a", b"")
    assert [record.headers for record in records] == [by, (a, *by), by, (a, *by), by]
    assert [record.key for record in records] == [None, None, b"k", None, b"k"]
    assert [record.timestamp for record in records[3:]] == [7, 8]
    for witness in (first, second):
        assert witness.sent == [b"%d" % i for i in range(5)]
        assert sorted(witness.outcomes) == [(b"%d" % i, i) for i in range(5)]
        assert witness.clients == [("pegel", None)]


async def test_all_ways_to_produce_with_asyncio() -> None:
    witness = Witness()
    async with (
        FakeCluster() as cluster,
        pegel.AsyncClient(cluster.bootstrap) as client,
    ):
        await client.create_topic("t", partitions=3)
        async with client.producer(
            interceptors=[witness], value_serializer=pegel.to_json
        ) as producer:
            await producer.send("t", 0)
            for i in range(1, 9):
                await producer.send_soon("t", i)
            result = await producer.send_many(
                "t", range(9, 99), keys=[b"%d" % i for i in range(90)]
            )
            assert result.count == 90
            assert len(result.ranges) == 3  # like without interceptors
            assert (await producer.send_many("t", [])).count == 0
        async with client.consumer(
            "t", offset_reset="earliest", value_deserializer=pegel.from_json
        ) as consumer:
            values = [(await anext(consumer)).value for _ in range(99)]
            assert sorted(values) == list(range(99))
    assert witness.sent == list(range(99))
    assert sorted(value for value, _ in witness.outcomes) == list(range(99))
    assert all(isinstance(outcome, int) for _, outcome in witness.outcomes)


def test_an_interceptor_may_remove_the_headers_of_some_records() -> None:
    class Remover(pegel.ProducerInterceptor):
        def on_send(self, record):
            return replace(record, headers=None) if record.value == b"0" else record

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(interceptors=[Remover()]) as producer:
            producer.send_many("t", [b"0", b"1"], headers=[[("a", b"")]] * 2)
        with client.consumer("t", offset_reset="earliest") as consumer:
            assert [record.headers for record in islice(consumer, 2)] == [(), (("a", b""),)]


def test_an_interceptor_may_set_the_timestamps_of_some_records() -> None:
    class Dating(pegel.ProducerInterceptor):
        def on_send(self, record):
            return replace(record, timestamp=7) if record.value == b"old" else record

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.producer(interceptors=[Dating()]).send_many("t", [b"old", b"new"])
        with client.consumer("t", offset_reset="earliest") as consumer:
            old, new = islice(consumer, 2)
    assert old.timestamp == 7 < new.timestamp


def test_errors_are_reported_once_and_still_raised() -> None:
    witness = Witness()
    told: list[Exception | None] = []
    options = pegel.ClientOptions(topic_grace=0.01)
    with served() as cluster, pegel.Client(cluster.bootstrap, options=options) as client:
        client.create_topic("t")
        with client.producer(interceptors=[witness]) as producer:
            with pytest.raises(pegel.TopicNotFoundError):
                producer.send("no-such-topic", b"0")
            with pytest.raises(pegel.TopicNotFoundError):
                producer.send_soon("no-such-topic", b"1")
            with pytest.raises(pegel.TopicNotFoundError):
                producer.send_many("no-such-topic", [b"2", b"3"])
            with pytest.raises(ValueError, match="only partition 0, not 5"):
                producer.send_many("t", [b"4"], partition=5)
            with pytest.raises(TypeError, match="a value must be bytes"):
                producer.send("t", 5)
            for soon in ({"on_delivery": lambda error, _: told.append(error)}, {}):
                cluster.script(ApiKey.PRODUCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
                producer.send_soon("t", b"%d" % (6 + len(soon)), **soon)
                if soon:
                    producer.flush()
            with pytest.raises(pegel.AuthorizationError) as caught:
                producer.flush()
            assert "1 record that nobody awaited" in caught.value.__notes__[0]
    assert len(told) == 1
    assert isinstance(told[0], pegel.AuthorizationError)
    unknown = "TopicNotFoundError"
    refused = "AuthorizationError"
    assert witness.outcomes == [
        (b"0", unknown),
        (b"1", unknown),
        (b"2", unknown),
        (b"3", unknown),
        (b"4", "ValueError"),
        (5, "TypeError"),
        (b"7", refused),
        (b"6", refused),
    ]


def test_errors_of_interceptors_affect_nothing(caplog: pytest.LogCaptureFixture) -> None:
    witness = Witness()
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        _write(client, Broken(), witness)
        with client.consumer(
            "t", group="g", offset_reset="earliest", interceptors=[Broken(), witness]
        ) as consumer:
            assert [record.value for record in islice(consumer, 5)] == witness.sent
            consumer.commit()
    assert len(witness.outcomes) == len(witness.read) == 5
    assert witness.committed[-1] == {pegel.TopicPartition("t", 0): 5}
    counts = Counter(record.getMessage().split()[0] for record in caplog.records)
    assert (counts["on_send"], counts["on_acknowledgement"], counts["on_consume"]) == (5, 5, 5)


@pytest.mark.parametrize(
    "wrong",
    [{"topic": "u"}, {"headers": [("a", 1)]}, {"headers": {1: b""}}, {"timestamp": -1}],
)
def test_an_invalid_record_from_an_interceptor_is_not_sent(wrong: dict[str, object]) -> None:
    class Wrong(pegel.ProducerInterceptor):
        def on_send(self, record):
            return replace(record, value=b"changed", **wrong)

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        _write(client, Wrong())
        with client.consumer("t", offset_reset="earliest") as consumer:
            assert [r.value for r in islice(consumer, 5)] == [b"0", b"1", b"2", b"3", b"4"]


def test_batches_and_single_records_passed_to_on_consume() -> None:
    """Batches when they are returned; records that are read singly, one at a time."""
    witness = Witness()
    tp = pegel.TopicPartition("t", 0)
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send_many("t", [b"%d" % i for i in range(10)])
        with client.consumer(
            "t",
            group="g",
            offset_reset="earliest",
            max_records=4,
            interceptors=[witness],
            value_deserializer=int,
        ) as consumer:
            next(consumer)
            assert next(consumer).value == 1
            assert consumer.next_batch().values == [2, 3]
            for batch in consumer.batches():
                assert len(batch) == 4
                break
            consumer.commit()
            assert [record.offset for record in islice(consumer, 2)] == [8, 9]
    assert witness.clients == [("pegel", "g")]
    assert witness.read == [[0], [1], [2, 3], [4, 5, 6, 7], [8], [9]]
    assert {tp: 8} in witness.committed
    assert witness.committed[-1] == {tp: 9}  # the loop did not continue, so 9 is not completed


def test_on_send_runs_in_the_thread_that_calls_send_soon() -> None:
    threads: set[threading.Thread] = set()

    class Here(pegel.ProducerInterceptor):
        def on_send(self, record):
            threads.add(threading.current_thread())
            return record

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with client.producer(interceptors=[Here()]) as producer:
            for _ in range(3):
                producer.send_soon("t", b"")
    assert threads == {threading.current_thread()}


async def test_a_cancelled_send_is_reported() -> None:
    witness = Witness()
    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        await client.create_topic("t")
        async with client.producer(interceptors=[witness], linger_ms=1000) as producer:
            task = asyncio.create_task(producer.send("no-such-topic", b"0"))
            await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
    assert witness.outcomes == [(b"0", "PegelError")]


async def test_a_cancelled_call_has_one_outcome_although_its_record_was_queued() -> None:
    witness = Witness()
    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        await client.create_topic("t")
        async with client.producer(
            interceptors=iter([witness]), batch_bytes=50, linger_ms=1000
        ) as producer:
            await client.send("t", b"0")
            await producer.send_soon("t", bytes(40))
            task = asyncio.create_task(producer.send_soon("t", b"2"))
            await asyncio.sleep(0)  # now it lets the previous batch be sent
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
        assert len(cluster.topics["t"].partitions[0].values()) == 2
    assert sorted(witness.outcomes) == [(bytes(40), 1), (b"2", "PegelError")]


def test_other_objects_are_rejected() -> None:
    with pegel.Client("localhost:1") as client:
        with pytest.raises(
            TypeError, match="interceptors of a producer must be ProducerInterceptors"
        ):
            client.producer(interceptors=[print])
        with pytest.raises(
            TypeError, match="interceptors of a consumer must be ConsumerInterceptors"
        ):
            client.consumer("t", interceptors=[print])


async def test_the_asynchronous_send_soon_keeps_the_programs_headers():
    async with FakeCluster() as cluster, pegel.AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with client.producer(interceptors=[Witness()]) as producer:
            await producer.send_soon("t", b"0", headers=[("a", b"1")])
        async with client.consumer("t", offset_reset="earliest") as consumer:
            assert list((await anext(consumer)).headers) == [("a", b"1"), ("by", b"w")]
