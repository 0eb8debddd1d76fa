"""Records that are sent one by one in a row: how they get into their batches shows nowhere."""

from __future__ import annotations

import asyncio
import gc
import os
import random
import sys
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from contextvars import ContextVar
from functools import partial
from itertools import count

import pytest

from dev.support.fake_broker import FakeCluster
from dev.support.tiers import quick_first
from pegel.client import AsyncClient
from pegel.errors import BrokerError, ClosedError
from pegel.producer.batch import Delivery
from pegel.producer.partitioner import murmur2
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import Record, decode_batch
from pegel.runtime.clock import RealClock
from pegel.types import Headers, RecordMetadata

PARTITIONS = 3


class Clock(RealClock):
    """Each look at it takes ``step`` milliseconds."""

    def __init__(self, step: int) -> None:
        self.now, self.step = 1_000_000, step

    def wall_ms(self) -> int:
        self.now += self.step
        return self.now


@asynccontextmanager
async def connected(step: int = 0) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(1) as cluster:
        cluster.add_topic("t", partitions=PARTITIONS)
        async with AsyncClient(
            cluster.bootstrap, clock=Clock(step), rng=random.Random(3)
        ) as client:
            await client.send("t", b"makes the topic known")
            yield cluster, client


def _log(cluster: FakeCluster, partition: int) -> list[Record]:
    return [
        r
        for _, data in cluster.topics["t"].partitions[partition].batches
        for r in decode_batch(data).records()
    ]


@pytest.mark.parametrize("share", [0.05, 0.5])
@pytest.mark.parametrize("seed", quick_first(range(6), quick=3))
async def test_whatever_is_between_them_records_are_written_in_the_order_of_the_calls(
    seed: int, share: float
) -> None:
    rng = random.Random(seed)
    async with connected() as (cluster, client):
        sent: list[tuple[Delivery, bytes, bytes | None, Headers, int | None]] = []
        batch_bytes = (300, 3_000, 500_000)[seed % 3]
        async with client.producer(batch_bytes=batch_bytes, buffer_bytes=10_000) as producer:
            for number in range(800):
                value = b"%d" % number
                key = rng.choice([None, None, b"a", b"b", b"%d" % rng.randrange(50)])
                headers: Headers = [(rng.choice("hä"), value)] if rng.random() < share else ()
                partition = rng.randrange(PARTITIONS) if rng.random() < share else None
                if rng.random() < 0.02:
                    await producer.send_many_soon("t", [b"many"] * 3)
                if rng.random() < 0.02:
                    await asyncio.sleep(0)
                delivery = await producer.send_soon(
                    "t", value, key=key, headers=headers, partition=partition
                )
                if partition is None and key is not None:
                    partition = (murmur2(key) & 0x7FFFFFFF) % PARTITIONS
                sent.append((delivery, value, key, headers, partition))
        assert producer._sender.memory.used == 0
        logs = [_log(cluster, partition) for partition in range(PARTITIONS)]
        ends = [0] * PARTITIONS
        for delivery, value, key, headers, partition in sent:
            where = await delivery
            assert partition in {None, where.partition}
            record = logs[where.partition][where.offset]
            assert (record.value, record.key, list(record.headers)) == (value, key, list(headers))
            assert record.timestamp == where.timestamp
            assert where.offset >= ends[where.partition]
            ends[where.partition] = where.offset + 1


@pytest.mark.parametrize(("stay", "visited"), [(1e-9, PARTITIONS), (1e9, 1)])
async def test_who_waits_for_each_record_stays_with_a_partition_for_a_moment(
    monkeypatch: pytest.MonkeyPatch, stay: float, visited: int
) -> None:
    async with connected() as (_, client):
        monkeypatch.setattr("pegel.producer.partitioner.STAY", stay)
        async with client.producer() as producer:
            found = [(await producer.send("t", b"v")).partition for _ in range(PARTITIONS)]
        assert len(set(found)) == visited


