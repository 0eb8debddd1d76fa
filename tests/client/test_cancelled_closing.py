"""A program cancels its own task while that task closes a queue or a consumer."""

import asyncio

import pytest

import pegel
from tests.client.consumer.simulated import protocols, simulated

# How many turns of the event loop closing has had when it is cancelled.
turns = pytest.mark.parametrize("turns", [1, 2, 3, 6])


async def _queue_with_a_job(site, client):
    queue = client.queue("orders", group="workers")
    taking = asyncio.create_task(anext(queue))
    await asyncio.sleep(10.0)
    await site.write(b"job", 0)
    await taking
    return queue


async def _begun(closing, turns):
    task = asyncio.create_task(closing)
    for _ in range(turns):
        await asyncio.sleep(0)
    assert not task.done()
    return task


@turns
@simulated
async def test_the_client_closes_without_an_error(site, turns):
    async with site.new_client() as client:
        queue = await _queue_with_a_job(site, client)
        closing = await _begun(queue.close(), turns)
        asyncio.get_running_loop().call_later(0.0001, closing.cancel)
    await asyncio.wait([closing])
    assert closing.cancelled()


@turns
@simulated
async def test_another_caller_is_not_cancelled_too(site, turns):
    queue = await _queue_with_a_job(site, site.client)
    first = await _begun(queue.close(), 1)
    second = await _begun(queue.close(), turns)
    first.cancel()
    await asyncio.wait([first, second])
    assert (first.cancelled(), second.cancelled()) == (True, False)
    assert second.exception() is None


@simulated
async def test_a_caller_that_only_waits_does_not_interrupt_closing(site, caplog):
    queue = await _queue_with_a_job(site, site.client)
    first = await _begun(queue.close(), 1)
    second = await _begun(queue.close(), 1)
    second.cancel()
    await asyncio.wait([first, second])
    assert (first.cancelled(), second.cancelled()) == (False, True)
    assert first.exception() is None
    assert "did not confirm" not in caplog.text


@turns
@simulated
async def test_the_queue_does_not_stay_in_its_group(site, turns):
    queue = await _queue_with_a_job(site, site.client)
    closing = await _begun(queue.close(), turns)
    closing.cancel()
    await asyncio.sleep(60.0)
    assert not (await site.client.admin.describe_group("workers")).members


@protocols
@simulated
async def test_the_client_waits_for_a_consumer_that_a_cancelled_task_closes(site, protocol):
    async def work(client):
        options = {"group": "g", "group_protocol": protocol, "offset_reset": "earliest"}
        async with client.consumer("orders", **options) as consumer:
            await consumer.next_batch(30.0)
            has_read.set()
            await consumer.next_batch(30.0)

    has_read = asyncio.Event()
    await site.write(b"order", 0)
    async with site.new_client() as client:
        working = asyncio.create_task(work(client))
        await has_read.wait()
        working.cancel()
        await asyncio.sleep(0)
    await asyncio.wait([working])
    assert (await site.offsets())[0] == 1
    assert not (await site.client.admin.describe_group("g")).members


@simulated
async def test_a_callback_that_closes_the_client_does_not_wait_for_itself(site):
    async def on_revoked(_partitions):
        async with asyncio.timeout(5.0):
            await client.close()
        closed.append(True)

    client, closed = site.new_client(), []
    consumer = client.consumer("orders", group="g", on_revoked=on_revoked)
    await consumer.wait_for_assignment(30.0)
    await consumer.close()
    assert closed


@simulated
async def test_a_block_is_left_when_its_coroutine_is_closed_outside_a_task(site):
    async def work():
        async with consumer:
            entered.append(True)
            await asyncio.Future()

    consumer, entered = site.client.consumer(partitions=[("orders", 0)]), []
    await consumer.next_batch(1.0)
    abandoned = work()
    abandoned.send(None)
    assert entered
    asyncio.get_running_loop().call_soon(abandoned.close)  # as the garbage collector does
    await asyncio.sleep(0.1)
    with pytest.raises(pegel.ClosedError):
        await consumer.next_batch(0)
    async with asyncio.timeout(5.0):
        await site.client.close()
