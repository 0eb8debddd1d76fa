"""Which threads and tasks may read from a consumer, and how loops end."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

import pytest

from dev.support.fake_broker import FakeCluster
from pegel import (
    AsyncClient,
    Client,
    ClosedError,
    ConcurrentReadError,
    OffsetOutOfRangeError,
    TopicPartition,
)
from pegel.protocol.record_batch import encode_batch
from tests.client.sync.served import served

T0 = TopicPartition("t", 0)


@contextmanager
def _filled(count: int = 100) -> Iterator[tuple[FakeCluster, Client]]:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send_many("t", [b"%d" % i for i in range(count)])
        yield cluster, client


def test_stop_needs_no_other_thread() -> None:
    with _filled() as (_, client), client.consumer("t", offset_reset="earliest") as consumer:
        records, go_on = iter(consumer), threading.Event()
        next(records)
        consumer._portal.soon(go_on.wait)
        consumer.stop()
        is_stopped = consumer._inner.stopped
        go_on.set()
        assert is_stopped
        assert list(records) == []


async def test_two_tasks_that_wait_for_the_next_record_skip_none() -> None:
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with client.consumer("t", offset_reset="earliest", max_records=10) as consumer:
            both = asyncio.gather(anext(consumer), anext(consumer))
            assert await consumer.position(T0) == 0
            await client.send_many("t", [b""] * 30)
            records = [*await both, await anext(consumer)]
        assert sorted(record.offset for record in records) == [0, 1, 2]


@pytest.mark.parametrize("by_batch", [False, True], ids=["records", "batches"])
def test_a_loop_stopped_from_outside_completes_its_record(*, by_batch: bool) -> None:
    with _filled() as (_, client):
        with client.consumer("t", group="g", offset_reset="earliest", max_records=10) as consumer:
            seen = 0
            for part in consumer.batches() if by_batch else consumer:
                seen += len(part) if by_batch else 1
                if seen == 30:
                    thread = threading.Thread(target=consumer.stop)
                    thread.start()
                    thread.join()
                    consumer.lag(T0)  # a call in the client's thread, after that of stop()
            assert consumer.next_batch() is None
            assert list(consumer) == []
        assert seen == 30
        assert client.admin.group_offsets("g")[T0].offset == 30


def test_a_signal_ends_a_waiting_loop() -> None:
    with _filled(5) as (_, client), client.consumer("t", offset_reset="earliest") as consumer:
        before = signal.signal(signal.SIGUSR1, lambda *_: consumer.stop())
        try:
            for record in consumer:
                if record.offset == 4:  # there are no more records: the loop waits
                    threading.Timer(0.05, os.kill, [os.getpid(), signal.SIGUSR1]).start()
        finally:
            signal.signal(signal.SIGUSR1, before)


def test_a_signal_may_arrive_after_the_client_is_closed() -> None:
    with _filled() as (_, client):
        consumer = client.consumer("t", offset_reset="earliest")
        next(consumer)
        consumer.close()
        consumer.stop()
    consumer.stop()


def test_two_threads_with_loops_over_one_consumer() -> None:
    """The second one must not get the record that the first one is processing."""
    with _filled() as (_, client), client.consumer("t", offset_reset="earliest") as consumer:
        errors: list[ConcurrentReadError] = []

        def read(*, by_hand: bool) -> None:
            try:
                consumer.next_batch() if by_hand else next(iter(consumer))
            except ConcurrentReadError as error:
                errors.append(error)

        offsets = []
        for record in consumer:
            offsets.append(record.offset)
            if record.offset in {0, 50}:
                thread = threading.Thread(target=read, kwargs={"by_hand": record.offset == 0})
                thread.start()
                thread.join()
            if record.offset == 99:
                break
        assert offsets == list(range(100))
        assert len(errors) == 2
        assert "a consumer of its own" in str(errors[0])
        thread = threading.Thread(target=read, kwargs={"by_hand": True})
        thread.start()  # the loop has ended, so others may continue
        thread.join()
        assert len(errors) == 2


def test_threads_that_take_turns_get_each_record_once() -> None:
    with _filled(3000) as (_, client), client.consumer("t", offset_reset="earliest") as consumer:
        found: list[int] = []

        def read() -> None:
            for _ in range(1000):
                found.append(next(consumer).offset)

        threads = [threading.Thread(target=read) for _ in range(3)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert sorted(found) == list(range(3000))


@asynccontextmanager
async def connected() -> AsyncIterator[AsyncClient]:
    async with FakeCluster() as cluster:
        [log] = cluster.add_topic("t").partitions
        log.append(encode_batch([b"%d" % i for i in range(10)], timestamps=0))
        async with AsyncClient(cluster.bootstrap) as client, asyncio.timeout(120):
            yield client


async def test_two_tasks_with_loops_over_one_consumer() -> None:
    async with connected() as client, client.consumer("t", offset_reset="earliest") as consumer:

        async def first() -> int:
            async for record in consumer:
                return record.offset
            return -1

        async for record in consumer:
            with pytest.raises(ConcurrentReadError):
                await asyncio.create_task(first())
            if record.offset == 9:
                break
        assert await asyncio.create_task(first()) == 9  # the loop did not complete it


async def test_another_task_continues_while_the_error_of_a_loop_is_handled() -> None:
    async with connected() as client, client.consumer("t", offset_reset="none") as consumer:
        consumer.seek(T0, 1000)
        try:
            async for _ in consumer:
                pass
        except OffsetOutOfRangeError:  # its traceback refers to what the loop has called
            consumer.seek(T0, 3)
            batch = await asyncio.create_task(consumer.next_batch())
            assert batch is not None
            assert batch.offsets[0] == 3


async def test_timeouts_in_a_loop() -> None:
    """In Python 3.11, ``wait_for`` runs its awaitable in another task."""
    async with (
        connected() as client,
        client.consumer("t", offset_reset="earliest", max_records=2) as consumer,
    ):
        offsets = []
        async for record in consumer:
            offsets.append(record.offset)
            if record.offset % 2:  # the batch is at its end
                batch = await asyncio.wait_for(consumer.next_batch(), 20)
                assert batch is not None
                offsets += batch.offsets
            if offsets[-1] == 9:
                break
            inner = asyncio.wait_for(consumer.wait_for_assignment(), 20)
            assert await asyncio.wait_for(inner, 20) == [T0]
        assert sorted(set(offsets)) == list(range(10))


async def test_two_tasks_with_timeouts() -> None:
    async with connected() as client, client.consumer("t", offset_reset="earliest") as consumer:

        async def first() -> int:
            inner = asyncio.wait_for(anext(aiter(consumer)), 20)
            return (await asyncio.wait_for(inner, 20)).offset

        records = aiter(consumer)
        for offset in range(3):
            assert (await asyncio.wait_for(anext(records), 20)).offset == offset
            with pytest.raises(ConcurrentReadError):
                await asyncio.create_task(first())
        del records
        assert await asyncio.create_task(first()) == 2


async def test_a_new_loop_for_each_batch_makes_no_progress_and_logs_a_warning(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """Otherwise a program could collect the same batch until its memory is full."""
    async with (
        connected() as client,
        client.consumer("t", offset_reset="earliest", max_records=5) as consumer,
    ):
        for _ in range(300):
            batch = await asyncio.wait_for(anext(aiter(consumer.batches())), 20)
            assert batch.offsets[0] == 0
        await consumer.next_batch()
        assert (await anext(aiter(consumer.batches()))).offsets[0] == 5
    [message] = caplog.messages
    assert "t-0: 100 loops in a row began with offset 0" in message


async def test_stopping_an_asyncio_loop() -> None:
    async with connected() as client, client.consumer("t", offset_reset="earliest") as consumer:
        offsets = []
        async for record in consumer:
            offsets.append(record.offset)
            if record.offset == 9:  # there are no more records: the loop waits
                asyncio.get_running_loop().call_later(0.05, consumer.stop)
        assert offsets == list(range(10))
        assert await consumer.position(T0) == 10


def test_a_client_in_another_event_loop_is_an_error_at_once() -> None:
    with served() as cluster:
        client = AsyncClient(cluster.bootstrap)

        async def use() -> None:
            await client.create_topic("t")
            await client.send("t", b"1")

        async def use_again() -> None:
            producer, consumer = client._default_producer(), client.consumer("t")
            for work in (
                client.create_topic("u"),
                client.send("t", b"2"),
                client.send_many("t", [b"3"]),
                client.send("other", b""),
                client.admin.list_topics(),
                producer.flush(),
                producer.send_soon("t", b"4"),
                consumer.next_batch(),
            ):
                with pytest.raises(ClosedError, match="belongs to another event loop"):
                    await work

        with asyncio.Runner() as first, asyncio.Runner() as second:
            first.run(use())
            began = second.get_loop().time()
            second.run(use_again())
            assert second.get_loop().time() - began < 15
            first.run(client.close())


@pytest.mark.parametrize("group", [None, "g"])
def test_a_consumer_that_has_begun_in_another_event_loop_is_an_error_too(
    group: str | None,
) -> None:
    """It would wait for ever once it has returned what was already there."""
    with served() as cluster:
        client = AsyncClient(cluster.bootstrap)
        consumer = client.consumer("t", group=group, offset_reset="earliest")

        async def begin() -> None:
            await client.create_topic("t")
            await client.send_many("t", [b"1", b"2"])
            assert await consumer.next_batch(timeout=60) is not None

        async def go_on() -> None:
            for work in (consumer.next_batch(), consumer.end_offsets(), consumer.start()):
                with pytest.raises(ClosedError, match="belongs to another event loop"):
                    await work

        async def end() -> None:
            await consumer.close()
            await client.close()

        with asyncio.Runner() as first, asyncio.Runner() as second:
            first.run(begin())
            second.run(go_on())
            first.run(end())
