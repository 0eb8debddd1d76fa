"""What one who looks on is sent, and when the cluster is left alone."""

from __future__ import annotations

import asyncio
from collections.abc import Sized
from typing import Any, cast
from unittest.mock import Mock

from pegel.admin.types import BrokerDescription, ClusterDescription, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import PegelError, UnsupportedFeatureError
from pegel.runtime.clock import RealClock
from pegel_addons.page.site.live import Live, event


class _Cluster:
    """A client, and its ``admin``: of a broker without topics. It closes when ``may_close``."""

    def __init__(self) -> None:
        self.admin = self
        self.closing, self.may_close = asyncio.Event(), asyncio.Event()

    async def events(self, *_: object, **__: object) -> None:
        raise UnsupportedFeatureError("no history")

    describe_quorum = describe_log_dirs = describe_nodes = events
    held_back = list_reassignments = events

    async def describe_cluster(self, **_: object) -> ClusterDescription:
        return ClusterDescription("c", 1, (BrokerDescription(1, "h", 9092, None, False),))

    async def list_topics(self, **_: object) -> list[TopicDescription]:
        return []

    async def levels(self, *_: object, **__: object) -> list[Any]:
        return []

    async def close(self) -> None:
        self.closing.set()
        await self.may_close.wait()


class _Browser:
    is_behind = False

    def __init__(self) -> None:
        self.heard: asyncio.Queue[bytes] = asyncio.Queue()

    def send(self, data: bytes) -> None:
        self.heard.put_nowait(data)

    def end(self) -> None:
        pass

    async def hear(self, word: bytes) -> None:
        async with asyncio.timeout(120):
            while word not in await self.heard.get():
                pass


async def test_who_comes_before_there_is_a_broker_is_told_and_sees_it_later() -> None:
    cluster = _Cluster()
    cluster.may_close.set()
    found: list[_Cluster] = []

    def open_client() -> AsyncClient:
        if not found:
            raise PegelError("none yet")
        return cast(AsyncClient, found[0])

    live, browser = Live(open_client, RealClock()), _Browser()
    viewer = live.stream()
    assert viewer is not None
    viewer.on_reader(browser)
    await browser.hear(b"none yet")
    found.append(cluster)
    await browser.hear(b'"view"')
    await live.close()


async def test_who_loads_the_page_again_sees_it_live() -> None:
    """The one who left was the last, and his clients are still being closed."""
    cluster = _Cluster()
    live = Live(lambda: cast(AsyncClient, cluster), RealClock())
    before, after = _Browser(), _Browser()
    first, second = live.stream(), live.stream()
    assert first is not None
    assert second is not None
    first.on_reader(before)
    await before.hear(b'"view"')
    first.on_gone()
    await cluster.closing.wait()
    second.on_reader(after)
    cluster.may_close.set()
    await after.hear(b'"now"')
    assert live.is_looking
    await live.close()


async def test_a_later_visitor_is_not_shown_what_the_last_one_saw() -> None:
    """The old view would show old leaders, and a rate for records that were written long ago."""
    cluster = _Cluster()
    cluster.may_close.set()
    live, browser = Live(lambda: cast(AsyncClient, cluster), RealClock()), _Browser()
    viewer = live.stream()
    assert viewer is not None
    viewer.on_reader(browser)
    await browser.hear(b'"view"')
    viewer.on_gone()
    await cluster.closing.wait()
    while live.is_looking:
        await asyncio.sleep(0)
    assert b'"view"' not in live.poll(-1)
    await live.close()


async def test_who_looks_on_hears_when_no_controller_leads() -> None:
    """The broker that is left goes on telling leaders and replicas in sync as they were."""

    class Left(_Cluster):
        async def events(self, *_: object, **__: object) -> None:
            raise PegelError("no controller answers")

        describe_quorum = events

    cluster = Left()
    cluster.may_close.set()
    live, browser = Live(lambda: cast(AsyncClient, cluster), RealClock()), _Browser()
    viewer = live.stream()
    assert viewer is not None
    viewer.on_reader(browser)
    await browser.hear(b'"undecided":"no controller leads, so a broker that fails is not')
    await live.close()


async def test_an_open_page_keeps_only_recent_updates_and_nothing_for_each_browser() -> None:
    clock = Mock(now=0.0, wall_ms=lambda: 0)
    clock.monotonic = lambda: clock.now
    live = Live(Mock(side_effect=PegelError("no broker")), clock)

    def size_after(seconds):
        for _ in range(seconds):
            clock.now += 1
            live.join(browser := _Browser())
            live._send(event(now=0))
            live.poll(-1)
            live.leave(browser)
        return sum(len(value) for value in vars(live).values() if isinstance(value, Sized))

    assert size_after(100) == size_after(1000)
    await live.close()
