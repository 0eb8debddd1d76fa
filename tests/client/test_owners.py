"""The failure of a send goes to its thread, task or job, and holds back what depends on it."""

import _thread
import asyncio
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from random import Random

import pytest

import pegel
from dev.support.tiers import quick_first
from dev.support.waiting import wait_until
from pegel.cluster.outbox import MAX_LOSSES
from pegel.consumer.commits.output_gate import OWNERS_TIME
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import ProduceRequest
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.testing import LocalCluster
from tests.client.consumer.group_members import fill
from tests.client.consumer.simulated import read, simulated
from tests.client.producer.harness import connected
from tests.client.sync.served import served

TOO_LARGE = bytes(5000)
COUNT = 30
SMALL = {"max.message.bytes": 1000}


async def _prepare(site):
    await site.client.create_topic("receipts", partitions=1, config=SMALL)
    await site.write(b"order", 0)
    return site.client.producer()


@simulated
async def test_the_flush_of_another_task_neither_takes_the_failure_nor_fails(site):
    async def audit():
        await producer.send_soon("receipts", b"audit")
        await producer.flush()

    async with await _prepare(site) as producer:
        await producer.send_soon("receipts", TOO_LARGE)
        await asyncio.create_task(audit())
        with pytest.raises(pegel.RecordTooLargeError):
            await asyncio.gather(producer.flush())


@pytest.mark.parametrize("commit", ["batch", "manual"])
@simulated
async def test_commits_go_on_once_another_task_has_got_its_failure(site, commit):
    async def request():
        await has_order.wait()
        await producer.send_soon("receipts", TOO_LARGE)
        await asyncio.sleep(OWNERS_TIME / 2)
        assert await site.offsets() == {}
        with pytest.raises(pegel.RecordTooLargeError):
            await producer.flush()

    has_order = asyncio.Event()
    async with await _prepare(site) as producer, site.member(commit=commit) as consumer:
        requesting = asyncio.create_task(request())
        await consumer.next_batch()
        has_order.set()
        await asyncio.sleep(1.0)
        await (consumer.commit(timeout=60) if commit == "manual" else read(consumer, 20))
        assert (await site.offsets())[0] == 1
        await requesting


@simulated
async def test_a_stream_of_failures_that_their_owners_get_does_not_stop_commits(site):
    async def requests():
        while True:
            await producer.send_soon("receipts", TOO_LARGE)
            await asyncio.sleep(1.0)
            with suppress(pegel.RecordTooLargeError):
                await producer.flush()

    producer, tasks = await _prepare(site), []
    async with site.member() as consumer:
        for _ in range(3):
            tasks.append(asyncio.create_task(requests()))
            await asyncio.sleep(0.3)
        await consumer.next_batch()
        await asyncio.sleep(1.0)
        await read(consumer, 2 * OWNERS_TIME)
        assert await site.offsets() == {0: 1}
    await end_tasks(tasks)
    with pytest.raises(pegel.RecordTooLargeError):
        await producer.close()


@pytest.mark.parametrize("commit", ["batch", "manual"])
@simulated
async def test_a_consumer_without_uncommitted_records_does_not_fail_for_others(site, commit):
    producer = await _prepare(site)
    async with site.member(commit=commit) as consumer:
        await read(consumer)
        await consumer.commit()
        await asyncio.create_task(producer.send_soon("receipts", TOO_LARGE))
        await asyncio.sleep(1.0)
        await site.write(b"next", 0)
        assert await read(consumer, 2 * OWNERS_TIME) == [b"next"]
        await consumer.commit()
    assert (await site.offsets())[0] == 2
    with pytest.raises(pegel.RecordTooLargeError):
        await producer.close()


@simulated
async def test_the_failure_of_a_helper_holds_the_commit_back_although_another_has_flushed(site):
    async def flush():
        with pytest.raises(pegel.RecordTooLargeError):
            await producer.flush()

    async with await _prepare(site) as producer, site.member() as consumer:
        await consumer.next_batch()
        await asyncio.gather(producer.send_soon("receipts", TOO_LARGE))
        await asyncio.create_task(flush())
        with pytest.raises(pegel.RecordTooLargeError):
            await read(consumer)
    assert await site.offsets() == {}


