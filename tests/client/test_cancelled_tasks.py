"""After other code has cancelled all tasks, each part of the client goes on or raises an error."""

import asyncio
import re
import threading
from contextlib import suppress

import pytest

import pegel
from pegel.cluster.coordinator import Coordinator
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from tests.client.consumer.simulated import protocols, simulated
from tests.client.producer.harness import connected, values_in
from tests.client.sync.served import served


def _cancel_others(*spared):
    for task in asyncio.all_tasks() - {asyncio.current_task(), *spared}:
        task.cancel()


@protocols
@simulated
async def test_a_member_raises_and_still_commits_on_closing(site, protocol):
    await site.write(b"order", 0)
    async with site.member(group_protocol=protocol, offset_reset="earliest") as consumer:
        assert await consumer.next_batch(30.0)
        _cancel_others()
        with pytest.raises(pegel.GroupError, match="other code has cancelled"):
            await consumer.next_batch(30.0)
        with pytest.raises(pegel.GroupError, match="other code has cancelled"):
            await consumer.wait_for_assignment()
    assert (await site.offsets())[0] == 1


@pytest.mark.parametrize("kind", ["worker", "queue"])
@simulated
async def test_a_worker_raises(site, kind):
    async def work():
        if kind == "worker":
            await site.client.work("orders", print, group="workers")
        async with site.client.queue("orders", group="workers") as queue:
            await anext(queue)

    working = asyncio.create_task(work())
    await asyncio.sleep(10.0)
    _cancel_others(working)
    with pytest.raises(pegel.PegelError, match="other code has cancelled"):
        await working


@simulated
async def test_a_pattern_still_finds_new_topics(site):
    async with site.client.consumer(re.compile("orders.*")) as consumer:
        _cancel_others()
        await site.client.create_topic("orders-2", partitions=1)
        await site.write(b"new", 0, topic="orders-2")
        assert (await consumer.next_batch(90.0)).values == [b"new"]


@simulated
async def test_a_commit_of_a_transaction_raises(site):
    async with site.client.producer(transactional_id="t") as producer:
        await producer.begin_transaction()
        await producer.send("orders", b"order")
        asyncio.get_running_loop().call_soon(_cancel_others, asyncio.current_task())
        with pytest.raises(pegel.PegelError, match="left unfinished, because other code"):
            await producer.commit_transaction()


@pytest.mark.parametrize("turns", range(1, 60, 2))
async def test_a_producer_goes_on(turns):
    async with connected() as (cluster, client), client.producer(delivery_timeout=10) as producer:
        sending = asyncio.create_task(producer.send("t", b"first"))
        for _ in range(turns):
            await asyncio.sleep(0)
        _cancel_others(sending)
        with suppress(pegel.PegelError):
            await sending
        await producer.send("t", b"second")
        assert values_in(cluster)[-1] == b"second"


async def test_a_send_whose_topic_was_being_looked_up_may_be_retried():
    async with connected() as (cluster, client), client.producer() as producer:
        sending = asyncio.create_task(producer.send("t", b"first"))
        await asyncio.sleep(0)
        _cancel_others(sending)
        with pytest.raises(pegel.PegelError, match="nothing was written") as raised:
            await sending
        assert (raised.value.retriable, values_in(cluster)) == (True, [])


@pytest.mark.parametrize("is_known", [False, True])
@simulated
async def test_a_request_to_a_coordinator_is_sent_again(site, is_known):
    coordinator = Coordinator(site.client._cluster, "group")
    request = DescribeGroupsRequest(groups=["group"])
    if is_known:
        await coordinator.ask(request, DescribeGroupsResponse, lambda _: 0, timeout=30.0)
    asyncio.get_running_loop().call_soon(_cancel_others, asyncio.current_task())
    assert (
        await coordinator.ask(request, DescribeGroupsResponse, lambda _: 0, timeout=30.0)
    ).groups


async def test_closing_raises_an_error_instead_of_cancelling_its_caller():
    async with connected() as (_, client):
        producer = client.producer()
        await producer.send("t", b"first")
        asyncio.get_running_loop().call_soon(_cancel_others, asyncio.current_task())
        with pytest.raises(pegel.PegelError, match="records or commits may be lost"):
            await client.close()
        await producer.close()


def test_a_synchronous_producer_reports_the_loss_and_goes_on():
    cancelled = threading.Event()

    def on_delivery(*_):
        producer.send_soon("t", b"second")
        asyncio.get_running_loop().call_soon(_cancel_others)
        asyncio.get_running_loop().call_soon(cancelled.set)

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        producer = client.producer()
        producer.send_soon("t", b"first", on_delivery=on_delivery)
        assert cancelled.wait(30)
        with pytest.raises(pegel.PegelError, match="task was cancelled"):
            producer.flush(30)
        producer.send_soon("t", b"third").result(30)
        assert values_in(cluster) == [b"first", b"third"]
