"""Cached metadata refuses nothing before it has been refreshed."""

from __future__ import annotations

import asyncio

import pytest

import pegel
from tests.client.consumer.simulated import read, simulated
from tests.client.sync.served import served

NEW = pegel.TopicPartition("orders", 3)


class _Interceptor(pegel.ProducerInterceptor):
    pass


async def _grow_behind_its_back(site):
    await site.client.send("orders", b"old", partition=0)
    await asyncio.sleep(2.0)
    async with site.new_client() as other:
        await other.admin.grow_topic("orders", 4)
    await asyncio.sleep(2.0)


async def _values(site):
    async with site.client.consumer(partitions=[NEW], offset_reset="earliest") as consumer:
        return await read(consumer)


@pytest.mark.parametrize("interceptors", [[], [_Interceptor()]], ids=["plain", "intercepted"])
@pytest.mark.parametrize("many_first", [False, True])
@simulated
async def test_sends_reach_a_new_partition_in_their_order(site, interceptors, many_first):
    await _grow_behind_its_back(site)
    producer = site.client.producer(interceptors=interceptors)
    values = [b"%d" % number for number in range(6)]
    await asyncio.gather(
        *(
            producer.send_many("orders", [value], partition=3)
            if number % 2 != many_first
            else producer.send("orders", value, partition=3)
            for number, value in enumerate(values)
        )
    )
    assert await _values(site) == values
    with pytest.raises(ValueError, match="partitions 0 to 3, not 4"):
        await producer.send("orders", b"", partition=4)


@simulated
async def test_a_consumer_can_choose_a_new_partition(site):
    await _grow_behind_its_back(site)
    assert await _values(site) == []


@simulated
async def test_a_new_consumer_of_the_topic_has_the_new_partition(site):
    await _grow_behind_its_back(site)
    async with site.client.consumer("orders", offset_reset="earliest") as consumer:
        assert NEW in await consumer.end_offsets()


@simulated
async def test_records_can_be_deleted_from_a_new_partition(site):
    await _grow_behind_its_back(site)
    assert await site.client.admin.delete_records({NEW: 0}) == {NEW: 0}


@simulated
async def test_a_client_that_creates_a_topic_again_forgets_its_partitions(site):
    await site.client.send("orders", b"old")
    async with site.new_client() as other:
        await other.delete_topic("orders")
    await site.client.create_topic("orders", partitions=1)
    keys = [b"%d" % number for number in range(20)]
    assert (await site.client.send_many("orders", keys, keys=keys)).count == 20


@pytest.mark.parametrize("in_callback", [False, True])
def test_the_synchronous_send_soon_reaches_a_new_partition(in_callback):
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=1)
        producer = client.producer()
        producer.send("t", b"old")
        with pegel.Client(cluster.bootstrap) as other:
            other.admin.grow_topic("t", 2)
        sent = []

        def send(*_):
            sent.append(producer.send_soon("t", b"new", partition=1))

        producer.send_soon("t", b"", on_delivery=send if in_callback else None)
        if not in_callback:
            send()
        client.close()
        assert cluster.topics["t"].partitions[1].values() == [b"new"]