@pytest.mark.parametrize("then", ["reads", "commits", "closes", "reads after the worker's end"])
@simulated
async def test_the_failure_of_a_worker_holds_the_commit_back(site, then):
    async def work():
        await producer.send_soon("receipts", b"ready")
        await orders.get()
        await producer.send_soon("receipts", TOO_LARGE)
        orders.task_done()
        if "end" not in then:
            await asyncio.sleep(3 * OWNERS_TIME)
            with pytest.raises(pegel.RecordTooLargeError):  # the reader has not taken it away
                await producer.flush()

    producer, orders = await _prepare(site), asyncio.Queue()
    worker = asyncio.create_task(work())
    async with site.member(max_records=1) as consumer:
        orders.put_nowait(await consumer.next_batch())
        await orders.join()
        await producer.send_soon("receipts", b"audit")
        if then == "closes":
            await read(consumer)
        else:
            with pytest.raises(pegel.RecordTooLargeError, match="another thread or task"):
                await (consumer.commit() if then == "commits" else read(consumer, 2 * OWNERS_TIME))
    assert await site.offsets() == {}
    await worker
    await producer.close()


@simulated
async def test_commits_resume_if_the_reader_reads_on_after_the_failure_of_a_worker(site):
    async def work():
        await producer.send_soon("receipts", TOO_LARGE)
        await asyncio.Event().wait()

    async with await _prepare(site) as producer, site.member() as consumer:
        await consumer.next_batch()
        worker = asyncio.create_task(work())
        await asyncio.sleep(1.0)
        with pytest.raises(pegel.RecordTooLargeError):
            await read(consumer, 2 * OWNERS_TIME)
        await read(consumer)
        assert await site.offsets() == {0: 1}
        await end_tasks([worker])


@simulated
async def test_a_program_that_reads_in_other_tasks_gets_its_failure(site):
    async with await _prepare(site) as producer, site.member() as consumer:
        await asyncio.create_task(consumer.next_batch())
        await producer.send_soon("receipts", TOO_LARGE)
        with pytest.raises(pegel.RecordTooLargeError):
            await asyncio.create_task(consumer.next_batch())
    assert await site.offsets() == {}


@pytest.mark.parametrize("offsets", [None, {("orders", 0): 1}])
@simulated
async def test_a_commit_waits_for_the_sends_of_the_reader(site, offsets):
    async with await _prepare(site) as producer, site.member(commit="manual") as consumer:
        await consumer.next_batch()
        await producer.send_soon("receipts", TOO_LARGE)
        with pytest.raises(pegel.RecordTooLargeError):
            await consumer.commit(offsets)
    assert await site.offsets() == {}


@simulated
async def test_the_commit_of_another_task_leaves_the_failure_to_the_reader(site):
    async def commit():
        with pytest.raises(pegel.RecordTooLargeError):
            await consumer.commit({("orders", 0): 0})
        await consumer.commit({("orders", 0): 0})

    async with await _prepare(site) as producer, site.member(commit="manual") as consumer:
        await consumer.next_batch()
        await producer.send_soon("receipts", TOO_LARGE)
        await asyncio.sleep(1.0)
        await asyncio.create_task(commit())
        with pytest.raises(pegel.RecordTooLargeError):
            await producer.flush()


@simulated
async def test_a_reader_that_begins_in_wait_for_gets_the_failure_of_its_first_helper(site):
    async with await asyncio.create_task(_prepare(site)) as producer, site.member() as consumer:
        await asyncio.wait_for(consumer.next_batch(), 60)
        await asyncio.gather(producer.send_soon("receipts", TOO_LARGE))
        await producer.send_soon("receipts", b"audit")
        with pytest.raises(pegel.RecordTooLargeError):
            await read(consumer)
    assert await site.offsets() == {}


@simulated
async def test_a_send_of_a_callback_belongs_to_the_owner_of_its_record(site):
    async def follow_up(*_):
        await producer.send_soon("receipts", TOO_LARGE)
        await asyncio.sleep(60)

    async with await _prepare(site) as producer:
        await producer.send_soon("receipts", b"receipt", on_delivery=follow_up)
        await asyncio.sleep(1.0)
        with pytest.raises(pegel.RecordTooLargeError):
            await producer.flush()


