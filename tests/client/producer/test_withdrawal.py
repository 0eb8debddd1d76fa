"""A send that ends before its records have left is withdrawn, and errors say what was written."""

import asyncio
from random import Random

import pytest

import pegel
from dev.support.fake_broker import Fault
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.consumer.simulated import read, simulated
from tests.client.producer.harness import connected, values_in

SENDS = {
    "send": lambda producer, **options: producer.send("t", b"late", **options),
    "send_many": lambda producer, **options: producer.send_many("t", [b"late"] * 2, **options),
}


@pytest.mark.parametrize("is_intercepted", [False, True])
@pytest.mark.parametrize("is_cancelled", [False, True])
@pytest.mark.parametrize("send", SENDS)
async def test_a_send_that_has_not_left_is_never_written(send, is_cancelled, is_intercepted):
    interceptors = [pegel.ProducerInterceptor()] * is_intercepted
    async with connected() as (cluster, client):
        await client.send("t", b"first")
        async with client.producer(linger_ms=600_000, interceptors=interceptors) as producer:
            if is_cancelled:
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(SENDS[send](producer), 0.01)
            else:
                with pytest.raises(pegel.RequestTimeoutError, match="not written") as raised:
                    await SENDS[send](producer, timeout=0.01)
                assert not raised.value.may_be_written
            assert producer._sender.memory.used == 0
            await producer.send_soon("t", b"last")
        assert values_in(cluster) == [b"first", b"last"]


@pytest.mark.parametrize("send", SENDS)
async def test_a_send_that_has_left_may_be_written(send):
    async with connected() as (cluster, client), client.producer() as producer:
        await producer.send("t", b"first")
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE)
        with pytest.raises(pegel.RequestTimeoutError, match="may still be written") as raised:
            await SENDS[send](producer, timeout=0.01)
        assert raised.value.may_be_written
        await producer.flush()
        assert b"late" in values_in(cluster)


@pytest.mark.parametrize("was_unanswered", [False, True])
async def test_a_refusal_proves_nothing_about_an_earlier_attempt(was_unanswered):
    async with connected() as (cluster, client):
        await client.send("t", b"first")
        faults = [Fault.DROP_AFTER] * was_unanswered
        cluster.script(ApiKey.PRODUCE, *faults, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        with pytest.raises(pegel.AuthorizationError) as raised:
            await client.send("t", b"refused")
        assert raised.value.may_be_written == was_unanswered


@pytest.mark.parametrize("seed", range(3))
@simulated
async def test_the_other_records_of_the_batch_keep_their_fields_and_offsets(site, seed):
    """The broker finds the batch too large, so it is also split."""
    random, kept = Random(seed), {}
    await site.client.create_topic("small", partitions=1, config={"max.message.bytes": 300})
    async with site.client.producer(linger_ms=600_000) as producer:
        for number in range(60):
            value = b"%020d" % number
            fields = {"key": value, "headers": {"n": value}, "timestamp": 10**12 + number}
            if random.random() < 0.5:
                kept[number] = await producer.send_soon("small", value, **fields)
            else:
                with pytest.raises(pegel.RequestTimeoutError):
                    await producer.send("small", value, **fields, timeout=0.1)
    assert [(await delivery).offset for delivery in kept.values()] == list(range(len(kept)))
    async with site.client.consumer("small", offset_reset="earliest") as consumer:
        for number in kept:
            record = await anext(consumer)
            assert record.value == record.key == dict(record.headers)["n"] == b"%020d" % number
            assert record.timestamp == 10**12 + number


@simulated
async def test_attempts_that_brokers_have_only_refused_are_withdrawn(site):
    settings = {"min.insync.replicas": 3}
    await site.client.create_topic("strict", partitions=1, replication=3, config=settings)
    await site.client.send("strict", b"first")
    leader = (await site.client.admin.describe_topic("strict")).partitions[0].leader
    await site.kill(leader % 3 + 1)
    await asyncio.sleep(10.0)
    in_doubt = []
    for number in range(5):
        with pytest.raises(pegel.RequestTimeoutError) as raised:
            await site.client.send("strict", b"%d" % number, timeout=1.0)
        in_doubt += [b"%d" % number] * raised.value.may_be_written
    await site.client.admin.alter_config("topic", "strict", {"min.insync.replicas": 2})
    await site.client.send("strict", b"last")
    async with site.client.consumer("strict", offset_reset="earliest") as consumer:
        assert await read(consumer) == [b"first", *in_doubt, b"last"]
    assert len(in_doubt) < 5


@simulated
async def test_a_transaction_goes_on_without_a_withdrawn_record(site):
    producer = site.client.producer(transactional_id="x", linger_ms=600_000)
    async with producer, producer.transaction():
        await producer.send_soon("orders", b"before", partition=0)
        for partition in 0, 1:
            with pytest.raises(pegel.RequestTimeoutError):
                await producer.send("orders", b"late", partition=partition, timeout=1.0)
        await producer.send_soon("orders", b"after", partition=0)
    async with site.member() as consumer:
        assert await read(consumer) == [b"before", b"after"]
