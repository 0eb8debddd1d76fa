"""Closing delivers what is buffered or reports its failure, and waits only while that helps."""

from __future__ import annotations

import asyncio
import gc
from contextlib import asynccontextmanager, suppress

import pytest

import pegel
from dev.support.tiers import marked
from pegel.cluster.ending import cause_of
from pegel.cluster.patience import Cause
from tests.client.consumer.simulated import protocols, read, simulated

WAYS = ["producer's block", "producer.close", "client's block", "dropped", "sys.exit(0)"]


async def _down_for(site, seconds):
    """Kill all brokers, and start them again later; ``None``: never."""
    nodes = site.cluster.nodes
    for node_id in nodes:
        await site.kill(node_id)
    if seconds is not None:
        for node in nodes.values():
            site.cluster.scheduler.after(seconds, node.release)


@asynccontextmanager
async def _importing(site, way, **options):
    """Queues ten records when the block ends, and then ends in the given way."""
    with suppress(SystemExit):
        async with site.new_client() as client:
            producer = client.producer(**options)
            await producer.send("orders", b"first", partition=0)
            yield
            for _ in range(10):
                await producer.send_soon("orders", b"queued", partition=0)
            if way == "producer's block":
                async with producer:
                    pass
            elif way == "producer.close":
                await producer.close()
            elif way == "sys.exit(0)":
                raise SystemExit(0)
            elif way == "exception":
                raise LookupError
            elif way == "dropped":
                with pytest.warns(ResourceWarning):  # noqa: PT031
                    del producer
                    gc.collect()


@pytest.mark.parametrize("way", marked(WAYS, pytest.mark.ci, except_for=["client's block"]))
@simulated
async def test_records_outlast_an_outage_at_a_normal_end(site, caplog, way):
    async with _importing(site, way):
        await _down_for(site, 20.0)
    assert "more for the acknowledgement of 10 records" in caplog.text
    async with site.client.consumer("orders", offset_reset="earliest") as consumer:
        assert (await read(consumer, 10.0)).count(b"queued") == 10


@pytest.mark.parametrize("way", WAYS)
@simulated
async def test_records_that_time_out_at_a_normal_end_are_raised(site, way):
    with pytest.raises(pegel.DeliveryTimeoutError, match="10 records"):
        async with _importing(site, way, delivery_timeout=20.0):
            await _down_for(site, None)


@simulated
async def test_an_exception_keeps_the_short_wait_and_is_the_one_raised(site, caplog):
    with pytest.raises(LookupError):
        async with asyncio.timeout(15.0), _importing(site, "exception"):
            await _down_for(site, None)
    assert "10 records not acknowledged" in caplog.text


@simulated
async def test_a_quick_end_says_nothing(site, caplog):
    async with _importing(site, "client's block"):
        caplog.clear()
    await asyncio.sleep(30.0)
    assert "closing waits" not in caplog.text


@simulated
async def test_a_task_that_keeps_sending_does_not_hold_up_the_client(site):
    async def keep_sending():
        with suppress(pegel.ClosedError):
            while True:
                await producer.send_soon("orders", b"more")
                await asyncio.sleep(0.02)

    async with asyncio.timeout(15.0), site.new_client() as client:
        producer = client.producer(linger_ms=100)
        sending = asyncio.create_task(keep_sending())
        await asyncio.sleep(1.0)
    await sending


@protocols
@pytest.mark.parametrize("outage", [12.0, None])
@simulated
async def test_the_last_commit_is_delivered_or_raised(site, protocol, outage):
    await site.write(b"order", 0)
    async with site.new_client() as client:
        consumer = client.consumer(
            "orders", group="g", group_protocol=protocol, offset_reset="earliest"
        )
        assert await consumer.next_batch(30.0)
        await _down_for(site, outage)
        assert await consumer.next_batch(0) is None
        if outage is None:
            with pytest.raises(pegel.CommitFailedError, match="no commit within 30 s"):
                await consumer.close()
        else:
            await consumer.close()
            assert (await site.offsets())[0] == 1


