"""What a transaction has read is committed by that transaction, or read again."""

from __future__ import annotations

import asyncio
import threading
from contextlib import suppress

import pytest

import pegel
from dev.support.losses import offsets_if_any
from dev.support.tiers import marked
from pegel.runtime.processes.caller import calling_thread
from tests.client.consumer.simulated import read, simulated
from tests.client.sync.served import served


@simulated
async def test_the_first_transaction_includes_what_was_gathered_for_it(site):
    async with site.client.producer(transactional_id="x") as producer, site.member() as consumer:
        await site.write(b"order", count=10)
        assert len(await read(consumer)) == 30
        assert await site.offsets() == {}
        await producer.begin_transaction(consumer)
        await producer.abort_transaction()
        assert len(await read(consumer)) == 30


@pytest.mark.parametrize("fails", [False, pytest.param(True, marks=pytest.mark.ci)])
@simulated
async def test_without_a_transaction_only_a_clean_close_commits_what_was_held(site, fails):
    with suppress(ZeroDivisionError):
        async with site.client.producer(transactional_id="x"), site.member() as consumer:
            await site.write(b"order")
            await read(consumer)
            if fails:
                raise ZeroDivisionError
    assert await site.offsets() == ({} if fails else dict.fromkeys(range(3), 1))


@pytest.mark.parametrize(
    "reason",
    marked(
        ["writes alone", "is closed", "stays idle"], pytest.mark.ci, except_for=["writes alone"]
    ),
)
@simulated
async def test_a_consumer_commits_beside_a_producer_that_is_not_meant_for_it(site, reason):
    producer = site.client.producer(transactional_id="x", transaction_timeout=5.0)
    async with producer, site.member() as consumer:
        await site.write(b"order")
        await read(consumer)
        if reason == "writes alone":
            await producer.begin_transaction()
        elif reason == "is closed":
            await producer.close()
        await asyncio.sleep(5.0 if reason == "stays idle" else 1.0)
        assert await site.offsets() == {0: 1, 1: 1, 2: 1}


@simulated
async def test_a_rebalance_waits_for_a_transaction_that_reads_on(site):
    async with site.client.producer(transactional_id="x") as producer, site.member() as first:
        await site.write(b"order")
        second = site.member()
        async with producer.transaction(first):
            await read(first)
            await second.start()
            await read(first, 3.0)
        assert await read(second, 3.0) == []
        assert second.assignment
        await second.close()


@simulated
async def test_a_transaction_fails_if_another_member_got_what_was_gathered(site):
    async with site.client.producer(transactional_id="x") as producer, site.member() as first:
        await site.write(b"order")
        await read(first)
        async with site.member() as second:
            moved = await read(second, 3.0)
            await producer.begin_transaction(first)
            with pytest.raises(pegel.TransactionAbortedError) as caught:
                await producer.commit_transaction()
            assert caught.value.retriable
            assert len(moved + await read(first)) == 3


@pytest.mark.parametrize(
    "closes",
    marked(
        ["client's block", "client", "consumer", "producer first"],
        pytest.mark.ci,
        except_for=["client's block"],
    ),
)
@simulated
async def test_any_close_after_an_exception_keeps_what_was_gathered(site, closes):
    with suppress(ZeroDivisionError):
        async with site.new_client() as client:
            producer = client.producer(transactional_id="x")
            consumer = client.consumer("orders", group="g", offset_reset="earliest")
            try:
                await site.write(b"order")
                assert len(await read(consumer, 3.0)) == 3
                raise ZeroDivisionError
            finally:
                if closes == "producer first":
                    await producer.close()
                    await asyncio.sleep(2.0)
                elif closes != "client's block":
                    await (client if closes == "client" else consumer).close()
    assert await site.offsets() == {}


@pytest.mark.parametrize("has_transacted", [False, pytest.param(True, marks=pytest.mark.ci)])
@simulated
async def test_a_rebalance_names_the_records_that_wait_for_a_transaction(
    site, caplog, has_transacted
):
    async with site.client.producer(transactional_id="x") as producer, site.member() as first:
        if has_transacted:
            await producer.begin_transaction(first)
            await producer.commit_transaction()
        await site.write(b"order")
        await read(first)
        async with site.member() as second:
            (moved,) = await second.wait_for_assignment()
    assert f"will read {moved} from offset 0 again" in caplog.text
    assert ("a client of its own" in caplog.text) != has_transacted


@pytest.mark.parametrize("fails", [False, pytest.param(True, marks=pytest.mark.ci)])
def test_the_synchronous_client_notices_an_exception_when_it_is_closed(fails):
    with served() as cluster:
        cluster.add_topic("t", 1)
        with suppress(ZeroDivisionError), pegel.Client(cluster.bootstrap) as client:
            client.send("t", b"order")
            _unused = client.producer(transactional_id="x")
            consumer = client.consumer("t", group="g", offset_reset="earliest")
            assert consumer.next_batch()
            assert consumer.next_batch(timeout=0) is None
            if fails:
                raise ZeroDivisionError
        with pegel.Client(cluster.bootstrap) as client:
            assert len(offsets_if_any(client, "g")) == (0 if fails else 1)


@pytest.mark.parametrize(
    "reader",
    marked(
        ["is cancelled", "raises", "still runs", "returns"],
        pytest.mark.ci,
        except_for=["is cancelled"],
    ),
)
@simulated
async def test_a_close_commits_what_another_task_gathered_only_if_that_task_returned(site, reader):
    async def gather():
        await read(consumer)
        if reader == "raises":
            raise ZeroDivisionError
        if reader != "returns":
            await asyncio.sleep(60)

    async with site.client.producer(transactional_id="x") as producer, site.member() as consumer:
        await site.write(b"order")
        task = asyncio.create_task(gather())
        await asyncio.sleep(5.0)
        if reader == "is cancelled":
            task.cancel()
            await producer.close()
            await asyncio.sleep(2.0)
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)
    assert await site.offsets() == (dict.fromkeys(range(3), 1) if reader == "returns" else {})


@simulated
async def test_a_producer_that_has_failed_delays_no_later_consumer(site):
    producer = site.client.producer(transactional_id="x")
    with suppress(ZeroDivisionError):
        async with producer:
            raise ZeroDivisionError
    async with site.member() as consumer:
        await site.write(b"order")
        await read(consumer)
        assert await site.offsets() == {0: 1, 1: 1, 2: 1}


@simulated
async def test_what_a_thread_gathered_before_it_died_is_not_committed(site):
    async def gather():
        before = calling_thread.set(threading.Thread())  # as in a synchronous call; it is not alive
        try:
            await read(consumer)
        finally:
            calling_thread.reset(before)

    async with site.client.producer(transactional_id="x") as producer, site.member() as consumer:
        await site.write(b"order")
        await asyncio.create_task(gather())
        await producer.close()
        await asyncio.sleep(2.0)
    assert await site.offsets() == {}