async def test_records_that_come_slowly_have_each_its_own_time() -> None:
    """Also where nothing else had its turn meanwhile, as in a loop that waits for its input."""
    async with connected(step=1_000) as (_, client):
        async with client.producer() as producer:
            soon = [await producer.send_soon("t", b"v") for _ in range(20)]
        times = [(await delivery).timestamp for delivery in soon]
        assert times == list(range(times[0], times[0] + 20_000, 1_000))


@pytest.mark.usefixtures("one_turn")
async def test_a_row_ends_with_its_producer_and_with_what_no_record_holds() -> None:
    async with connected() as (cluster, client):
        producer = client.producer()

        async def row() -> None:
            for _ in range(10):
                await producer.send_soon("t", b"v")
                await producer.send_soon("t", b"v", key=b"k")
            with pytest.raises(TypeError, match="bytes or text"):
                await producer.send_soon("t", 1)  # type: ignore[arg-type]
            with pytest.raises(TypeError, match="bytes or text"):
                await producer.send_soon("t", b"v", key=1)  # type: ignore[arg-type]
            for partition in (True, 1.0):
                with pytest.raises(TypeError, match="partition"):
                    await producer.send_soon("t", b"v", partition=partition)
            for headers in ({"h": 1}, [("h", 1)], [(b"h", b"")], [("h",)]):
                with pytest.raises(TypeError, match="header"):
                    await producer.send_soon("t", b"v", headers=headers)
            await producer.close()

        async def too_late() -> None:
            for key in (None, b"k"):
                with pytest.raises(ClosedError):
                    await producer.send_soon("t", b"v", key=key)

        await producer.send_soon("t", b"v")
        with pytest.raises(ValueError, match="partition"):  # which waits for new metadata first
            await producer.send_soon("t", b"v", partition=PARTITIONS)
        await asyncio.gather(row(), too_late())  # in one turn of the loop
        assert sum(len(_log(cluster, partition)) for partition in range(PARTITIONS)) == 22


async def test_each_callback_runs_in_the_context_of_its_own_call() -> None:
    request: ContextVar[int] = ContextVar("request")
    told = []

    async with connected() as (_, client):
        headers = [("h", b"")]
        async with client.producer() as producer:
            for number in range(50):
                request.set(number)
                await producer.send_soon(
                    "t",
                    b"%d" % number,
                    key=b"k",
                    headers=headers,
                    on_delivery=lambda _, where: told.append((request.get(), where.offset)),
                )
        first = told[0][1]
        assert told == [(number, first + number) for number in range(50)]


@pytest.mark.process
async def test_a_row_belongs_to_the_producers_own_event_loop() -> None:
    async with connected() as (_, client), client.producer() as producer:

        async def send() -> None:
            await producer.send_soon("t", b"v")

        for _ in range(10):
            await send()
        with ThreadPoolExecutor() as threads, pytest.raises(ClosedError, match="event loop"):
            threads.submit(asyncio.run, send()).result()
        child = os.fork()
        if child == 0:
            try:
                await send()
            except RuntimeError:  # there is no running event loop
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0


async def test_a_users_partitioner_is_asked_once_for_each_record() -> None:
    """It may choose another partition for the same key."""
    async with connected() as (_, client):
        turns = count()
        async with client.producer(partitioner=lambda _, n: next(turns) % n) as producer:
            soon = [await producer.send_soon("t", b"v", key=b"k") for _ in range(30)]
        assert [(await delivery).partition for delivery in soon] == [*range(PARTITIONS)] * 10


async def test_records_that_a_users_partitioner_refuses_take_no_memory() -> None:
    async with (
        connected() as (_, client),
        client.producer(
            partitioner=lambda key, _: {b"k": 1}[key],
            batch_bytes=50_000,
            buffer_bytes=50_000,
            delivery_timeout=10,
        ) as producer,
    ):
        for send in (producer.send, producer.send_soon) * 2:
            with pytest.raises(KeyError):
                await send("t", bytes(40_000), key=b"unknown")


