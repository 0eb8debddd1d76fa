"""``next_batches`` returns the records of several partitions at once."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.support.tiers import quick_first
from tests.client.consumer.simulated import simulated


@simulated
async def test_partitions_share_the_limit_and_the_next_call_commits_all(site):
    async with site.member() as consumer:
        assert await consumer.next_batches(timeout=1.0) == []
        for _ in range(20):  # each record arrives in a response of its own
            await site.write(b"order")
        batches = await consumer.next_batches(max_records=30)
        assert {batch.partition: len(batch) for batch in batches} == {0: 10, 1: 10, 2: 10}
        await asyncio.sleep(1.0)
        assert await site.offsets() == {}
        assert sum(map(len, await consumer.next_batches())) == 30
        with pytest.raises(ValueError, match="max_records must be 1 or more"):
            await consumer.next_batches(max_records=0)
    assert await site.offsets() == {0: 10, 1: 10, 2: 10}


@pytest.mark.parametrize("seed", quick_first(range(5), quick=1))
@simulated
async def test_any_mix_of_reads_returns_each_record_once_and_in_order(site, seed):
    r = Random(seed)
    for _ in range(10):
        await site.write(b"order", count=20)
    expected = dict.fromkeys(range(3), 0)
    sizes = {"partition_fetch_bytes": r.choice((300, 9000)), "prefetch_bytes": r.choice((900, 1e6))}
    async with site.member(offset_reset="earliest", **sizes) as consumer:
        await consumer.wait_for_assignment()
        while sum(expected.values()) < 600:
            partition = r.randrange(3)
            if r.random() < 0.1:
                expected[partition] = max(0, expected[partition] - 3)
                consumer.seek(("orders", partition), expected[partition])
            if r.random() < 0.4:
                records = [await anext(consumer)]
            else:
                consumer.pause(("orders", partition))
                batches = await consumer.next_batches(0.1, max_records=(most := r.randint(1, 30)))
                consumer.resume(("orders", partition))
                records = [record for batch in batches for record in batch]
                assert len(records) <= most
            for record in records:
                assert record.offset == expected[record.partition]
                expected[record.partition] += 1
        assert await consumer.next_batches(timeout=0.5) == []
        running = consumer._running
        assert running.fetcher.buffered_bytes == running.buffer._open_bytes == 0
    assert await site.offsets() == expected


@simulated
async def test_min_bytes_makes_brokers_wait_for_more(site):
    async with (
        site.client.consumer("orders", min_bytes=1000, max_wait=4.0) as consumer,
        site.client.producer(max_in_flight=1) as producer,
    ):
        assert producer._options.max_in_flight == 1
        await producer.send("orders", b"small", partition=0)
        assert await consumer.next_batches(timeout=1.0) == []
        await producer.send("orders", b"x" * 1000, partition=0)
        assert sum(map(len, await consumer.next_batches(timeout=1.0))) == 2


@pytest.mark.ci
@simulated
async def test_a_slow_reader_gets_no_more_than_it_can_finish_as_a_member(site):
    await site.write(b"order", count=300)
    async with site.member(offset_reset="earliest", max_poll_interval=10.0) as consumer:
        while batches := await consumer.next_batches(timeout=3.0):
            await asyncio.sleep(0.05 * sum(map(len, batches)))
    assert await site.offsets() == {0: 300, 1: 300, 2: 300}
