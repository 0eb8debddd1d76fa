"""Automatic commits, and the acceptance of jobs, wait for what their client has sent."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, nullcontext, suppress
from types import SimpleNamespace

import pytest

import pegel
from pegel.consumer.commits.output_gate import OutputGate
from pegel.runtime.clock import RealClock
from tests.client.consumer.simulated import read, simulated

TOO_LARGE = bytes(5000)


async def _prepare(site):
    await site.client.create_topic("receipts", partitions=1, config={"max.message.bytes": 1000})
    await site.write(b"order", 0)


@pytest.mark.parametrize("closed_first", ["consumer", "producer", "client"])
@simulated
async def test_a_record_whose_result_has_failed_is_not_committed(site, closed_first):
    await _prepare(site)
    client = site.new_client()
    parts = {
        "client": client,
        "producer": client.producer(),
        "consumer": client.consumer("orders", group="g"),
    }

    async def run():
        async with AsyncExitStack() as stack:
            for name in sorted(parts, key=lambda name: name == closed_first):
                await stack.enter_async_context(parts[name])
            while await parts["consumer"].next_batch(timeout=3.0):
                await parts["producer"].send_soon("receipts", TOO_LARGE)

    with pytest.raises(pegel.RecordTooLargeError):
        await run()
    assert await site.offsets() == {}


@pytest.mark.parametrize("goes_on", [False, True])
@simulated
async def test_commits_resume_if_the_program_reads_on_after_the_error(site, goes_on):
    await _prepare(site)
    async with site.client.producer() as producer, site.member() as consumer:
        await consumer.next_batch()
        await producer.send_soon("receipts", TOO_LARGE)
        with pytest.raises(pegel.RecordTooLargeError):
            await read(consumer)
        await producer.flush()
        if goes_on:
            await read(consumer)
    assert await site.offsets() == ({0: 1} if goes_on else {})


@simulated
async def test_a_failed_send_that_raises_at_once_holds_back_no_earlier_record(site):
    await _prepare(site)
    await site.write(b"order", 0)
    with suppress(pegel.RecordTooLargeError):
        async with site.member() as consumer:
            async for record in consumer:
                await site.client.send("receipts", TOO_LARGE if record.offset else b"receipt")
    assert await site.offsets() == {0: 1}


@simulated
async def test_a_commit_waits_for_a_lingering_record_which_closing_sends(site):
    await _prepare(site)
    async with site.client.producer(linger_ms=60_000) as producer:
        async with site.member() as consumer:
            await consumer.next_batch()
            receipt = await producer.send_soon("receipts", b"receipt")
            await read(consumer)
            assert (receipt.done, await site.offsets()) == (False, {})
        assert (receipt.done, await site.offsets()) == (True, {0: 1})


@simulated
async def test_a_stuck_producer_costs_no_member_its_place(site, caplog):
    await site.client.create_topic(
        "stuck", partitions=1, replication=3, config={"min.insync.replicas": 3}
    )
    await site.write(b"order")
    await site.kill(3)
    await asyncio.sleep(10.0)
    producer = site.client.producer()
    await producer.send_soon("stuck", b"unrelated")
    first = site.member(max_poll_interval=4.0)
    await read(first, 5.0)
    reading = asyncio.create_task(read(first, 20.0))
    async with site.new_client() as client, client.consumer("orders", group="g") as second:
        await read(second, 10.0)
        assert len(first.assignment) + len(second.assignment) == 3
        assert first.assignment
        assert second.assignment
    await reading
    assert "no longer a member" not in caplog.text
    with pytest.raises(pegel.RequestTimeoutError, match="have not delivered"):
        await first.close()
    with suppress(pegel.ClosedError):
        await producer.close(0)


@simulated
async def test_a_job_whose_result_has_failed_comes_again(site):
    await _prepare(site)
    producer, deliveries = site.client.producer(), []
    async with site.client.queue("orders", group="workers") as queue:
        async for job in queue:
            deliveries.append(job.deliveries)
            await producer.send_soon("receipts", TOO_LARGE if len(deliveries) == 1 else b"receipt")
            if len(deliveries) == 2:
                queue.stop()
    assert deliveries == [1, 2]
    await producer.close()  # the job has got the failure


@simulated
async def test_an_attempt_whose_result_has_failed_is_repeated(site):
    await _prepare(site)
    producer, stop = site.client.producer(), asyncio.Event()

    async def handle(job):
        await producer.send_soon("receipts", TOO_LARGE if job.deliveries == 1 else b"receipt")
        if job.deliveries > 1:
            stop.set()

    await site.client.work("orders", handle, group="workers", stop=stop)
    await producer.close()  # the job has got the failure


async def test_a_position_that_comes_during_a_drain_waits_for_its_own_output():
    delivered, committed = asyncio.Event(), []

    async def settle():
        await delivered.wait()

    async def settle_for_ever():
        await asyncio.Event().wait()

    outbox = SimpleNamespace(is_idle=False, settle=settle, hurried=nullcontext)
    results = SimpleNamespace(have_failed=lambda *_: False)
    cluster = SimpleNamespace(outbox=outbox, clock=RealClock())
    gate = OutputGate(cluster, results, "g", lambda tp, position: committed.append(position))
    gate.add(("t", 0), 1)
    draining = asyncio.create_task(gate.drain())
    await asyncio.sleep(0)
    outbox.settle = settle_for_ever
    gate.add(("t", 0), 2)
    delivered.set()
    await draining
    await gate.close()
    assert committed == [1]