async def test_what_was_written_is_not_kept() -> None:
    async with connected() as (_, client), client.producer() as producer:
        value = bytes(100)
        before = sys.getrefcount(value)
        for _ in range(3):
            await producer.send_soon("t", value, key=b"k")
        await producer.send_soon("t", value, key=b"k", headers=[("h", b"")])
        await producer.flush()
        gc.collect()
        assert sys.getrefcount(value) == before


async def test_what_an_interrupted_call_leaves_in_a_batch_is_ignored() -> None:
    async with connected() as (cluster, client):
        async with client.producer() as producer:
            soon = []
            for value in (b"0", b"1", b"2", b"3"):
                soon.append(await producer.send_soon("t", value, key=b"k"))
                soon[-1]._batch.keys.append(b"of a record that has no value")
        records = _log(cluster, (await soon[0]).partition)[-4:]
        assert [(r.key, r.value) for r in records] == [(b"k", b"%d" % i) for i in range(4)]


async def test_sizes_may_be_floats() -> None:
    async with connected() as (_, client):
        async with client.producer(batch_bytes=1e5, buffer_bytes=1e6) as producer:  # type: ignore[arg-type]
            soon = [await producer.send_soon("t", bytes(1000)) for _ in range(300)]
        assert len({await delivery for delivery in soon}) == 300


@pytest.mark.usefixtures("one_turn")
async def test_of_a_row_that_failed_those_are_told_that_nobody_awaited() -> None:
    async with connected() as (cluster, client):
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        producer = client.producer()
        row = [await producer.send_soon("t", b"v") for _ in range(20)]
        for delivery in row[::4]:
            with pytest.raises(BrokerError):
                await delivery
        with pytest.raises(BrokerError) as caught:
            await producer.close()
        assert "15 records that nobody awaited" in caught.value.__notes__[0]


async def test_many_records_without_keys_are_spread_over_the_partitions() -> None:
    """All 10,000 went to a single partition, because they fitted into one batch."""
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t", partitions=4)
        values = [b"%d euros" % i for i in range(10_000)]
        result = await client.send_many("t", values)
        counts = [r.count for r in result.ranges]
        assert {r.partition for r in result.ranges} == {0, 1, 2, 3}
        assert max(counts) < 2 * min(counts)
        some = await client.send_many("t", values, keys=[None, b"k"] * 5000)
        assert len({r.partition for r in some.ranges}) == 4
        few = await client.send_many("t", values[:100])
        assert len(few.ranges) == 1  # one batch costs less than four


async def test_a_callback_of_each_record_in_a_batch_that_the_broker_finds_too_large() -> None:
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        told: dict[int, int] = {}

        def note(number: int, error: Exception | None, where: RecordMetadata | None) -> None:
            assert error is None
            assert where is not None
            told[number] = where.offset

        async with client.producer(linger_ms=60_000) as producer:
            await producer.send_soon("t", b"")
            await producer.flush()
            cluster.script(ApiKey.PRODUCE, ErrorCode.MESSAGE_TOO_LARGE)
            for i in range(20):
                await producer.send_soon("t", b"x", on_delivery=partial(note, i))
            await producer.flush()
        assert told == {i: i + 1 for i in range(20)}


async def test_each_callback_has_the_very_variables_of_its_call_and_keeps_its_changes() -> None:
    state: ContextVar[list[int]] = ContextVar("state")
    given: list[list[int]] = [[], [], []]  # equal, but not the same
    seen: list[list[int]] = []

    def on_delivery(*_: object) -> None:
        seen.append(state.get())
        state.set([0])

    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with client.producer() as producer:
            for each in given:
                state.set(each)
                for _ in range(3):
                    await producer.send_soon("t", b"", on_delivery=on_delivery)
    assert list(map(id, seen)) == [id(each) for each in given for _ in range(3)]