@simulated
async def test_the_job_after_a_released_one_does_not_fail_for_its_record(site):
    producer, seen = await _prepare(site), []
    await site.write(b"next", 0)
    async with site.client.queue("orders", group="workers") as queue:
        async for job in queue:
            seen.append(job.value)
            if job.value == b"order":
                await producer.send_soon("receipts", TOO_LARGE)
                job.reject()
            else:
                await asyncio.sleep(1.0)
                queue.stop()
    assert seen == [b"order", b"next"]
    assert sum(lag.records for lag in await site.client.admin.group_lag("workers")) == 0


@pytest.mark.parametrize("wrong", [{"key": None}, {"timestamp": 2**50}], ids=str)
@simulated
async def test_an_invalid_record_fails_nobody_else_in_its_batch(site, wrong):
    config = {"cleanup.policy": "compact", "message.timestamp.after.max.ms": 60_000}
    await site.client.create_topic("prices", partitions=1, config=config)
    producer = site.client.producer(linger_ms=20)

    async def send(number):
        arguments = {"key": b"%d" % number} | (wrong if number in (2, 7) else {})
        if number % 3 == 0:
            await producer.send_many("prices", [b"1"], keys=[arguments["key"]])
        elif number % 3 == 1:
            await producer.send("prices", b"1", **arguments)
        else:
            await producer.send_soon("prices", b"1", **arguments)
            await producer.flush()

    outcomes = await asyncio.gather(*map(send, range(12)), return_exceptions=True)
    assert [number for number, error in enumerate(outcomes) if error] == [2, 7]
    async with site.client.consumer("prices", offset_reset="earliest") as consumer:
        keys = [(await anext(consumer)).key for _ in range(10)]
        assert sum((await consumer.end_offsets()).values()) == 10
    assert sorted(map(int, keys)) == [0, 1, 3, 4, 5, 6, 8, 9, 10, 11]


async def test_the_invalid_records_of_one_sender_are_refused_in_one_request():
    async with connected() as (cluster, client):
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        with pytest.raises(pegel.BrokerError, match="INVALID_RECORD"):
            await client.send_many("t", [b"refused"] * 100)
        assert len(cluster.requests(ProduceRequest)) == 1


async def test_the_failures_of_tasks_that_have_ended_take_bounded_memory():
    async with connected() as (cluster, client), client.producer() as producer:
        await producer.send("t", b"first")
        cluster.script(ApiKey.PRODUCE, *[ErrorCode.TOPIC_AUTHORIZATION_FAILED] * 1000)
        await asyncio.gather(*(producer.send_soon("t", b"refused") for _ in range(1000)))
        await producer._sender.flush()
        assert len(producer._sender.losses._losses) <= MAX_LOSSES
        with pytest.raises(pegel.BrokerError, match=r"(?s)1,?000 records.*has ended"):
            await producer.flush()


@pytest.mark.parametrize("has_initializer", [False, True])
def test_the_failure_of_a_call_in_a_thread_pool_goes_to_the_loop_that_waits_for_it(has_initializer):
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        fill(cluster, 10)
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        with (
            ThreadPoolExecutor(
                1, initializer=client.admin.list_topics if has_initializer else None
            ) as pool,
            client.producer() as producer,
            client.consumer("t", group="g") as consumer,
        ):
            assert consumer.next_batch(60)
            pool.submit(producer.send_soon, "t", b"refused").result()
            with pytest.raises(pegel.BrokerError):
                consumer.next_batch(60)
        assert not cluster.group("g").offsets


