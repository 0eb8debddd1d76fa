"""Two tasks or threads close the same client, or the same producer, at the same time."""

import asyncio
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager

import pytest

import pegel
from pegel.cluster.overlapping_closes import OverlappingCloses
from pegel.protocol.api_keys import ApiKey
from tests.client.consumer.simulated import simulated
from tests.client.producer.harness import values_in
from tests.client.sync.served import served

parts = pytest.mark.parametrize("part", ["client", "producer"])


async def _being_closed(site, part, topic="orders"):
    """Return the part, the task that is closing it, and the delivery of a buffered record."""
    client = site.new_client()
    producer = client.producer(linger_ms=10_000)
    delivery = await producer.send_soon(topic, b"x" * 2000)
    closed = client if part == "client" else producer
    first = asyncio.create_task(closed.close())
    await asyncio.sleep(0)
    assert not delivery.done
    return closed, first, delivery


@parts
@simulated
async def test_the_second_task_waits_for_the_records(site, part):
    closed, first, delivery = await _being_closed(site, part)
    await closed.close()
    assert delivery.done
    assert (await delivery).offset == 0
    assert first.done()


@parts
@simulated
async def test_both_tasks_get_the_failure_and_a_later_call_does_not(site, part):
    await site.client.create_topic("small", config={"max.message.bytes": 1000})
    closed, first, _ = await _being_closed(site, part, "small")
    with pytest.raises(pegel.RecordTooLargeError):
        await closed.close()
    assert isinstance(first.exception(), pegel.RecordTooLargeError)
    await closed.close()


@parts
@simulated
async def test_the_second_task_learns_that_the_first_was_cancelled(site, part):
    closed, first, _ = await _being_closed(site, part)
    asyncio.get_running_loop().call_soon(first.cancel)
    with pytest.raises(pegel.PegelError, match=f"interrupted while it closed the {part}"):
        await closed.close()


@parts
@simulated
async def test_the_second_task_gives_up_without_ending_the_first(site, part):
    closed, first, delivery = await _being_closed(site, part)
    with pytest.raises(pegel.PegelError, match=f"still closing the {part}"):
        await closed.close(timeout=0)
    second = asyncio.create_task(closed.close())
    await asyncio.sleep(0)
    assert second.cancel()
    await first
    assert (await delivery).offset == 0


@pytest.mark.parametrize("first", ["client", "consumer"])
@simulated
async def test_a_callback_does_not_wait_for_the_call_that_waits_for_it(site, first):
    async def on_revoked(_partitions):
        await asyncio.sleep(1.0)
        async with asyncio.timeout(0.1):
            await asyncio.gather(client.close())
        closed.append(True)

    client, closed = site.new_client(), []
    consumer = client.consumer("orders", group="g", on_revoked=on_revoked)
    await consumer.wait_for_assignment(30.0)
    await asyncio.gather(*([consumer.close()] if first == "consumer" else []), client.close())
    assert closed


@simulated
async def test_the_second_task_waits_until_a_consumer_has_left(site):
    consumer = site.member(on_revoked=lambda _: asyncio.sleep(3.0))
    await consumer.wait_for_assignment(30.0)
    first = asyncio.create_task(consumer.close())
    await asyncio.sleep(0)
    await consumer.close(timeout=1.0)
    assert not first.done()
    await consumer.close()
    assert first.done()
    assert not (await site.client.admin.describe_group("g")).members


@simulated
async def test_a_callback_may_close_the_consumer_that_is_closing(site):
    async def on_revoked(_partitions):
        async with asyncio.timeout(0.1):
            await consumer.close()
        closed.append(True)

    consumer, closed = site.member(on_revoked=on_revoked), []
    await consumer.wait_for_assignment(30.0)
    await consumer.close()
    assert closed


@simulated
async def test_a_task_that_has_outlived_its_callback_waits(site):
    async def close_later():
        await is_closing.wait()
        await client.close()
        return delivery.done

    def on_assigned(_partitions):
        tasks.append(asyncio.create_task(close_later()))

    client, is_closing, tasks = site.new_client(), asyncio.Event(), []
    consumer = client.consumer("orders", group="g", on_assigned=on_assigned)
    await consumer.wait_for_assignment(30.0)
    delivery = await client.producer(linger_ms=10_000).send_soon("orders", b"buffered")
    is_closing.set()
    await client.close()
    assert await tasks[0]


