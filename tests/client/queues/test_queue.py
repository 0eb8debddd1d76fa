"""What a queue's worker tells the brokers about its jobs, and when."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeCluster, Fault
from dev.support.unreadable_batches import unreadable_batch
from pegel import AsyncClient, ClientOptions
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_group_heartbeat as h
from pegel.protocol.record_batch import Codec, encode_batch
from pegel.queues import supply
from tests.client.queues.fake_shares import ACCEPT, REJECT, RELEASE, RENEW, FakeShares


async def test_a_worker_takes_one_job_at_a_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """Another one might have waited for this one until nobody got it any more."""
    shares = FakeShares(monkeypatch, jobs=1)
    monkeypatch.setattr(supply, "_WAIT", 20.0)  # no leader hangs
    async with FakeCluster(3) as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t", 3)
        async with asyncio.timeout(60), client.queue("t", group="g") as queue:
            for done in range(3):
                job = await anext(queue)
                await shares.hears(job.partition, 0, RENEW, RENEW)
                assert len(shares.given) == done + 1


async def test_a_broker_that_hangs_does_not_hold_up_the_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shares = FakeShares(monkeypatch, jobs=1)
    async with FakeCluster(2) as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t", 2)
        cluster.script(ApiKey.SHARE_FETCH, Fault.SILENCE)  # whichever broker is asked first
        async with asyncio.timeout(60), client.queue("t", group="g") as queue:
            job = await anext(queue)
        assert shares.given == {job.partition}


async def test_a_worker_leaves_its_group_although_a_broker_hangs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Until then, others would not get the partitions that it had at the other brokers."""
    shares = FakeShares(monkeypatch, jobs=1)
    ends = asyncio.Event()

    def acknowledge(cluster, node, message, version):
        if message.share_session_epoch >= 0:
            return shares._acknowledge(cluster, node, message, version)
        ends.set()
        return asyncio.get_running_loop().create_future()

    monkeypatch.setitem(HANDLERS, ApiKey.SHARE_ACKNOWLEDGE, acknowledge)
    options = ClientOptions(request_timeout=1000.0)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap, options=options) as c:
        cluster.add_topic("t")
        async with asyncio.timeout(60):
            queue = c.queue("t", group="g")
            await anext(queue)
            closing = asyncio.create_task(queue.close())
            await ends.wait()
            while not any(
                isinstance(message, h.ShareGroupHeartbeatRequest) and message.member_epoch < 0
                for _, message in cluster.log
            ):
                await asyncio.sleep(0.001)
            closing.cancel()
            await asyncio.wait([closing])


async def test_a_job_that_is_done_is_told_while_the_next_takes_long(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shares = FakeShares(monkeypatch, jobs=3)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60), client.queue("t", group="g", prefetch=3) as queue:
            await anext(queue)
            (await anext(queue)).accept()
            await shares.hears(0, 0, ACCEPT)
            await shares.hears(0, 2, RENEW)
        assert shares.told[0, 1][-1] == ACCEPT


async def test_jobs_that_a_broker_gives_to_others_are_not_done(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """When its connection breaks, a worker has more of them than the one it works on."""
    shares = FakeShares(monkeypatch, jobs=3)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60), client.queue("t", group="g", prefetch=3) as queue:
            await anext(queue)
            gone = a.ShareAcknowledgeResponse(error_code=ErrorCode.SHARE_SESSION_NOT_FOUND)
            cluster.script(ApiKey.SHARE_ACKNOWLEDGE, gone)
            while not queue._supply._keepers[1].session.losses:
                await asyncio.sleep(0.001)
            shares.deliveries = 2
            shares.given.clear()
            job = await anext(queue)
            assert (job.offset, job.deliveries) == (0, 2)
            job.accept()
        assert shares.told[0, 0].count(ACCEPT) == 1


async def test_thousands_of_jobs_may_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """Brokers close the connection of a request that lists too much, and so end the session."""
    shares = FakeShares(monkeypatch, jobs=12_000)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60), client.queue("t", group="g", prefetch=12_000) as queue:
            await anext(queue)
            await shares.hears(0, 11_999, RENEW)


