"""With its defaults, a worker skips no job, runs no aborted one, and drops none."""

from __future__ import annotations

import asyncio
import threading
import time
from contextlib import suppress
from random import Random

import pytest

import pegel
from pegel.admin.admin import Admin
from pegel.errors import broker_error
from pegel.protocol.errors import ErrorCode
from pegel.queues.dead_letters import default_topic
from pegel.testing import LocalCluster
from tests.client.consumer.simulated import read, simulated


def _forbid_settings(monkeypatch):
    async def refuse(*_arguments, **_options):
        raise broker_error(ErrorCode.GROUP_AUTHORIZATION_FAILED, "the group's settings")

    monkeypatch.setattr(Admin, "describe_config", refuse)


@pytest.mark.parametrize("may_change_settings", [True, False])
@simulated
async def test_a_new_group_gets_the_committed_jobs_that_wait(
    site, monkeypatch, may_change_settings
):
    if not may_change_settings:
        _forbid_settings(monkeypatch)
    async with site.client.producer(transactional_id="shop") as producer:
        await producer.begin_transaction()
        await producer.send("orders", b"aborted", partition=0)
        await producer.abort_transaction()
    await site.write(b"waiting", 0)
    async with site.client.queue("orders", group="workers") as queue:
        assert (await anext(queue)).value == b"waiting"


@simulated
async def test_a_worker_names_the_transaction_that_holds_it_up(site, caplog):
    async with site.client.queue("orders", group="workers") as queue:
        taking = asyncio.create_task(anext(queue))
        async with (
            site.client.producer(transactional_id="shop") as producer,
            producer.transaction(),
        ):
            await producer.send("orders", b"job", partition=0)
            await asyncio.sleep(20.0)
            assert not taking.done()
        assert (await taking).value == b"job"
    assert "holds back the records of orders-0" in caplog.text


@simulated
async def test_a_job_without_attempts_left_goes_to_the_groups_own_topic(site):
    stop = asyncio.Event()

    async def fail(_job):
        stop.set()
        raise ConnectionError

    await site.write(b"job", 0)
    await site.client.work("orders", fail, group="mail ers", attempts=1, stop=stop)
    async with site.client.consumer("dlq.mail-ers", group="g") as consumer:
        assert await read(consumer, 5.0) == [b"job"]
    settings = await site.client.admin.describe_config("topic", "dlq.mail-ers")
    assert {entry.name: entry.value for entry in settings}["retention.ms"] == "-1"


@simulated
async def test_a_job_whose_letter_is_refused_stays_in_the_queue(site):
    value = Random(1).randbytes(5000)
    await site.client.create_topic(default_topic("workers"), config={"max.message.bytes": 1000})
    await site.write(value, 0)

    async def reject(job):
        job.reject()

    for _ in range(6):  # more often than brokers deliver a job
        with pytest.raises(pegel.RecordTooLargeError, match="stays in the queue"):
            await site.client.work("orders", reject, group="workers")
    with suppress(pegel.RecordTooLargeError):
        async with site.client.queue("orders", group="workers") as queue:
            assert (await anext(queue)).value == value


@pytest.mark.process
def test_a_job_that_finishes_late_is_not_done_if_its_record_is_refused(caplog):
    stop, attempts = threading.Event(), []

    def late(job):
        attempts.append(job.deliveries)
        if len(attempts) > 1:
            stop.set()
            return
        while "tried again" not in caplog.text:
            time.sleep(0.01)
        producer.send_soon("receipts", Random(1).randbytes(5000))

    with LocalCluster(1) as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("receipts", config={"max.message.bytes": 1000})
        client.create_topic("orders", partitions=1)
        client.send("orders", b"job")
        producer = client.producer()
        give_up = threading.Timer(20.0, stop.set)
        give_up.start()
        client.work("orders", late, group="workers", timeout=0.2, backoff=(2, 2), stop=stop)
        give_up.cancel()
        producer.close()  # the job has got the failure
    assert len(attempts) > 1