@simulated
async def test_a_worker_does_not_wait_for_the_call_that_waits_for_it(site):
    async def close_too():
        async with asyncio.timeout(0.1):
            await client.close()
        closed.append(True)

    async def handle(_job):
        has_begun.set()
        try:
            await asyncio.Future()
        finally:
            await close_too()

    @asynccontextmanager
    async def around():
        try:
            yield
        finally:
            await close_too()

    client, has_begun, closed = site.new_client(), asyncio.Event(), []
    work = asyncio.create_task(client.work("orders", handle, group="w", around_worker=around))
    await asyncio.sleep(10.0)
    await site.write(b"job", 0)
    await has_begun.wait()
    await client.close()
    await asyncio.wait([work])
    assert isinstance(work.exception(), pegel.ClosedError)
    assert closed == [True, True]


@simulated
async def test_the_wait_ends_if_a_callback_waits_for_the_second_task(site, caplog):
    async def close_too():
        await is_revoked.wait()
        await client.close()

    async def on_revoked(_partitions):
        is_revoked.set()
        await asyncio.wait([second])

    client, is_revoked = site.new_client(), asyncio.Event()
    second = asyncio.create_task(close_too())
    consumer = client.consumer("orders", group="g", on_revoked=on_revoked)
    await consumer.wait_for_assignment(30.0)
    await client.close()
    assert "still closing the client" in str(second.exception())
    assert "more for another thread or task that is closing the client" in caplog.text


def test_the_second_thread_waits_for_the_records():
    def hold_back(broker, request, version):
        is_flushing.set()
        assert may_answer.wait(30)
        return broker.answer(request, version)

    is_flushing, may_answer = threading.Event(), threading.Event()
    with served() as cluster, ThreadPoolExecutor(1) as other_thread:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, hold_back)
        client = pegel.Client(cluster.bootstrap)
        producer = client.producer(linger_ms=60_000)
        outcomes = []
        producer.send_soon("t", b"buffered", on_delivery=lambda error, _: outcomes.append(error))
        first = other_thread.submit(client.close)
        assert is_flushing.wait(30)
        with pytest.raises(pegel.PegelError, match="still closing the client"):
            client.close(timeout=0.01)
        may_answer.set()
        client.close()
        assert outcomes == [None]
        first.result(30)
        assert values_in(cluster) == [b"buffered"]


def test_the_second_thread_learns_that_the_first_was_interrupted(monkeypatch):
    def hold_back(broker, request, version):
        is_flushing.set()
        assert may_answer.wait(30)
        return broker.answer(request, version)

    def close_too():
        assert is_flushing.wait(30)
        client.close()

    def press_ctrl_c_and_wait(closes, timeout):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        return wait(closes, timeout)

    wait, is_flushing, may_answer = OverlappingCloses.wait, threading.Event(), threading.Event()
    monkeypatch.setattr(OverlappingCloses, "wait", press_ctrl_c_and_wait)
    with served() as cluster, ThreadPoolExecutor(1) as other_thread:
        cluster.add_topic("t")
        cluster.script(ApiKey.PRODUCE, hold_back)
        client = pegel.Client(cluster.bootstrap)
        client.producer(linger_ms=60_000).send_soon("t", b"buffered")
        second = other_thread.submit(close_too)
        earlier = signal.signal(signal.SIGUSR1, signal.default_int_handler)
        try:
            with pytest.raises(KeyboardInterrupt):
                client.close()
            assert "was interrupted while it closed the client" in str(second.exception(30))
        finally:
            signal.signal(signal.SIGUSR1, earlier)
            may_answer.set()


def test_nobody_waits_for_a_call_on_an_event_loop_that_has_stopped():
    async def close_on_another_loop():
        async with asyncio.timeout(0):
            await client.close()

    with served() as cluster, asyncio.Runner() as runner:
        cluster.add_topic("t")
        client, loop = pegel.AsyncClient(cluster.bootstrap), runner.get_loop()
        runner.run(client.send("t", b"record"))
        first = loop.create_task(client.close())
        loop.stop()
        loop.run_forever()
        assert not first.done()
        asyncio.run(close_on_another_loop())
        loop.run_until_complete(first)


def test_a_delivery_callback_cannot_close_the_client_and_the_client_goes_on():
    def on_delivery(_error, _where):
        try:
            client.close()
        except RuntimeError as error:
            refusals.append(str(error))

    refusals = []
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        producer = client.producer()
        producer.send_soon("t", b"first", on_delivery=on_delivery)
        producer.flush()
        producer.send("t", b"second")
        assert values_in(cluster) == [b"first", b"second"]
    assert "the client's own thread" in refusals[0]


def test_parts_of_a_closed_client_can_be_closed():
    with served() as cluster:
        cluster.add_topic("t")
        with pegel.Client(cluster.bootstrap) as client:
            producer, consumer = client.producer(), client.consumer("t")
        producer.close()
        consumer.close()
        with pytest.raises(pegel.ClosedError):
            producer.send("t", b"late")
