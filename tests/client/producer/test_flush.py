"""``flush`` returns only if the program knows of every record that has failed while it waited."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import pegel
from dev.support.fake_broker import Fault
from dev.support.waiting import wait_until
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.producer.harness import connected
from tests.client.sync.served import served


async def _await_delivery(producer, **options):
    await (await producer.send_soon("t", b"refused", **options))


async def _await(delivery):
    await delivery


WAITS = {
    "send": lambda producer: producer.send("t", b"refused"),
    "send_many": lambda producer: producer.send_many("t", [b"refused"] * 3),
    "delivery": _await_delivery,
}


async def _refusing(cluster, client):
    """Return a producer whose next batch waits for a flush, and is then refused."""
    await client.send("t", b"first")
    cluster.script(ApiKey.PRODUCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    return client.producer(linger_ms=600_000)


async def _cancel_wait(wait):
    task = asyncio.create_task(wait)
    await asyncio.sleep(0.01)
    assert task.cancel()
    await asyncio.wait([task])


@pytest.mark.parametrize("wait", WAITS)
async def test_a_record_whose_wait_was_cancelled_is_raised_once(wait):
    async with connected() as (cluster, client), client.producer() as producer:
        await producer.send("t", b"first")
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        await _cancel_wait(WAITS[wait](producer))
        with pytest.raises(pegel.PegelError, match="that nobody awaited"):
            await producer.flush()
        await producer.flush()


@pytest.mark.parametrize("wait", WAITS)
async def test_a_failure_that_another_task_receives_is_not_raised(wait):
    async with connected() as (cluster, client), await _refusing(cluster, client) as producer:
        waiting = asyncio.create_task(WAITS[wait](producer))
        await asyncio.sleep(0.01)
        await producer.flush()
        with pytest.raises(pegel.PegelError):
            await waiting


async def test_a_record_that_is_awaited_again_leaves_the_others_to_be_reported():
    async with connected() as (cluster, client), await _refusing(cluster, client) as producer:
        deliveries = [await producer.send_soon("t", b"refused") for _ in range(3)]
        for delivery in deliveries:
            await _cancel_wait(_await(delivery))
        again = asyncio.create_task(_await(deliveries[1]))
        await asyncio.sleep(0)
        with pytest.raises(pegel.PegelError, match="2 records that nobody awaited"):
            await producer.flush()
        with pytest.raises(pegel.PegelError):
            await again


async def test_a_failure_that_a_callback_receives_is_not_raised():
    errors = []
    async with connected() as (cluster, client), await _refusing(cluster, client) as producer:
        await _cancel_wait(_await_delivery(producer, on_delivery=lambda e, _: errors.append(e)))
        await producer.flush()
    assert isinstance(errors[0], pegel.PegelError)


async def test_a_wait_that_is_cancelled_just_when_its_record_fails_hides_nothing():
    async with connected() as (cluster, client), await _refusing(cluster, client) as producer:
        waiting = asyncio.create_task(producer.send("t", b"refused"))
        await producer.send_soon("t", b"refused", on_delivery=lambda *_: waiting.cancel())
        await asyncio.sleep(0.01)
        with pytest.raises(pegel.PegelError, match="1 record that nobody awaited"):
            await producer.flush()
        assert waiting.cancelled()


@pytest.mark.usefixtures("one_turn")
async def test_a_failure_that_neither_a_cancelled_wait_nor_a_flush_raises_is_logged(caplog):
    async with connected() as (cluster, client), client.producer(linger_ms=50) as producer:
        await producer.send("t", b"first")
        cluster.script(ApiKey.PRODUCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        errors = []

        def cancel(error, _):
            errors.append(error)
            waiting.cancel()

        waiting = asyncio.create_task(producer.send("t", b"refused"))
        await producer.send_soon("t", b"refused", on_delivery=cancel)
        await asyncio.wait([waiting])
        assert waiting.cancelled()
        await producer.flush()
    expected = f"1 record not acknowledged after the program had stopped waiting: {errors[0]}"
    assert caplog.messages.count(expected) == 1


async def test_a_flush_that_is_cancelled_leaves_the_failure_to_the_next():
    async with connected() as (cluster, client), await _refusing(cluster, client) as producer:
        await producer.send_soon("t", b"refused", on_delivery=lambda *_: flushing.cancel())
        await producer.send_soon("t", b"refused")
        flushing = asyncio.create_task(producer.flush())
        await asyncio.wait([flushing])
        assert flushing.cancelled()
        with pytest.raises(pegel.PegelError, match="1 record that nobody awaited"):
            await producer.flush()


async def test_a_flush_ends_with_its_timeout_and_the_record_is_still_written():
    async with connected() as (cluster, client), client.producer() as producer:
        await producer.send("t", b"first")
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE)
        delivery = await producer.send_soon("t", b"late")
        with pytest.raises(pegel.RequestTimeoutError, match=r"not everything .* in 0\.01 s"):
            await producer.flush(timeout=0.01)
        assert (await delivery).offset == 1


async def test_each_flush_that_waits_for_a_record_raises():
    async with connected() as (cluster, client), await _refusing(cluster, client) as producer:
        await producer.send_soon("t", b"refused")
        outcomes = await asyncio.gather(producer.flush(), producer.flush(), return_exceptions=True)
        assert all(isinstance(outcome, pegel.PegelError) for outcome in outcomes)
        await producer.flush()


async def test_a_flush_raises_if_closing_gives_up_its_records():
    async with connected() as (cluster, client):
        producer = client.producer()
        cluster.script(ApiKey.PRODUCE, Fault.SILENCE)
        await producer.send_soon("t", b"unanswered")
        outcomes = await asyncio.gather(producer.flush(), producer.close(0), return_exceptions=True)
        assert all(isinstance(outcome, pegel.ClosedError) for outcome in outcomes)


def test_a_record_that_fails_while_a_thread_waits_for_room_in_the_buffer_is_raised():
    def refuse(broker, request, version):
        assert may_refuse.wait(60)
        response = broker.answer(request, version)
        response.responses[0].partition_responses[0].error_code = ErrorCode.INVALID_RECORD
        return response

    may_refuse = threading.Event()
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        producer = client.producer(acks=1, batch_bytes=1000, buffer_bytes=1000)
        cluster.script(ApiKey.PRODUCE, refuse)
        with pytest.raises(pegel.RequestTimeoutError):
            producer.send_soon("t", bytes(900)).result(0.2)
        producer.send_soon("t", bytes(900))
        with ThreadPoolExecutor(1) as other_thread:
            flushing = other_thread.submit(producer.flush)
            wait_until(flushing.running)
            may_refuse.set()
            assert "1 record that nobody awaited" in flushing.exception(60).__notes__[-1]