async def test_a_closed_queue_leaves_no_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    shares = FakeShares(monkeypatch, jobs=1)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60):
            for _ in range(5):
                shares.given.clear()
                async with client.queue("t", group="g") as queue:
                    await anext(queue)
            while len(cluster.brokers[1].connections) > 2:
                await asyncio.sleep(0.001)


@pytest.mark.parametrize("end", ["stop", "close"])
async def test_a_loop_that_waits_for_jobs_can_be_ended(
    monkeypatch: pytest.MonkeyPatch, end: str
) -> None:
    shares = FakeShares(monkeypatch, jobs=1)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60), client.queue("t", group="g") as queue:

            async def work() -> list[int]:
                return [job.offset async for job in queue]

            working = asyncio.create_task(work())
            await shares.hears(0, 0, ACCEPT)  # it has come back for the next one
            await asyncio.gather(getattr(queue, end)() or asyncio.sleep(0), working)
            assert working.result() == [0]


async def test_a_worker_that_is_stopped_ends_the_job_that_it_has(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    shares = FakeShares(monkeypatch, jobs=2)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60):
            async with client.queue("t", group="g", prefetch=2) as queue:
                async for _job in queue:
                    queue.stop()
            assert shares.told[0, 0][-1] == ACCEPT
            assert shares.told[0, 1][-1] == RELEASE


async def test_a_job_fails_before_the_brokers_give_it_up(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    """They would not write it to the topic for dead letters."""
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        cluster.add_topic("d")
        cluster.configs["g"]["share.delivery.count.limit"] = "3"

        async def fail(attempts: int | None) -> int:
            shares = FakeShares(monkeypatch, jobs=1)
            shares.deliveries = 2
            with suppress(ZeroDivisionError):
                async with (
                    asyncio.timeout(60),
                    client.queue("t", group="g", attempts=attempts, dead_letters="d") as queue,
                ):
                    await anext(queue)
                    raise ZeroDivisionError
            return shares.told[0, 0][-1]

        assert await fail(attempts=None) == REJECT
        assert not caplog.messages
        with pytest.raises(ValueError, match=r"at most 2, not 3.*delivery\.count\.limit=4`$"):
            await fail(attempts=3)
        with pytest.raises(ValueError, match=r"limit=10`\. Brokers allow no limit above"):
            await fail(attempts=12)
        cluster.script(ApiKey.DESCRIBE_CONFIGS, ErrorCode.GROUP_AUTHORIZATION_FAILED)
        assert await fail(attempts=5) == RELEASE
        assert "attempts=5 may be too high" in caplog.messages[-1]
        assert "describe-configs --group g" in caplog.messages[-1]


@pytest.mark.parametrize(
    ("topics", "dead_letters", "says"),
    [
        (["jobs", "more"], "more", "'more' is a topic of the queue itself"),
        (["dlq.g"], None, "'dlq.g' is a topic of the queue itself"),
        (["jobs", "^jo"], None, r"the names of topics, not a pattern: '\^jo'"),
        (["jobs"], "^jo", "not a pattern"),
    ],
)
async def test_topics_that_a_queue_cannot_use(
    topics: list[str], dead_letters: str | None, says: str
) -> None:
    async with AsyncClient("localhost:1") as client:
        with pytest.raises(ValueError, match=says):
            client.queue(*topics, group="g", dead_letters=dead_letters)


async def test_an_unreadable_batch_is_named_and_stops_no_other_job(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    shares = FakeShares(monkeypatch, jobs=4)
    after = encode_batch([b"job"], timestamps=0)
    after[:8] = (3).to_bytes(8, "big")  # the base offset
    shares.records = bytes(unreadable_batch(Codec.NONE, 0, count=3) + after)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60), client.queue("t", group="g", prefetch=4) as queue:
            assert (await anext(queue)).offset == 3
    assert [shares.told[0, offset] for offset in range(3)] == [[RELEASE]] * 3
    assert "t-0: the batch with the offsets 0 to 2 cannot be read" in caplog.text
