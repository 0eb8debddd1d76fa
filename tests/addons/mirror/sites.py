"""Two clusters in this process, and mirrors between them."""

from __future__ import annotations

import asyncio
import functools
import itertools
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

import pegel
from dev.support.node import running_node
from dev.support.waiting import until
from pegel.batches import BatchFetcher
from pegel.protocol.record_batch import Record, decode_batch
from pegel.runtime.clock import RealClock
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.checking.switching import Switch
from pegel_addons.mirror.routing.routes import Route
from pegel_addons.mirror.running.mirror import Mirror

TIMEOUT = 120.0
ROUTE = Route("a", "b")
_numbers = itertools.count()


class Sites:
    """``a`` and ``b`` are clients; ``on_connect`` gets each client that a mirror makes."""

    def __init__(self, addresses: dict[str, str]) -> None:
        self.addresses = addresses
        self.on_connect: Callable[[str, pegel.AsyncClient], None] = lambda site, client: None
        self.a, self.b = self.connect("a"), self.connect("b")
        self._running: list[asyncio.Task[None]] = []

    def connect(self, site: str) -> pegel.AsyncClient:
        options = pegel.ClientOptions(request_timeout=TIMEOUT, topic_grace=0.05)
        client = pegel.AsyncClient(self.addresses[site], options=options)
        self.on_connect(site, client)
        return client

    def new_mirror(self, route: Route = ROUTE) -> Mirror:
        return Mirror(route, self.connect, RealClock(), f"test-{next(_numbers)}", interval=0.05)

    @asynccontextmanager
    async def mirror(self, route: Route = ROUTE) -> AsyncIterator[Mirror]:
        mirror = self.new_mirror(route)
        self._running.append(task := asyncio.create_task(mirror.run()))
        try:
            await self.until(lambda: mirror.is_connected)
            yield mirror
        finally:
            self._running.remove(task)
            mirror.stop()
            await task

    def inspect(self, route: Route = ROUTE) -> Inspection:
        source, destination = (getattr(self, name) for name in (route.source, route.destination))
        return Inspection(route, source, destination, RealClock())

    async def copied(self, route: Route = ROUTE) -> None:
        seen = self.inspect(route)
        await seen.wait_until_copied(*await seen.ends(), TIMEOUT)

    async def copy(self, route: Route = ROUTE) -> Mirror:
        """Run a mirror until it has copied what there is."""
        async with self.mirror(route) as mirror:
            await self.copied(route)
        return mirror

    async def switch(
        self, route: Route, *, wait: float = TIMEOUT, force: bool = False
    ) -> list[str]:
        said: list[str] = []
        await Switch(self.inspect(route), wait=wait, quiet=0.01, force=force, say=said.append).run()
        return said

    async def until(self, condition: Callable[[], Any]) -> None:
        """The shared ``until``, which here also fails as soon as a mirror has stopped."""

        async def holds() -> bool:
            if await found if asyncio.iscoroutine(found := condition()) else found:
                return True
            for task in self._running:
                assert not task.done(), task.exception()
            return False

        await until(holds, pause=0.005)


def with_sites(test: Callable[[Sites], Awaitable[None]]) -> Callable[[], None]:
    async def main() -> None:
        async with AsyncExitStack() as stack:
            addresses = {}
            for name in "ab":
                node = await stack.enter_async_context(running_node(seed=name))
                addresses[name] = "{}:{}".format(*node.node.addresses.client)
            sites = Sites(addresses)
            async with sites.a, sites.b:
                await test(sites)

    def run() -> None:
        asyncio.run(main())

    functools.update_wrapper(run, test)
    del run.__wrapped__  # or pytest would look for a fixture
    return run


async def read(
    client: pegel.AsyncClient, topic: str, partition: int = 0, start: int = 0
) -> list[Record]:
    """The committed records."""
    fetcher, tp = BatchFetcher(client), pegel.TopicPartition(topic, partition)
    end = (await fetcher.ends([tp], committed=False))[tp]
    return [
        record
        async for batch in fetcher.read(tp, start, end)
        for record in decode_batch(batch.data).records()
        if record.offset >= start
    ]


async def values(
    client: pegel.AsyncClient, topic: str, partition: int = 0, start: int = 0
) -> list[int]:
    return [int(record.value) for record in await read(client, topic, partition, start)]


async def write(client: Any, topic: str, numbers: range | list[int], partition: int = 0) -> None:
    await client.send_many(topic, [b"%d" % n for n in numbers], partition=partition)


async def write_transactions(client: pegel.AsyncClient, topic: str, numbers: range) -> None:
    """Three numbers in each, with an aborted transaction before it."""
    async with client.producer(transactional_id=f"writer-{next(_numbers)}") as producer:
        for at in range(0, len(numbers), 3):
            await producer.begin_transaction()
            await write(producer, topic, [-1, -1])
            await producer.abort_transaction()
            async with producer.transaction():
                await write(producer, topic, numbers[at : at + 3])
