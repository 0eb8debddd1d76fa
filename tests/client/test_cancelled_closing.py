"""Closing is cancelled, or one task closes a client while another closes a part of it."""

import asyncio

import anyio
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


async def _cancel_at_every_await(task):
    while task.cancel():
        await asyncio.sleep(0)


@simulated
async def test_a_worker_that_anyio_cancels_returns_its_job_and_leaves(site):
    async def hang(_job):
        scope.cancel()
        await asyncio.Future()

    await site.write(b"job", 0)
    with anyio.CancelScope() as scope:
        await site.client.work("orders", hang, group="workers")
    assert not (await site.client.admin.describe_group("workers")).members
    async with asyncio.timeout(5.0), site.client.queue("orders", group="workers") as queue:
        assert (await anext(queue)).value == b"job"


@simulated
async def test_anyio_still_ends_closing_at_a_deadline_of_its_own(site):
    producer = site.new_client().producer()
    await producer.send("orders", b"first")
    for node_id in site.cluster.nodes:
        await site.kill(node_id)
    await producer.send_soon("orders", b"lost")
    with anyio.CancelScope() as outer:
        outer.cancel()
        try:
            await asyncio.Future()
        finally:
            with anyio.move_on_after(1.0, shield=True) as limit:
                await producer.close()
    assert limit.cancelled_caught


@simulated
async def test_a_worker_that_is_cancelled_again_does_not_keep_its_job(site):
    async def hang(_job):
        has_begun.set()
        await asyncio.Future()

    has_begun = asyncio.Event()
    working = asyncio.create_task(site.client.work("orders", hang, group="workers"))
    await asyncio.sleep(10.0)
    await site.write(b"job", 0)
    await has_begun.wait()
    await _cancel_at_every_await(working)
    await asyncio.sleep(60.0)
    assert not (await site.client.admin.describe_group("workers")).members
    async with site.client.queue("orders", group="workers") as queue:
        assert (await anext(queue)).value == b"job"


@protocols
@simulated
async def test_a_consumer_that_is_cancelled_again_does_not_stay_in_its_group(site, protocol):
    await site.write(b"order")
    consumer = site.member(group_protocol=protocol, offset_reset="earliest")
    assert await consumer.next_batch(30.0)
    await consumer.next_batch(1.0)
    await _cancel_at_every_await(await _begun(consumer.close(), 1))
    await asyncio.sleep(60.0)
    assert not (await site.client.admin.describe_group("g")).members


@simulated
async def test_records_do_not_wait_for_the_callback_of_another_task(site):
    client = site.new_client()
    consumer = client.consumer("orders", group="g", on_revoked=lambda _: asyncio.sleep(4.0))
    await consumer.wait_for_assignment(30.0)
    delivery = await client.producer(linger_ms=10_000).send_soon("orders", b"buffered")
    closing = await _begun(consumer.close(), 1)
    await client.close(3.0)
    assert (await delivery).offset == 0
    await closing


@simulated
async def test_a_task_that_begins_to_take_a_lock_learns_that_the_client_is_closed(site):
    client = site.new_client()
    acquiring = await _begun(client.lock("lock").acquire(), 2)
    await client.close()
    await asyncio.wait([acquiring])
    assert isinstance(acquiring.exception(), pegel.ClosedError)
