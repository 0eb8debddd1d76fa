"""Keeps sending heartbeats and renewing sessions while the user's code blocks the event loop.

A client runs on its user's event loop, which may be blocked for longer than a session lasts.
Heartbeats sent from there would be late, and a program that is merely busy would lose its place in
a consumer group, or its locks. So they are sent from a dedicated thread, with its own event loop
and connections: one ``HeartbeatThread`` per client. If the loop belongs to the client anyway (the
synchronous client), or if the network is simulated, ``HeartbeatTasks`` runs on that loop instead.
"""

from __future__ import annotations

import asyncio
import random
import threading
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Protocol

from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.runtime.processes.threads import START_RETRY, try_start
from pegel.runtime.scheduling.timeouts import time_limit

_STOP_TIMEOUT = 2.0

# Runs in the runner's event loop, with connections of its own there.
Work = Callable[[Cluster], Coroutine[Any, Any, None]]


class HeartbeatSender(Protocol):
    """Sends the heartbeats of one group member."""

    async def keep_alive(self, coordinator: Coordinator) -> None:
        """Send heartbeats until cancelled. Runs in the runner's event loop."""


class HeartbeatRunner(Protocol):
    """Runs heartbeat senders, and other work that must not wait for the user's code."""

    def add(self, group: str, sender: HeartbeatSender) -> None: ...

    def keep(self, what: object, work: Work) -> None:
        """Run ``work`` until ``what`` is removed."""

    def remove(self, sender: object) -> None: ...

    async def close(self) -> None: ...


class HeartbeatTasks:
    """A ``HeartbeatRunner`` that uses tasks in the running event loop."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._tasks: dict[object, asyncio.Task[None]] = {}

    def add(self, group: str, sender: HeartbeatSender) -> None:
        self.keep(
            sender, lambda cluster: sender.keep_alive(Coordinator(cluster, group, needs="read"))
        )

    def keep(self, what: object, work: Work) -> None:
        self._tasks[what] = asyncio.get_running_loop().create_task(work(self._cluster))

    def remove(self, sender: object) -> None:
        task = self._tasks.pop(sender, None)
        if task is not None:
            task.cancel()

    async def close(self) -> None:
        tasks = list(self._tasks.values())
        self._tasks.clear()
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)


class HeartbeatThread:
    """A ``HeartbeatRunner`` with its own event loop and thread, started on first use.

    Without a free thread or file descriptor, the work waits until the thread can start.
    """

    def __init__(self, new_cluster: Callable[[random.Random], Cluster], rng: random.Random) -> None:
        self._new_cluster = new_cluster
        self._random = random.Random(rng.getrandbits(64))
        self._loop: asyncio.AbstractEventLoop | None = None
        self._heartbeats: HeartbeatTasks | None = None
        self._thread: threading.Thread | None = None
        self._stop: asyncio.Event | None = None
        self._on_end: Callable[[], object] = lambda: None
        self._waiting: dict[object, Work] = {}  # for the thread
        self._retry: asyncio.TimerHandle | None = None

    def add(self, group: str, sender: HeartbeatSender) -> None:
        self.keep(
            sender, lambda cluster: sender.keep_alive(Coordinator(cluster, group, needs="read"))
        )

    def keep(self, what: object, work: Work) -> None:
        self._waiting[what] = work
        if self._retry is None:
            self._pass_on()

    def _pass_on(self) -> None:
        self._retry = None
        if self._loop is None:
            self._start()
        if self._loop is None:
            self._retry = asyncio.get_running_loop().call_later(START_RETRY, self._pass_on)
            return
        assert self._heartbeats is not None
        waiting, self._waiting = self._waiting, {}
        for what, work in waiting.items():
            self._loop.call_soon_threadsafe(self._heartbeats.keep, what, work)

    def remove(self, sender: object) -> None:
        self._waiting.pop(sender, None)
        if self._loop is not None and self._heartbeats is not None:
            self._loop.call_soon_threadsafe(self._heartbeats.remove, sender)

    async def close(self) -> None:
        """Stop the thread; waits for at most ``_STOP_TIMEOUT`` seconds."""
        if self._retry is not None:
            self._retry.cancel()
        self._retry, self._waiting = None, {}
        loop, thread, stop = self._loop, self._thread, self._stop
        if loop is None or thread is None or stop is None:
            return
        self._loop = None
        here = asyncio.get_running_loop()
        ended = asyncio.Event()
        self._on_end = lambda: here.call_soon_threadsafe(ended.set)
        loop.call_soon_threadsafe(stop.set)
        with suppress(TimeoutError):
            async with time_limit(_STOP_TIMEOUT):
                await ended.wait()
                thread.join()  # returns at once

    def _start(self) -> None:
        try:
            loop = asyncio.SelectorEventLoop()  # uvloop crashes when the process exits
        except OSError:
            return
        cluster = self._new_cluster(self._random)
        self._heartbeats = tasks = HeartbeatTasks(cluster)
        self._stop = stop = asyncio.Event()

        async def main() -> None:
            try:
                await stop.wait()
            finally:
                await tasks.close()
                await cluster.close()

        def work() -> None:
            with asyncio.Runner(loop_factory=lambda: loop) as runner:
                runner.run(main())
            with suppress(RuntimeError):  # nobody is waiting any more
                self._on_end()

        self._thread = try_start(work, "pegel-heartbeats")
        if self._thread is None:
            loop.close()
        else:
            self._loop = loop
