"""Records that are created straight from a response are the same as those of its columns."""

from __future__ import annotations

import asyncio
import copy
import dataclasses
import pickle
import random
from itertools import islice

import pytest

from dev.support.fake_broker import FakeCluster
from dev.support.seeds import quick_first
from pegel import AsyncClient, ConsumerRecord
from pegel.consumer.cursor import Cursor
from pegel.consumer.fetched import Fetched
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.native import Forwarded
from pegel.protocol.record_batch import Codec, CorruptBatchError, encode_batch, read_header
from pegel.protocol.record_batch.batch import HEADER_SIZE, write_header
from pegel.types import ConsumerBatch, record_maker
from tests.client.consumer.test_small_batches import T0, random_log, state_at


def read_all(data, start, rng=None, aborted=None):
    """Each record with its epoch, and the error. With ``rng``, by walks that end anywhere."""
    state = state_at(start)
    records, walked = [], 0
    try:
        fetched = Fetched(state, data, aborted)
        while True:
            walk = fetched.next_walk() if rng and rng.random() < 0.9 else None
            if walk is not None:
                found = list(islice(walk, rng.choice([1, 2, 30, 1000])))
                state.position = found.pop().offset if rng.random() < 0.2 else found[-1].offset + 1
                walked += len(found)
            elif (columns := fetched.next_columns(1)) is not None:
                found = ConsumerBatch(*T0, columns)
            else:
                return records, None, walked
            records += [(record, state.position_epoch) for record in found]
    except CorruptBatchError as error:
        return records, error.message, walked


@pytest.mark.parametrize("seed", quick_first(range(40), 3))
def test_walks_have_the_same_records_and_errors_as_columns(seed):
    rng, walked = random.Random(seed), 0
    for _ in range(40):
        batches = random_log(rng)
        if rng.random() < 0.5:
            batch = rng.choice(batches)
            header = read_header(batch)
            at = rng.randrange(HEADER_SIZE, min(len(batch), HEADER_SIZE + 40))
            batch[at] = rng.randrange(256)
            if rng.random() < 0.8:  # as a faulty producer would write it
                write_header(batch, 0, header)
        data = b"".join(batches)
        data = data[: len(data) - rng.choice([0, 0, 1, 30])]
        start = read_header(batches[0]).base_offset + rng.randrange(3)
        *found, some = read_all(data, start, rng)
        assert tuple(found) == read_all(data, start)[:2]
        walked += some
    assert walked > 1000


def test_transactions_are_left_to_columns():
    data = b"".join(
        encode_batch([b"x"], timestamps=0, base_offset=n, producer_id=n % 2, transactional=True)
        for n in range(6)
    )
    aborted = [AbortedTransaction(producer_id=1, first_offset=1)]
    records, _, walked = read_all(data, 0, random.Random(0), aborted)
    assert not walked
    assert [record.offset for record, _ in records] == [0, 2, 4]


def test_a_walk_pauses_after_it_has_decompressed_much():
    data = b"".join(
        encode_batch([bytes(600_000)], timestamps=0, base_offset=n, codec=Codec.ZSTD)
        for n in range(5)
    )
    assert len(list(Fetched(state_at(0), data, None).next_walk())) == 2


@pytest.mark.parametrize(("seconds_each", "count"), [(0, 50), (0.03, 40), (1, 10)])
def test_only_a_quick_reader_goes_on_beyond_max_records(seconds_each, count):
    state, now = state_at(0), [0.0]
    walk = Fetched(state, encode_batch([b""] * 50, timestamps=0), None).next_walk()
    cursor = Cursor(state, 0, state.position, lambda: now[0])
    cursor.limit(10, 1.0)
    cursor.open(walk)
    for _ in cursor:
        now[0] += seconds_each
    assert cursor.reached == count


def test_after_an_interrupt_no_record_is_skipped():
    def records():
        yield record_maker(*T0).make(0, 0, None, None, ())
        raise KeyboardInterrupt

    cursor = Cursor(state_at(0), 0, 5, float)
    cursor.open(records())
    with pytest.raises(KeyboardInterrupt):
        cursor.take()
    assert cursor.take() is None
    assert cursor.reached == 1


@pytest.mark.parametrize("seed", quick_first(range(20), 3))
def test_readers_of_all_kinds_take_turns_and_get_each_record_once(seed, monkeypatch):
    monkeypatch.setattr("pegel.consumer.consumer.IS_COMPILED", True)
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

    async def main():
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

    asyncio.run(main())


def test_an_aborted_transaction_goes_back_from_any_record(monkeypatch):
    monkeypatch.setattr("pegel.consumer.consumer.IS_COMPILED", True)

    async def main():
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
                    await producer.begin_transaction(consumer)
                    await producer.abort_transaction()
                    assert (await anext(consumer)).offset == victim

    asyncio.run(main())


def test_a_cancellation_is_forwarded_in_one_argument():
    class Steps:
        def __await__(self):
            return self

        def throw(self, error):
            return error

    error = asyncio.CancelledError()
    assert Forwarded(Steps()).throw(type(error), error, None) is error
    assert Forwarded(Steps()).throw(error) is error


def test_sizes_may_be_floats():
    async def main():
        async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
            cluster.add_topic("t")
            await client.send("t", b"x")
            sizes = dict.fromkeys(("partition_fetch_bytes", "prefetch_bytes"), 1e7)
            async with client.consumer("t", offset_reset="earliest", **sizes) as one:
                assert (await anext(one)).value == b"x"

    asyncio.run(main())


def test_a_record_is_a_frozen_dataclass():
    record = record_maker("t", 1).make(2, 3, b"k", b"v", ())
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