@simulated
async def test_a_consumer_with_a_timeout_only_logs_its_last_commit(site, caplog):
    await site.write(b"order", 0)
    consumer = site.member(offset_reset="earliest")
    assert await consumer.next_batch(30.0)
    await _down_for(site, None)
    await consumer.next_batch(0)
    async with asyncio.timeout(5.0):
        await consumer.close(2.0)
    assert "no commit within" in caplog.text


@simulated
async def test_a_queue_raises_if_its_last_job_is_not_confirmed(site):
    queue = site.client.queue("orders", group="workers")
    (await _taken_job(site, queue)).accept()
    await _down_for(site, None)
    with pytest.raises(pegel.PegelError, match="did not confirm 1 finished job"):
        await queue.close()


@simulated
async def test_a_worker_raises_if_its_last_job_is_not_confirmed(site):
    stop = asyncio.Event()

    async def last_job(_job):
        await _down_for(site, None)
        stop.set()

    working = asyncio.create_task(site.client.work("orders", last_job, group="workers", stop=stop))
    await asyncio.sleep(10.0)
    await site.write(b"job", 0)
    with pytest.raises(pegel.PegelError, match="did not confirm 1 finished job"):
        await working


@asynccontextmanager
async def _outage_ends_within(site, seconds):
    await _down_for(site, None)
    async with asyncio.timeout(seconds):
        yield


async def _taken_job(site, queue):
    taking = asyncio.create_task(anext(queue))
    await asyncio.sleep(10.0)
    await site.write(b"job", 0)
    return await taking


@protocols
@pytest.mark.parametrize("reason", ["stop", "commit timed out", "except"])
@simulated
async def test_a_commit_that_is_not_counted_on_gets_a_short_wait(site, caplog, protocol, reason):
    await site.write(b"order", 0)
    consumer = site.member(group_protocol=protocol, offset_reset="earliest")
    assert await consumer.next_batch(30.0)
    async with _outage_ends_within(site, 6.5):
        await consumer.next_batch(0)
        if reason == "stop":
            consumer.stop()
        elif reason == "commit timed out":
            with pytest.raises(pegel.PegelError):
                await consumer.commit(timeout=1.0)

        if reason == "except":
            try:
                raise LookupError
            except LookupError:
                await consumer.close()
            assert "no commit within 5 s" in caplog.text
        else:
            with pytest.raises(pegel.CommitFailedError, match="no commit within 5 s"):
                await consumer.close()


@pytest.mark.parametrize("step", ["send", "commit"])
@simulated
async def test_the_transaction_of_a_stopped_consumer_ends_in_an_outage(site, step):
    async def copy():
        async with site.new_client() as client:
            consumer = client.consumer("orders", group="g", offset_reset="earliest")
            async with client.producer(transactional_id="t") as producer, consumer:
                assert await consumer.next_batch(30.0)
                async with producer.transaction(consumer):
                    await producer.send("t", b"copy")
                    await _down_for(site, None)
                    asyncio.get_running_loop().call_later(20.0, consumer.stop)
                    limit.reschedule(asyncio.get_running_loop().time() + 29.0)
                    if step == "send":
                        await producer.send("t", b"copy")

    await site.write(b"order", 0)
    with pytest.raises(pegel.PegelError, match="left unfinished, because its consumer was stopped"):
        async with asyncio.timeout(None) as limit:
            await copy()


@simulated
async def test_a_stopped_consumer_commits_a_transaction_whose_program_is_slow(site):
    await site.write(b"order", 0)
    consumer = site.member(offset_reset="earliest")
    async with site.client.producer(transactional_id="t", linger_ms=60_000) as producer, consumer:
        assert await consumer.next_batch(30.0)
        async with producer.transaction(consumer):
            consumer.stop()
            await producer.send_soon("t", b"copy")
            await asyncio.sleep(12.0)
    assert (await site.offsets())[0] == 1


