"""Small reads are prepared in runs, and still behave like single reads."""

import asyncio
import pickle
from contextlib import suppress
from random import Random

import pytest

import pegel
from tests.client.consumer.group_members import fill
from tests.client.consumer.simulated import simulated
from tests.client.sync.served import served

ORDERS = ("orders", 0)


async def _batches(consumer):
    async for batch in consumer.batches():
        (offset,) = batch.offsets
        yield offset


async def _records(consumer):
    async for record in consumer:
        yield record.offset


async def _calls(consumer):
    while True:
        (offset,) = (await consumer.next_batch()).offsets
        yield offset


async def _lists(consumer):
    while True:
        ((record,),) = await consumer.next_batches()
        yield record.offset


ways = pytest.mark.parametrize("offsets", [_batches, _records, _calls, _lists])


@ways
@simulated
async def test_records_before_a_slow_one_are_committed_meanwhile(site, offsets):
    await site.write(b"order", 0, count=500)
    with suppress(ZeroDivisionError):
        async with site.member(max_records=1) as consumer:
            async for offset in offsets(consumer):
                if offset == 300:
                    await asyncio.sleep(1.0)
                    assert await site.offsets() == {0: 300}
                if offset == 400:
                    raise ZeroDivisionError
    assert await site.offsets() == {0: 400}


@ways
@simulated
async def test_a_seek_takes_effect_at_the_next_read(site, offsets):
    random, expected = Random(1), 0
    await site.write(b"order", 0, count=500)
    async with site.member(max_records=1) as consumer:
        async for offset in offsets(consumer):
            assert (offset, await consumer.position(ORDERS)) == (expected, expected + 1)
            expected += 1
            if expected == 500:
                break
            if random.random() < 0.02:
                consumer.seek(ORDERS, expected := max(0, expected + random.randrange(-9, 0)))


@simulated
async def test_a_new_member_waits_for_one_slow_record_only(site):
    await site.write(b"order", 0, count=500)
    async with site.member(max_records=1) as first, site.new_client() as client:
        for _ in range(300):
            await first.next_batch()
        async with client.consumer("orders", group="g") as second:
            joining = asyncio.create_task(second.wait_for_assignment())
            for _ in range(5):
                await asyncio.sleep(5.0)
                await first.next_batch()
            assert joining.done()
            assert second.assignment


@pytest.mark.parametrize("size", [1, 3])
def test_a_quick_thread_gets_most_reads_without_the_event_loop(size, monkeypatch):
    monkeypatch.setattr("pegel.consumer.reading.loop_turns.RUN_SECONDS", 600.0)
    monkeypatch.setattr("pegel.consumer.polling.RUN_SECONDS", 600.0)
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        fill(cluster, 900, batch=900)
        with client.consumer("t", group="g", max_records=size) as consumer:
            calls, call = [], client._portal.call
            monkeypatch.setattr(client._portal, "call", lambda work: calls.append(1) or call(work))
            for first in range(0, 900, size):
                assert consumer.next_batch(60).offsets == list(range(first, first + size))
            assert len(calls) < 20


@simulated
async def test_a_batch_of_one_record_has_all_columns(site):
    for number in range(20):
        fields = {"key": b"k%d" % number, "headers": {"h": "v"}, "timestamp": 10**12 + number}
        await site.client.send("orders", b"%d" % number, partition=0, **fields)
    async with site.member(max_records=1) as consumer:
        for number in range(20):
            batch = await consumer.next_batch()
            for one in batch, batch.part(0), pickle.loads(pickle.dumps(batch)):
                assert (one.offsets, one.timestamps) == ([number], [10**12 + number])
                assert (one.keys, one.values) == ([b"k%d" % number], [b"%d" % number])
                assert (one.headers, one[0]) == ([(("h", b"v"),)], *batch)
