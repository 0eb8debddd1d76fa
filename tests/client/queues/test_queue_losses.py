"""No job leaves a queue without being done, a dead letter, or reported as skipped."""

from __future__ import annotations

import asyncio

import pytest

import pegel
from dev.support.node import running_node
from pegel_addons.queues.broker import metrics
from pegel_addons.queues.cli.explain import explain_share_group
from tests.client.queues.real_queue import crash, real_queue


@pytest.mark.parametrize("attempts", [1, 3])
async def test_only_the_job_that_kills_its_workers_is_a_dead_letter(attempts: int) -> None:
    """Neither those that wait behind it, nor those that were done before it."""
    jobs = [b"before", b"poison", b"behind", b"last"]
    begun: list[bytes | None] = []

    async with real_queue() as real:
        await real.write(*jobs)
        while b"last" not in begun:
            async with real.client.queue(
                "jobs", group="g", dead_letters="failed", attempts=attempts, prefetch=10
            ) as queue:
                async for job in queue:
                    begun.append(job.value)
                    if job.value == b"poison":
                        crash(real.client)
                    if job.value in {b"poison", b"last"}:
                        job.accept()
                        break
                if job.value == b"poison":
                    with pytest.raises(pegel.PegelError, match="did not confirm"):
                        await queue.close()
        ((value, headers),) = await real.letters()
        assert (value, headers["pegel.attempts"]) == (b"poison", b"%d" % attempts)
        assert await real.left() == 0
    assert (begun.count(b"poison"), begun.count(b"behind")) == (attempts, 1)


async def test_a_large_job_gets_its_dead_letter_if_that_fits_when_it_is_compressed() -> None:
    text = b"two apples, " * 1_000
    async with real_queue() as real:
        await real.client.admin.alter_config("topic", "failed", {"max.message.bytes": 2_000})
        await real.write(text)
        async with real.client.queue("jobs", group="g", dead_letters="failed") as queue:
            (await anext(queue)).reject()
        assert [value for value, _ in await real.letters()] == [text]


async def test_a_job_stays_for_as_long_as_its_dead_letter_is_refused() -> None:
    async with real_queue() as real:
        # A compacted topic takes no record without a key.
        await real.client.admin.alter_config("topic", "failed", {"cleanup.policy": "compact"})
        await real.client.admin.alter_config("group", "g", {"share.delivery.count.limit": 2})
        await real.write(b"job")
        for _ in range(3):
            with pytest.raises(pegel.BrokerError):
                async with real.client.queue("jobs", group="g", dead_letters="failed") as queue:
                    (await anext(queue)).reject()
        assert await real.left() == 1


async def test_jobs_that_a_group_at_the_end_has_skipped_are_explained() -> None:
    async with real_queue() as real:
        admin = real.client.admin
        await admin.alter_config("group", "g", {"share.auto.offset.reset": "latest"})
        await real.client.send_many("jobs", [b"early", b"early"])
        async with real.client.queue("jobs", group="g") as queue:
            first = asyncio.ensure_future(anext(queue))
            while not any(lag.committed for lag in await admin.group_lag("g", missing_ok=True)):
                await asyncio.sleep(0.01)
            await real.client.send("jobs", b"late")
            job = await first
            assert job.value == b"late"
            job.accept()
            group = await admin.describe_group("g")
        how, skipped = explain_share_group(group, await admin.group_lag("g", missing_ok=True))
        assert how.text.endswith("no jobs are left")
        assert skipped.text.startswith("it has skipped 2 jobs written before its first worker")


async def test_counters_of_failures_exist_before_the_first_failure() -> None:
    async with running_node(share_coordinator_state_topic_num_partitions=3) as node:
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            await client.create_topic("jobs", partitions=1)
            await client.send("jobs", b"job")
            async with client.queue("jobs", group="g") as queue:
                (await anext(queue)).accept()
                found = dict(metrics.readings(node.node.components()))
    assert list(found[metrics.share_failed]) == [(("g",), 0)]
