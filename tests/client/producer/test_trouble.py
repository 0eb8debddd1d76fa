"""Trouble that lasts: a producer asks for no more than it can use, and writes where it can."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from unittest import mock

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeBroker, FakeCluster, Fault
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import AuthorizationError, BrokerError, DeliveryTimeoutError, TopicNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.init_producer_id import InitProducerIdRequest
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.protocol.schema import Message

NOBODY = -1
# Whoever waits for one of these does not get through.
PATIENT = ClientOptions(request_timeout=60.0, connect_timeout=60.0, stall=0.05)


@asynccontextmanager
async def connected(
    options: ClientOptions | None = None,
) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(2) as cluster:
        cluster.add_topic("t", partitions=4)
        rng = random.Random(3)
        async with AsyncClient(cluster.bootstrap, options=options, rng=rng) as client:
            async with asyncio.timeout(120):
                yield cluster, client


async def test_a_producer_that_gets_no_id_asks_once_for_each_send() -> None:
    """It asked thousands of times a second, with nothing to send, until it was closed."""
    async with connected() as (cluster, client):
        cluster.script(ApiKey.INIT_PRODUCER_ID, *[ErrorCode.CLUSTER_AUTHORIZATION_FAILED] * 1000)
        for sends in (1, 2):
            with pytest.raises(AuthorizationError):
                await client.send("t", b"x")
            await asyncio.sleep(0.3)
            assert len(cluster.requests(InitProducerIdRequest)) == sends


async def test_records_without_a_key_go_where_somebody_leads() -> None:
    """One send in four waited for the leader, to the end of its time-out."""
    async with connected() as (cluster, client):
        cluster.move("t", 1, NOBODY)
        for _ in range(8):
            await client.send("t", b"x")
        await client.send_many("t", [b"x"] * 8, keys=[None] * 8)

        cluster.move("t", 1, 2)
        await client._cluster.metadata.refresh()
        async with client.producer(linger_ms=100) as producer:
            one = await producer.send_soon("t", b"gathers others")
            queue = next(q for q in producer._sender.queues.values() if q.open is not None)
            cluster.move("t", queue.partition, NOBODY)
            await client._cluster.metadata.refresh()
            while not queue.attempts:
                await asyncio.sleep(0.01)
            assert (await producer.send("t", b"x")).partition != queue.partition
            cluster.move("t", queue.partition, 1)
            assert (await one).partition == queue.partition


@pytest.mark.usefixtures("one_turn")
@pytest.mark.interpreted
async def test_where_nobody_leads_another_partition_is_looked_for_with_new_metadata_only() -> None:
    """Each record without a key shuffled all partitions anew: 3 ms for each of ten thousand."""
    async with connected() as (cluster, client), client.producer() as producer:
        await producer.send("t", b"x")
        for partition in range(len(cluster.topics["t"].partitions)):
            cluster.move("t", partition, NOBODY)
        await client._cluster.metadata.refresh()
        sending = [await producer.send_soon("t", b"x")]
        while not all(queue.attempts for queue in producer._sender.queues.values()):
            await asyncio.sleep(0.005)
            sending.append(await producer.send_soon("t", b"x"))
        sticky = producer._appender._sticky
        with mock.patch.object(sticky, "switch", wraps=sticky.switch) as switch:
            sending += [await producer.send_soon("t", b"x") for _ in range(200)]
        assert switch.call_count <= 1
        for partition in range(len(cluster.topics["t"].partitions)):
            cluster.move("t", partition, 1)
        await asyncio.gather(*sending)


async def test_a_broker_that_hangs_before_it_is_connected_is_left_once_another_leads() -> None:
    async with connected(PATIENT) as (cluster, client):
        await client.send("t", b"x", partition=1)  # by the other broker
        cluster.brokers[1].hung = True
        sending = asyncio.create_task(client.send("t", b"x", partition=0))
        await asyncio.sleep(0.1)
        cluster.move("t", 0, 2)
        assert (await sending).partition == 0


async def test_a_broker_that_reads_no_more_is_left_without_acknowledgements_too() -> None:
    async with connected(PATIENT) as (cluster, client), client.producer(acks=0) as producer:
        await producer.send("t", b"x", partition=0)
        for connection in cluster.brokers[1].connections:
            assert connection.transport is not None
            connection.transport.pause_reading()
        sending = asyncio.create_task(producer.send_many("t", [bytes(500_000)] * 100, partition=0))
        await asyncio.sleep(0.3)
        assert not sending.done()
        cluster.move("t", 0, 2)
        await sending


async def test_acks_0_loses_only_the_write_on_which_a_former_leader_hangs_up() -> None:
    async with connected(PATIENT) as (cluster, client), client.producer(acks=0) as producer:
        log = cluster.topics["t"].partitions[0]
        await producer.send("t", b"first", partition=0)
        await asyncio.sleep(1)
        assert log.log_end_offset == 1
        cluster.move("t", 0, 2)
        cluster.script(ApiKey.PRODUCE, Fault.DROP)
        for value in (b"refused", b"next"):
            await producer.send("t", value, partition=0)
            await asyncio.sleep(1)
        assert log.log_end_offset == 2


async def test_acks_0_goes_on_after_one_refresh_when_its_idle_connection_is_closed() -> None:
    async with connected(PATIENT) as (cluster, client), client.producer(acks=0) as producer:
        await producer.send("t", b"first", partition=0)
        await asyncio.sleep(1)
        refreshes = len(cluster.requests(MetadataRequest))
        for connection in list(cluster.brokers[1].connections):
            connection.close()
        await asyncio.sleep(1)
        await producer.send("t", b"next", partition=0)
        await asyncio.sleep(1)
        assert cluster.topics["t"].partitions[0].log_end_offset == 2
        assert len(cluster.requests(MetadataRequest)) == refreshes + 1


async def test_acks_0_finds_the_new_leader_although_each_write_has_its_own_producer() -> None:
    async with connected(PATIENT) as (cluster, client):

        async def write(value: bytes) -> None:
            async with client.producer(acks=0) as producer:
                await producer.send("t", value, partition=0)
            await asyncio.sleep(1)

        await write(b"first")
        cluster.move("t", 0, 2)
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE)
        await write(b"refused")
        for connection in list(cluster.brokers[1].connections):  # after the producer's end
            connection.close()
        await asyncio.sleep(1)
        await write(b"next")
        assert cluster.topics["t"].partitions[0].values() == [b"first", b"next"]


async def test_a_record_reaches_a_topic_that_is_created_again_although_others_gave_it_up() -> None:
    async with connected(ClientOptions(topic_grace=0.05)) as (cluster, client):
        await client._cluster.metadata.topic("t")
        del cluster.topics["t"]
        sending = asyncio.create_task(client.send("t", b"x", partition=0))
        while "t" in client._cluster.metadata.view.topics:
            await asyncio.sleep(0.01)
        with pytest.raises(TopicNotFoundError):
            await client.send("t", b"y")
        cluster.add_topic("t")
        assert (await sending).offset == 0


async def test_a_record_for_a_partition_without_a_leader_fails_with_the_reason() -> None:
    """It was "connection refused" by the address of the broker that had led it."""
    async with connected() as (cluster, client):
        await client.send("t", b"1", partition=1)
        cluster.brokers[2].stop()
        cluster.topics["t"].partitions[1].leader = NOBODY
        await client._cluster.metadata.refresh()
        async with client.producer(delivery_timeout=0.1) as producer:
            with pytest.raises(DeliveryTimeoutError, match="no leader: of its replicas"):
                await producer.send("t", b"2", partition=1)


async def test_a_batch_that_is_found_too_large_after_its_time_is_not_sent_again() -> None:
    """Its halves were written after all, and their memory was given back twice."""
    async with connected(PATIENT) as (cluster, client):
        answer: asyncio.Future[Message] = asyncio.get_running_loop().create_future()
        asked: list[tuple[Message, int]] = []

        def answer_later(_: FakeBroker, message: Message, version: int) -> Message:
            asked.append((message, version))
            return answer  # type: ignore[return-value]

        cluster.script(ApiKey.PRODUCE, answer_later)
        async with client.producer(delivery_timeout=0.5) as producer:
            with pytest.raises(DeliveryTimeoutError):
                await producer.send_many("t", [b"a", b"b"], partition=0)
            error = ErrorCode.MESSAGE_TOO_LARGE
            answer.set_result(HANDLERS[ApiKey.PRODUCE](cluster, 1, *asked[0], error=error))
            while producer._sender.queues["t", 0].in_flight:
                await asyncio.sleep(0)
            await producer.flush()
            assert producer._sender.memory.used == 0
        assert cluster.topics["t"].partitions[0].values() == []


@pytest.mark.parametrize("code", [ErrorCode.INVALID_RECORD, ErrorCode.INVALID_REQUIRED_ACKS])
async def test_the_counter_of_a_failure_exists_before_the_first_one(code) -> None:
    async with connected() as (cluster, client), client.producer() as producer:
        before = dict(producer._sender.stats.errors)
        cluster.script(ApiKey.PRODUCE, code)
        with pytest.raises(BrokerError):
            await producer.send("t", b"refused")
        after = producer._sender.stats.errors
    assert (after.keys(), sum(before.values()), sum(after.values())) == (before.keys(), 0, 1)
