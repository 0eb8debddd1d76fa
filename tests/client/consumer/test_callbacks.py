"""Rebalance callbacks run inside the program's own calls, and never beside the program."""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from contextlib import closing, suppress
from contextvars import ContextVar

import pytest

import pegel
from tests.client.consumer.simulated import protocols, read, simulated
from tests.client.sync.served import served

MANUAL = {"commit": "manual", "offset_reset": "earliest"}
# A cancelled read waits this long for its callback, and then interrupts it.
IMPATIENT = {"max_poll_interval": 6.0}


def _noting(calls):
    """Callbacks that note their name and their task."""
    return {
        name: lambda _, name=name: calls.append((name, asyncio.current_task()))
        for name in ("on_assigned", "on_revoked", "on_lost")
    }


@protocols
@simulated
async def test_callbacks_wait_for_a_call_and_run_in_its_task(site, protocol):
    calls, me = [], asyncio.current_task()
    async with site.new_client() as client:
        first = client.consumer("orders", group="g", group_protocol=protocol, **_noting(calls))
        await first.start()
        await asyncio.sleep(3.0)
        assert calls == []
        await read(first)
        async with site.member(group_protocol=protocol):
            await asyncio.sleep(8.0)  # the program stores what it has gathered
            assert calls == [("on_assigned", me)]
            await first.next_batch(timeout=0)
            assert calls[1:] == [("on_revoked", me)]
    assert calls[2:] == [("on_revoked", me)]


@protocols
@pytest.mark.parametrize("failure", [LookupError, pytest.param(TimeoutError, marks=pytest.mark.ci)])
@simulated
async def test_nothing_is_committed_after_a_failed_or_cancelled_on_revoked(site, protocol, failure):
    failed = []

    async def store(partitions):
        if not failed:
            failed.extend(partitions)
            await asyncio.sleep(60.0 if failure is TimeoutError else 0.0)
            raise LookupError
        await first.commit()

    await site.write(b"order")
    async with site.member(
        group_protocol=protocol, on_revoked=store, **MANUAL, **IMPATIENT
    ) as first:
        assert len(await read(first, 3.0)) == 3
        async with site.member(group_protocol=protocol, **MANUAL):
            with pytest.raises(failure):
                async with asyncio.timeout(10.0):
                    await first.next_batch()
            with suppress(pegel.CommitFailedError):
                await first.commit()
            await first.commit(dict.fromkeys(failed, 1))
            await first.close()
    assert failed
    assert not {tp.partition for tp in failed} & (await site.offsets()).keys()


@protocols
@simulated
async def test_closing_after_a_failed_on_revoked_does_not_commit_the_other_partitions(
    site, protocol
):
    async def store(partitions):
        if rows:
            rows.clear()
            raise LookupError
        await first.commit()

    await site.write(b"order")
    async with site.member(group_protocol=protocol, on_revoked=store, **MANUAL) as first:
        rows = await read(first, 3.0)
        async with site.member(group_protocol=protocol, **MANUAL):
            with pytest.raises(LookupError):
                await first.next_batch()
            await first.close()
    assert await site.offsets() == {}


@protocols
@simulated
@pytest.mark.ci
async def test_a_cancelled_on_revoked_does_not_pass_for_a_read_without_records(site, protocol):
    async def store(partitions):
        await asyncio.sleep(60.0)
        await first.commit()

    await site.write(b"order")
    async with site.member(
        group_protocol=protocol, on_revoked=store, **MANUAL, **IMPATIENT
    ) as first:
        await read(first, 3.0)
        with pytest.raises(TimeoutError):  # this cancels no callback, and is harmless
            await asyncio.wait_for(first.next_batch(), 1.0)
        async with site.member(group_protocol=protocol, **MANUAL):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(first.next_batch(), 10.0)
            with pytest.raises(pegel.CommitFailedError):
                await first.commit()
            with pytest.raises(pegel.GroupError):
                await first.next_batch(timeout=0)
            await first.close()
    assert await site.offsets() == {}


@protocols
@simulated
async def test_closing_from_another_task_lets_a_running_on_revoked_commit(site, protocol):
    has_begun = asyncio.Event()

    async def store(partitions):
        has_begun.set()
        await asyncio.sleep(1.0)
        await first.commit()

    await site.write(b"order")
    async with site.member(group_protocol=protocol, on_revoked=store, **MANUAL) as first:
        await read(first, 3.0)
        reading = asyncio.create_task(first.next_batch())
        async with site.member(group_protocol=protocol, **MANUAL):
            await has_begun.wait()
            await first.close()
            with pytest.raises(pegel.ClosedError):
                await reading
    assert await site.offsets() == {0: 1, 1: 1, 2: 1}


