"""A backlog comes in batches of ``max_records``, or else of a size that suits the program."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel.consumer.reading.batch_sizing import BatchSizer
from pegel.protocol.record_batch import Codec, encode_batch
from tests.client.consumer.group_members import connected, fill
from tests.client.consumer.simulated import read, simulated


def _sizes(seconds_for, count=60):
    found, now, sizer = [], 0.0, BatchSizer(longest=75.0)
    for _ in range(count):
        found.append(max(1, min(sizer.wanted, 1000)))
        sizer.on_taken(found[-1], now)
        now += seconds_for(found[-1])
        sizer.on_back(now)
    return found


@pytest.mark.parametrize("seconds", [0.3, 0.6, 0.99, 2.0, 30.0])
def test_a_fixed_cost_leads_to_full_batches(seconds):
    assert set(_sizes(lambda _: seconds)[12:]) == {1000}


@pytest.mark.parametrize("seed", quick_first(range(10), quick=6))
def test_a_fixed_cost_that_varies_leads_to_large_batches(seed):
    rng = Random(seed)
    assert min(_sizes(lambda _: rng.uniform(1, 3), 200)[100:]) >= 500


@pytest.mark.parametrize("seconds", [1.05, 3.0])
def test_batches_stay_large_when_the_database_slows_down(seconds):
    costs = iter([0.01] * 10)
    assert set(_sizes(lambda _: next(costs, seconds))[20:]) == {1000}


@pytest.mark.parametrize(("each", "usual", "largest"), [(1 / 32, 32, 64), (2, 1, 2), (200, 1, 1)])
def test_a_cost_for_each_record_keeps_batches_small(each, usual, largest):
    sizes = _sizes(lambda records: records * each)
    assert max(sizes) == largest
    assert sizes.count(usual) >= 54


async def _drained(consumer, total, *, across):
    """The size of each read of a sink with a fixed cost."""
    sizes = []
    while sum(sizes) < total:
        batches = await consumer.next_batches() if across else [await consumer.next_batch()]
        sizes.append(sum(map(len, batches)))
        await asyncio.sleep(1.5)
    return sizes


@pytest.mark.ci
@pytest.mark.parametrize("across", [False, True])
async def test_a_slow_sink_catches_up_with_defaults(across):
    async with (
        connected(partitions=1) as (cluster, client),
        client.consumer("t", offset_reset="earliest") as consumer,
    ):
        fill(cluster, 3000, batch=1)
        assert len(await _drained(consumer, 3000, across=across)) <= 12


@pytest.mark.parametrize("across", [False, True])
@pytest.mark.parametrize(
    ("size", "count", "codec"),
    [
        pytest.param(1, 1, Codec.NONE, marks=pytest.mark.ci),
        pytest.param(1, 1, Codec.LZ4, marks=pytest.mark.ci),
        (2000, 40, Codec.NONE),
    ],
)
async def test_max_records_is_the_size_of_every_read(across, size, count, codec):
    async with connected(partitions=1) as (cluster, client):
        [log] = cluster.topics["t"].partitions
        for _ in range(3200 // count):
            log.append(encode_batch([bytes(size)] * count, timestamps=0, codec=codec))
        async with client.consumer("t", offset_reset="earliest", max_records=1500) as consumer:
            assert await _drained(consumer, 3200, across=across) == [1500, 1500, 200]


@pytest.mark.parametrize(
    "busy",
    [
        pytest.param(0, marks=pytest.mark.ci),
        1,
        pytest.param(2, marks=pytest.mark.ci),
        pytest.param(3, marks=pytest.mark.ci),
    ],
)
async def test_a_busy_partition_makes_up_for_quiet_ones(busy):
    async with connected(brokers=2) as (cluster, client):
        fill(cluster, 10)
        cluster.topics["t"].partitions[busy].append(encode_batch([b""] * 1000, timestamps=0))
        async with client.consumer("t", offset_reset="earliest", max_records=500) as consumer:
            assert await _drained(consumer, 1040, across=True) == [500, 500, 40]


@simulated
async def test_the_first_read_is_full_and_a_single_record_does_not_wait_for_more(site):
    await site.write(b"order", count=100)
    async with site.member(offset_reset="earliest", max_records=250) as consumer:
        assert await _drained(consumer, 300, across=True) == [250, 50]
        await read(consumer)
        await site.write(b"order", 0)
        async with asyncio.timeout(0.2):  # of simulated time
            assert len(await consumer.next_batches()) == 1
