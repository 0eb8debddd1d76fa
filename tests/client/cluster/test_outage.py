"""An outage of all brokers is logged once, and so is its end."""

from __future__ import annotations

import asyncio
import logging

import pytest

from dev.support.fake_broker import FakeCluster
from pegel import AsyncClient, ClientOptions, PegelError
from pegel.cluster import outage
from pegel.cluster.outage import Outage
from pegel.errors import AuthenticationError, ConnectionFailedError

GONE = ConnectionFailedError("no broker answers")


def test_the_beginning_and_the_end_are_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    told: list[PegelError | None] = []
    trouble = Outage("a:1,b:2", told.append)
    for now in (0.0, 0.5, 1.0, 1.5, 60.0):
        trouble.on_failure(GONE, now)
        assert told == ([GONE] if now >= 1 else [])
    trouble.on_success(61.0)
    trouble.on_success(62.0)
    assert told == [GONE, None]
    assert [record.getMessage() for record in caplog.records] == [
        "no broker answers; trying until one does",
        "brokers of a:1,b:2 answer again, after 61 s",
    ]


def test_short_interruptions_and_errors_raised_by_calls_are_not_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    trouble = Outage("a:1", None)
    for now in (0.0, 2.0, 4.0):
        trouble.on_failure(GONE, now)
        trouble.on_success(now + 0.9)
        trouble.on_failure(AuthenticationError("wrong password"), now + 1.5)
    assert not caplog.records


def test_a_failing_callback_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    def fail(_error: PegelError | None) -> None:
        raise KeyError("bug")

    trouble = Outage("a:1", fail)
    trouble.on_failure(GONE, 0)
    trouble.on_failure(GONE, 1)
    assert "on_outage failed" in caplog.text


def test_a_consumer_logs_that_its_brokers_are_gone(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(outage, "_REPORT_AFTER", 0.0)
    caplog.set_level(logging.WARNING)

    async def main() -> None:
        told: asyncio.Queue[PegelError | None] = asyncio.Queue()
        options = ClientOptions(on_outage=told.put_nowait)
        async with FakeCluster() as cluster:
            cluster.add_topic("t")
            [broker] = cluster.brokers.values()
            async with (
                AsyncClient(cluster.bootstrap, options=options) as client,
                client.consumer("t") as consumer,
            ):
                reading = asyncio.create_task(consumer.next_batch())
                await consumer.end_offsets()
                broker.stop()
                assert isinstance(await told.get(), ConnectionFailedError)
                await broker.start()
                assert await told.get() is None
                reading.cancel()

    asyncio.run(main())
    assert [record.levelname for record in caplog.records] == ["WARNING", "WARNING"]


async def test_an_admin_request_that_comes_first_reports_it_too(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(outage, "_REPORT_AFTER", 0.0)
    told: asyncio.Queue[PegelError | None] = asyncio.Queue()
    options = ClientOptions(on_outage=told.put_nowait)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap, options=options) as one:
        [broker] = cluster.brokers.values()
        broker.stop()
        creating = asyncio.create_task(one.create_topic("t"))
        assert isinstance(await told.get(), ConnectionFailedError)
        await broker.start()
        await creating
        assert await told.get() is None
