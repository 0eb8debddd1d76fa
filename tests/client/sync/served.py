"""Brokers on a loop in a thread of their own, for tests that block."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from contextlib import AbstractAsyncContextManager, contextmanager
from typing import TypeVar

from dev.support.fake_broker import FakeCluster

T = TypeVar("T")


@contextmanager
def served(brokers: int = 1) -> Iterator[FakeCluster]:
    """A running cluster; what it holds may be looked at while nothing is asked of it."""
    with in_thread(FakeCluster(brokers)) as cluster:
        yield cluster


@contextmanager
def in_thread(context: AbstractAsyncContextManager[T]) -> Iterator[T]:
    """What an ``async with`` statement returns for ``context``, in a thread with an event loop."""
    ready = threading.Event()
    found: list[tuple[T, asyncio.AbstractEventLoop, asyncio.Event]] = []

    async def serve() -> None:
        try:
            async with context as entered:
                stop = asyncio.Event()
                found.append((entered, asyncio.get_running_loop(), stop))
                ready.set()
                await stop.wait()
        finally:
            ready.set()

    thread = threading.Thread(target=lambda: asyncio.run(serve()))
    thread.start()
    ready.wait()
    if not found:
        thread.join()
        raise RuntimeError("the brokers have not started")
    entered, loop, stop = found[0]
    try:
        yield entered
    finally:
        loop.call_soon_threadsafe(stop.set)
        thread.join()