@protocols
@pytest.mark.parametrize("reads_on", [True, pytest.param(False, marks=pytest.mark.ci)])
@simulated
@pytest.mark.ci
async def test_a_program_that_stays_away_is_told_of_the_loss(site, caplog, protocol, reads_on):
    calls = []
    async with site.member(group_protocol=protocol, max_poll_interval=5, **_noting(calls)) as first:
        await first.wait_for_assignment()
        async with site.member(group_protocol=protocol):
            await asyncio.sleep(15.0)
            if reads_on:
                await read(first)
    assert [name for name, _ in calls[:2]] == ["on_assigned", "on_lost"]
    assert "max_poll_interval" in caplog.text


@simulated
@pytest.mark.ci
async def test_a_cancelled_on_assigned_runs_again_and_no_timeout_cuts_it_short(site):
    async def seek(partitions):
        await asyncio.sleep(20.0)
        consumer.seek(("orders", 0), 0)

    await site.write(b"old", 0)
    async with site.member(on_assigned=seek, **IMPATIENT) as consumer:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(consumer.next_batch(), 5.0)
        await consumer.next_batch(timeout=1.0)
        assert await read(consumer) == [b"old"]


@protocols
@simulated
@pytest.mark.ci
async def test_a_cancelled_read_lets_its_callbacks_finish(site, protocol):
    calls = []

    async def slow(partitions):
        calls.append("began")
        with suppress(TimeoutError):  # the callback's own timeouts still work
            async with asyncio.timeout(0.7):
                await asyncio.Event().wait()
        await first.commit()
        calls.append("ended")

    async def read_impatiently():
        found = []
        for _ in range(20):
            with suppress(TimeoutError):
                found.append(await asyncio.wait_for(anext(first), 0.5))
            assert calls.count("began") == calls.count("ended")
        return found

    await site.write(b"order")
    async with site.member(
        group_protocol=protocol, on_assigned=slow, on_revoked=slow, **MANUAL
    ) as first:
        assert len(await read_impatiently()) == 3
        async with site.member(group_protocol=protocol, **MANUAL):
            assert await read_impatiently() == []
            assert await site.offsets() == {0: 1, 1: 1, 2: 1}


@simulated
async def test_the_error_of_a_callback_is_not_lost_with_its_cancelled_read(site, caplog):
    async def broken(partitions):
        await asyncio.sleep(10.0)
        raise LookupError

    async with site.member(on_assigned=broken) as consumer:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(consumer), 4.0)
        assert "a cancelled read waits for on_assigned" in caplog.text
        with pytest.raises(LookupError):
            await asyncio.wait_for(anext(consumer), 1.0)


@simulated
async def test_the_reader_sees_the_context_variables_that_a_callback_sets(site):
    owned = ContextVar("owned")

    async def note(partitions):
        owned.set(len(partitions))

    async with site.member(on_assigned=note) as consumer:
        await consumer.wait_for_assignment(30.0)
        assert owned.get() == 3


@simulated
async def test_closing_waits_for_a_slow_on_revoked_and_then_leaves(site):
    async def store(partitions):
        await asyncio.sleep(20.0)
        await consumer.commit()

    await site.write(b"order")
    async with site.member(on_revoked=store, **MANUAL) as consumer:
        await read(consumer, 3.0)
    assert await site.offsets() == {0: 1, 1: 1, 2: 1}
    assert not (await site.client.admin.describe_group("g")).members


@simulated
async def test_a_task_that_only_watches_leaves_callbacks_to_the_loop(site):
    calls = []

    async def work():
        async for _ in first:
            await asyncio.sleep(10.0)

    async with site.member(**_noting(calls)) as first:
        await site.write(b"order", 0)
        loop = asyncio.create_task(work())
        await asyncio.sleep(2.0)
        async with site.member():
            await asyncio.sleep(3.0)
            await first.wait_for_assignment()
            assert calls == [("on_assigned", loop), ("on_revoked", loop)]
        first.stop()
        await loop


def test_synchronous_callbacks_can_use_the_threads_database_and_the_consumer():
    def note(partitions):
        database.execute("SELECT 1")
        calls.append((threading.current_thread(), consumer.position(partitions[0])))

    calls = []
    with (
        served() as cluster,
        closing(sqlite3.connect(":memory:")) as database,
        pegel.Client(cluster.bootstrap) as client,
    ):
        client.create_topic("t")
        consumer = client.consumer("t", group="g", on_assigned=note, on_revoked=note)
        consumer.wait_for_assignment(60)
    assert calls == [(threading.current_thread(), 0)] * 2


@pytest.mark.parametrize("failure", [LookupError, KeyboardInterrupt])
def test_the_error_of_a_callback_keeps_its_traceback(failure):
    def broken(partitions):
        raise failure

    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        with pytest.raises(failure) as caught:
            next(client.consumer("t", group="g", on_assigned=broken))
    assert caught.traceback[-1].name == "broken"


@protocols
@simulated
async def test_a_member_that_closes_before_on_assigned_has_run_saves_the_start(site, protocol):
    options = {"group_protocol": protocol, "offset_reset": "latest"}
    async with site.member(**options, on_assigned=lambda _: None):
        await asyncio.sleep(5.0)
        await site.write(b"order")
    async with site.member(**options) as second:
        assert await read(second, 5.0) == [b"order"] * 3