@pytest.mark.parametrize("is_put", [True, False])
def test_threads_that_take_turns_share_a_chunk_and_keep_their_failures(monkeypatch, is_put):
    async def refuse(_chunk):
        raise pegel.BufferFullError("the buffer stayed full")

    def send_and_flush(count):
        for sender in 2, 1, 2:
            if sender == count:
                producer.send_soon("t", b"refused")
            turns.wait()
        with pytest.raises(pegel.PegelError) as caught:
            producer.flush()
        return caught.value.__notes__[-1]

    monkeypatch.setattr("pegel.sync.send_buffer._CHUNK_SECONDS", 600.0)
    turns, may_take = threading.Barrier(2), threading.Event()
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        with client.producer() as producer, ThreadPoolExecutor(2) as pool:
            producer.send("t", b"first")
            cluster.script(ApiKey.PRODUCE, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            if not is_put:
                monkeypatch.setattr(producer._inner, "_put_chunk", refuse)
            buffer = producer._portal
            buffer.portal.soon(may_take.wait)
            try:
                notes = pool.map(send_and_flush, [1, 2])
                wait_until(lambda: sum(map(len, list(buffer._chunks))) == 3)
                assert len(buffer._chunks) == 1
            finally:
                may_take.set()
            one, two = notes
    assert " 1 record " in one
    assert " 2 records " in two


def test_flush_needs_no_caller_in_python():  # as with ``atexit.register(producer.flush)``
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        cluster.add_topic("t")
        with client.producer(linger_ms=60_000) as producer:
            pending = producer.send_soon("t", b"last")
            _thread.start_new_thread(producer.flush, ())
            assert pending.result(10).offset == 0


# -- many owners at once


class Ledger:
    """What the programs have sent, and what they were told. Each record has a key of its own."""

    def __init__(self, seed):
        self.seed = seed
        self.unwritten, self.written, self.wrong = set(), set(), []
        self.attempts = defaultdict(list)  # for each job, the key of each attempt

    def random(self, name):
        return Random(f"{self.seed} {name}")

    def value(self, key):
        return TOO_LARGE if self.random(key).random() < 0.2 else b"fine"

    def on_error(self, key, error):
        if str(error).startswith("out-1:"):  # a helper's record, which goes to whoever flushes
            return
        if isinstance(error, pegel.RecordTooLargeError) and self.value(key) != TOO_LARGE:
            self.wrong.append(f"{key} has got the failure of another: {error}")
        if not error.may_be_written:
            self.unwritten.add(key)

    def check(self, keys, log):
        assert not self.wrong
        assert len(keys) == len(set(keys))
        assert self.unwritten
        assert not self.unwritten & set(keys)
        assert self.written <= set(keys)
        done = {key.partition("/")[0] for key in keys}
        assert {f"order {n}" for n in range(COUNT)} <= done
        assert " has failed (attempt" in log
        for number in range(COUNT):
            assert f"job {number}" in done
            refused = [key for key in self.attempts[number] if self.value(key) == TOO_LARGE]
            assert log.count(f"jobs-0@{number} has failed") <= len(refused)

    def attempt(self, job):
        attempts = self.attempts[job.offset]
        attempts.append(f"job {job.offset}/{len(attempts)}")
        return attempts[-1]


@pytest.mark.parametrize("seed", quick_first(range(6), 1))
@simulated
async def test_tasks_and_jobs_share_a_producer_through_refusals_and_outages(site, caplog, seed):
    client, ledger, stop = site.client, Ledger(seed), asyncio.Event()
    for topic in "in", "jobs", "out":
        await client.create_topic(
            topic, partitions=1 + (topic == "out"), replication=3, config=SMALL
        )
    await client.send_many("in", [b"order %d" % n for n in range(COUNT)])
    await client.send_many("jobs", [b"job %d" % n for n in range(COUNT)])
    producer = client.producer(linger_ms=20)

    def send_soon(key, partition=0):
        return producer.send_soon("out", ledger.value(key), key=key, partition=partition)

    async def requests(name):
        random = ledger.random(name)
        for key in (f"{name}/{n}" for n in range(COUNT)):
            await asyncio.sleep(random.random() / 2)
            wait = random.choice([0.01, 0.03, 1.0])
            send = producer.send("out", ledger.value(key), key=key, partition=0, timeout=wait)
            try:
                if random.random() < 0.6:
                    await asyncio.wait_for(send, random.choice([0.005, 0.025, 5.0]))
                else:
                    send.close()
                    await send_soon(key)
                    await asyncio.sleep(wait)
                    await producer.flush()
                ledger.written.add(key)
            except pegel.PegelError as error:
                ledger.on_error(key, error)
            except TimeoutError:
                pass
            with suppress(pegel.RecordTooLargeError):  # a late record may still be on its way
                await producer.flush()

    async def handle(job):
        key = ledger.attempt(job)
        await asyncio.gather(send_soon(key))
        await asyncio.sleep(ledger.random(key).random())

    async def serve():
        for run in range(1000):  # a supervisor starts the service again after each error
            with suppress(pegel.PegelError):
                async with client.consumer("in", group="g", max_records=1) as consumer:
                    while batch := await consumer.next_batch(timeout=2.0):
                        key = f"{batch.values[0].decode()}/{run}"
                        await (asyncio.gather(send_soon(key, 1)) if run % 2 else send_soon(key))
                        await asyncio.sleep(0.1)
                if await site.offsets() == {0: COUNT}:
                    return
            with suppress(pegel.RecordTooLargeError):  # the next run does not fail for this one
                await producer.flush()

    async def cut_off():
        random = ledger.random("outages")
        for _ in range(3):
            await asyncio.sleep(random.uniform(0.5, 3.0))
            for node_id, node in site.cluster.nodes.items():
                await site.kill(node_id)
                site.cluster.scheduler.after(random.uniform(0.5, 1.0), node.release)
            await asyncio.sleep(4.0)

    work = client.work("jobs", handle, group="w", concurrency=4, backoff=(0.1, 0.1), stop=stop)
    working = asyncio.create_task(work)
    await asyncio.gather(requests("a"), requests("b"), serve(), cut_off())
    while any(lag.records for lag in await client.admin.group_lag("w")):
        await asyncio.sleep(1.0)
    stop.set()
    await working
    with suppress(pegel.RecordTooLargeError):
        await producer.close()
    keys = []
    async with client.consumer("out", offset_reset="earliest") as consumer:
        while batch := await consumer.next_batch(timeout=2.0):
            keys += [key.decode() for key in batch.keys]
    assert await site.offsets() == {0: COUNT}
    ledger.check(keys, caplog.text)


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.parametrize("seed", range(2))
def test_threads_tasks_and_jobs_share_a_synchronous_producer(caplog, seed):
    ledger, stop = Ledger(seed), threading.Event()

    def send_soon(key):
        producer.send_soon("out", ledger.value(key), key=key, partition=0)

    def request(key):
        random = ledger.random(f"request {key}")
        try:
            if random.random() < 0.5:
                timeout = random.choice([0.001, 0.02, 0.3])
                producer.send("out", ledger.value(key), key=key, partition=0, timeout=timeout)
            else:
                send_soon(key)
                time.sleep(random.random() / 10)
                producer.flush()
            ledger.written.add(key)
        except pegel.PegelError as error:
            ledger.on_error(key, error)
            with suppress(pegel.RecordTooLargeError):  # a late record may still be on its way
                producer.flush()

    async def in_tasks():
        await asyncio.gather(*(asyncio.to_thread(request, f"task/{n}") for n in range(COUNT)))

    def handle(job):
        send_soon(key := ledger.attempt(job))
        time.sleep(ledger.random(key).random() / 10)

    def serve():
        for run in range(1000):
            with suppress(pegel.PegelError):
                with client.consumer(partitions=[("in", 0)], group="g", max_records=1) as consumer:
                    ends = consumer.end_offsets()
                    while not consumer.reached(ends):
                        for record in consumer.next_batch(timeout=0.5) or ():
                            send_soon(f"{record.value.decode()}/{run}")
                            time.sleep(0.02)
                    consumer.commit()
                return
            with suppress(pegel.RecordTooLargeError):  # the next run does not fail for this one
                producer.flush()

    with LocalCluster(1) as cluster, pegel.Client(cluster.bootstrap) as client:
        for topic in "in", "jobs", "out":
            client.create_topic(topic, partitions=1, config=SMALL)
        client.send_many("in", [b"order %d" % n for n in range(COUNT)])
        client.send_many("jobs", [b"job %d" % n for n in range(COUNT)])
        with client.producer(linger_ms=5) as producer, ThreadPoolExecutor(5) as pool:
            options = {"group": "w", "concurrency": 4, "backoff": (0.1, 0.1), "stop": stop}
            working = pool.submit(client.work, "jobs", handle, **options)
            try:
                others = [
                    pool.submit(serve),
                    pool.submit(lambda: [request(f"a/{n}") for n in range(COUNT)]),
                    pool.submit(lambda: [request(f"b/{n}") for n in range(COUNT)]),
                    pool.submit(lambda: asyncio.run(in_tasks())),
                ]
                wait_until(lambda: len(ledger.written) >= 10)
                cluster.kill(1)
                cluster.restart(1)
                for other in others:
                    other.result()
                wait_until(lambda: len(ledger.attempts) == COUNT)
                wait_until(lambda: not any(lag.records for lag in client.admin.group_lag("w")))
            finally:
                stop.set()
            working.result()
        assert client.admin.group_offsets("g")["in", 0].offset == COUNT
        with client.consumer("out", offset_reset="earliest") as consumer:
            count = sum(consumer.end_offsets().values())
            keys = [next(consumer).key.decode() for _ in range(count)]
    ledger.check(keys, caplog.text)