@pytest.mark.parametrize("outcome", ["done", "dead letter"])
@simulated
async def test_a_stopped_worker_ends_in_an_outage(site, caplog, outcome):
    stop = asyncio.Event()

    async def last_job(job):
        await _down_for(site, None)
        stop.set()
        if outcome == "dead letter":
            job.reject()

    work = site.client.work("orders", last_job, group="workers", stop=stop, dead_letters="t")
    working = asyncio.create_task(work)
    await asyncio.sleep(10.0)
    await site.write(b"job", 0)
    await stop.wait()
    with suppress(pegel.PegelError):
        await asyncio.wait_for(working, 9.5)
    assert ("did not confirm" if outcome == "done" else "giving back 1 job") in caplog.text


@pytest.mark.parametrize("timeout", [0.0, 2.0])
@simulated
async def test_the_timeout_of_a_client_covers_all_that_it_owns(site, timeout):
    client = site.new_client()
    queue = client.queue("orders", group="workers")
    await _taken_job(site, queue)
    consumer = client.consumer("orders", group="g", offset_reset="earliest")
    assert await consumer.next_batch(30.0)
    working = asyncio.create_task(client.work("t", print, group="others"))
    await client.lock("lock").acquire()
    producer, in_transaction = client.producer(), client.producer(transactional_id="t")
    await in_transaction.begin_transaction()
    await in_transaction.send("orders", b"in a transaction")
    async with _outage_ends_within(site, timeout + 0.6):
        await consumer.next_batch(0)
        await producer.send_soon("orders", b"queued")
        committing = asyncio.create_task(in_transaction.commit_transaction())
        await asyncio.sleep(0)
        with pytest.raises(pegel.ClosedError, match="1 record that nobody awaited") as raised:
            await client.close(timeout)
        others = await asyncio.gather(working, committing, return_exceptions=True)
    assert "no commit within" in str(raised.value.__notes__)
    assert all(isinstance(error, pegel.ClosedError) for error in others)


@simulated
async def test_a_cancelled_wait_does_not_hide_the_other_records_of_its_batch(site):
    producer = site.client.producer(delivery_timeout=8.0)
    await producer.send("orders", b"first")
    await _down_for(site, None)
    awaited, _ = [await producer.send_soon("orders", b"lost", partition=0) for _ in range(2)]
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(asyncio.gather(awaited), 1.0)
    await asyncio.sleep(10.0)
    with pytest.raises(pegel.DeliveryTimeoutError):
        await awaited
    with pytest.raises(pegel.DeliveryTimeoutError, match="1 record that nobody awaited"):
        await producer.close()


@simulated
async def test_closing_the_client_after_ctrl_c_raises_its_losses(site):
    client = site.new_client()
    producer = client.producer()
    await producer.send("orders", b"first")
    await _down_for(site, None)
    await producer.send_soon("orders", b"lost")
    try:
        raise KeyboardInterrupt
    except KeyboardInterrupt:
        with pytest.raises(pegel.ClosedError, match="1 record that nobody awaited"):
            await client.close()


@simulated
async def test_a_call_that_found_the_buffer_full_is_not_waited_for(site):
    producer = site.client.producer(batch_bytes=1000, buffer_bytes=3000)
    await producer.send("orders", b"first")
    async with _outage_ends_within(site, 6.5):
        with pytest.raises(pegel.BufferFullError) as raised:
            await producer.send_many("orders", [bytes(900)] * 10, timeout=1.0)
        assert not raised.value.may_be_written
        await producer.close()


def test_what_counts_as_a_failure():
    causes = {
        Cause.FINISHED: [None, SystemExit(), SystemExit(0), GeneratorExit()],
        Cause.FAILED: [LookupError(), SystemExit(1), SystemExit("why")],
        Cause.INTERRUPTED: [KeyboardInterrupt(), asyncio.CancelledError()],
    }
    for cause, errors in causes.items():
        assert set(map(cause_of, errors)) == {cause}
