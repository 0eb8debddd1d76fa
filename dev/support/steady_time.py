"""A clock that stands still while this process does, and skips ahead while a test only waits.

If a machine pauses for seconds, leases, elections and timeouts rightly expire: the simulation
covers that. Tests within one process are about other things. However much time passes between two
readings of this clock, it advances by at most ``STEP``.

An idle event loop skips to its next timer, but only if nothing else can be working for the test: a
timeout must not overtake a thread or another process. The wall clock skips by the same amount.
"""

from __future__ import annotations

import asyncio
import os
import select
import selectors
import socket
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import pytest

from dev.support import process_guard
from pegel.runtime.clock import RealClock

STEP = 0.02  # seconds
# Seconds between `RealClock` and the event loop's clock, so that code that mixes them fails.
LOOP_CLOCK_AHEAD = 10_000.0
# Linux nearly always delivers loopback packets before `send` returns. For the exceptions, this
# share of each wait is spent in real time.
_REAL_SHARE = 0.01
_SHORTEST_WAIT = 0.001  # of epoll


def _thread_ids() -> set[int]:
    """Includes the threads that Python does not know, such as those of librdkafka."""
    return set(map(int, os.listdir("/proc/self/task")))


class SteadyClock:
    """One clock for all event loops and threads of a test."""

    def __init__(self, skips: bool = False) -> None:
        self._lock = threading.Lock()
        self._read_at = self._now = time.monotonic()
        self._skipping_thread = threading.current_thread() if skips else None
        self._earlier_threads = _thread_ids() if skips else set()
        self.skipped = 0.0

    def __call__(self) -> float:
        with self._lock:
            read_at = time.monotonic()
            self._now += min(read_at - self._read_at, STEP)
            self._read_at = read_at
            return self._now

    def may_skip(self, idle_threads: set[int]) -> bool:
        """Whether the caller is the test's own thread, and each thread it has started is idle."""
        return (
            threading.current_thread() is self._skipping_thread
            and _thread_ids() - self._earlier_threads <= idle_threads
        )

    def skip_to(self, moment: float) -> None:
        seconds = max(0.0, moment - self())
        with self._lock:
            self._now += seconds
            self.skipped += seconds


class _Executor(ThreadPoolExecutor):
    """Knows whether its threads work, also on jobs for which nobody waits any more."""

    def __init__(self) -> None:
        self.thread_ids: set[int] = set()
        self.jobs: set[Future[Any]] = set()
        super().__init__(
            thread_name_prefix="asyncio",
            initializer=lambda: self.thread_ids.add(threading.get_native_id()),
        )

    def submit(self, function: Callable[..., Any], /, *arguments: Any) -> Future[Any]:
        job = super().submit(function, *arguments)
        self.jobs.add(job)
        job.add_done_callback(self.jobs.discard)
        return job


class _ShortWaits(selectors.DefaultSelector):
    """Limits each wait to ``STEP``: the clock counts no more of it, so timers would be late."""

    def __init__(self, clock: SteadyClock, loop: SteadyLoop) -> None:
        super().__init__()
        self._clock = clock
        self._loop = loop

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if not timeout:
            return super().select(timeout)
        if events := super().select(0):
            return events
        timeout = min(max(timeout, _SHORTEST_WAIT), STEP)
        if not self._loop.is_alone() or self._is_sending():
            return super().select(timeout)
        end = self._clock() + timeout
        self._loop.acknowledge_packets()
        select.select([], [], [], timeout * _REAL_SHARE)  # epoll would wait too long
        if not (events := super().select(0)):
            self._clock.skip_to(end)
        return events

    def _is_sending(self) -> bool:
        """A socket that connects or is full depends on TCP's timers, which run in real time."""
        return any(key.events & selectors.EVENT_WRITE for key in self.get_map().values())


class SteadyLoop(asyncio.SelectorEventLoop):
    def __init__(self, clock: SteadyClock) -> None:
        self._steady = clock
        self._executor = _Executor()
        self._awaited_jobs: set[asyncio.Future[Any]] = set()
        super().__init__(_ShortWaits(clock, self))

    def time(self) -> float:
        return self._steady() + LOOP_CLOCK_AHEAD

    def run_in_executor(self, executor: Any, function: Any, *arguments: Any) -> asyncio.Future[Any]:
        if executor is None and self._default_executor is None:
            self.set_default_executor(self._executor)
        result = super().run_in_executor(executor, function, *arguments)
        self._awaited_jobs.add(result)  # until the result has reached this loop
        result.add_done_callback(self._awaited_jobs.discard)
        return result

    def acknowledge_packets(self) -> None:
        """Linux delays acknowledgements in real time, and clients count them as progress."""
        for transport in list(self._transports.values()):
            if (connected := transport.get_extra_info("socket")) is not None:
                with suppress(OSError):  # closed, or not TCP
                    connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)

    def is_alone(self) -> bool:
        if self._awaited_jobs or self._executor.jobs:
            return False
        return self._steady.may_skip(self._executor.thread_ids)


def _is_self_contained(test: pytest.Function) -> bool:
    """Whether the test has no processes, and no shared fixture, which might have threads."""
    markers = {marker.name for marker in test.iter_markers()}
    return markers.isdisjoint(process_guard.MARKERS | {"real_time"}) and all(
        definitions[-1].scope == "function" or name == "tmp_path_factory"
        for name, definitions in test._fixtureinfo.name2fixturedefs.items()
    )


@pytest.fixture(autouse=True)
def steady_time(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """For a ``conftest.py``. Tests with real subprocesses need real time, and keep it."""
    if request.node.get_closest_marker("process") is not None:
        return
    clock = SteadyClock(skips=sys.platform == "linux" and _is_self_contained(request.node))

    def monotonic(_clock: RealClock) -> float:
        """Also for threads without an event loop; uvloop and its users keep real time."""
        running = asyncio._get_running_loop()
        steady = running is None or isinstance(running, SteadyLoop)
        return clock() if steady else time.monotonic()

    monkeypatch.setattr(RealClock, "monotonic", monotonic)
    real_ns = time.time_ns
    monkeypatch.setattr(time, "time_ns", lambda: real_ns() + int(clock.skipped * 1e9))
    monkeypatch.setattr(time, "time", lambda: real_ns() / 1e9 + clock.skipped)
    for module in (asyncio, asyncio.events):
        monkeypatch.setattr(module, "new_event_loop", lambda: SteadyLoop(clock))
