"""Reading record by record: no record is skipped or returned twice, however a reader goes on."""

from __future__ import annotations

import asyncio
import copy
import dataclasses
import pickle
import random

import pytest

from dev.support.fake_broker import FakeCluster
from dev.support.tiers import quick_first
from pegel import AsyncClient, ConsumerRecord
from pegel.consumer.reading.cursor import Cursor
from pegel.protocol.mypyc_support import Forwarded
from pegel.protocol.record_batch import encode_batch
from pegel.types import record_factory
from tests.client.consumer.fetch_state import T0, state_at


def test_after_an_interrupt_no_record_is_skipped():
    def records():
        yield record_factory(*T0).make(0, 0, None, None, ())
        raise KeyboardInterrupt

    cursor = Cursor(state_at(0), 0, 5)
    cursor.open(records())
    with pytest.raises(KeyboardInterrupt):
        cursor.take()
    assert cursor.take() is None
    assert cursor.reached == 1


@pytest.mark.parametrize("seed", quick_first(range(20), quick=3, ci=2))
async def test_readers_of_all_kinds_take_turns_and_get_each_record_once(seed):
    rng = random.Random(seed)

    async def read(consumer, ends):
        while (expected := await consumer.position(T0)) < ends:
            match rng.randrange(4):
                case 0:
                    batch = await consumer.next_batch()
                    assert len(batch) <= 20
                    assert batch.offsets == list(range(expected, expected + len(batch)))
                case 1:
                    consumer.seek(T0, max(0, expected - 7))
                case 2:
                    consumer.pause(T0)
                    assert await consumer.next_batch(0) is None
                    consumer.resume(T0)
                    assert await consumer.position(T0) == expected
            first = await consumer.position(T0)
            for offset in range(first, min(ends, first + rng.choice([1, 15, 400]))):
                assert (await anext(consumer)).offset == offset

    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        [log], count = cluster.add_topic("t").partitions, 0
        for size in rng.choices([1, 9, 200], k=60):
            log.append(encode_batch([b""] * size, timestamps=0))
            count += size
        options = {"group": "g", "offset_reset": "earliest", "max_records": 20}
        async with client.consumer("t", **options) as consumer:
            await consumer.wait_for_assignment()
            await read(consumer, count)
            await consumer.commit()
        assert (await client.admin.group_offsets("g"))[T0].offset == count


async def test_an_aborted_transaction_goes_back_from_any_record():
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        for _ in range(6):
            await client.send_many("t", [b""] * 4)
        for victim in range(16):
            options = {"group": f"g{victim}", "offset_reset": "earliest", "max_records": 4}
            async with (
                client.producer(transactional_id="x") as producer,
                client.consumer("t", **options) as consumer,
            ):
                for offset in range(victim + 1):
                    assert (await anext(consumer)).offset == offset
                await consumer.commit({T0: victim})
                await producer.begin_transaction(consumer)
                await producer.abort_transaction()
                assert (await anext(consumer)).offset == victim


def test_a_cancellation_is_forwarded_in_one_argument():
    class Steps:
        def __await__(self):
            return self

        def throw(self, error):
            return error

    error = asyncio.CancelledError()
    assert Forwarded(Steps()).throw(type(error), error, None) is error
    assert Forwarded(Steps()).throw(error) is error


async def test_sizes_may_be_floats():
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        await client.send("t", b"x")
        sizes = dict.fromkeys(("partition_fetch_bytes", "prefetch_bytes"), 1e7)
        async with client.consumer("t", offset_reset="earliest", **sizes) as one:
            assert (await anext(one)).value == b"x"


def test_a_record_is_a_frozen_dataclass():
    record = record_factory("t", 1).make(2, 3, b"k", b"v", ())
    assert record == ConsumerRecord("t", 1, 2, 3, b"k", b"v", ())
    assert hash(record) == hash(copy.deepcopy(record))
    for protocol in range(pickle.HIGHEST_PROTOCOL + 1):
        assert pickle.loads(pickle.dumps(record, protocol)) == record
    assert dataclasses.astuple(dataclasses.replace(record, key=None))[4:6] == (None, b"v")
    assert not hasattr(record, "__dict__")
    with pytest.raises(dataclasses.FrozenInstanceError):
        record.value = b""
    with pytest.raises(TypeError, match="headers"):
        ConsumerRecord("t", 1, 2, 3, b"k", b"v")
