"""A clock that stands still while this process does.

If a machine pauses for seconds, leases, elections and timeouts rightly expire: the simulation
covers that. Tests within one process are about other things. However much time passes between two
readings of this clock, it advances by at most ``STEP``.
"""

from __future__ import annotations

import asyncio
import selectors
import threading
import time

import pytest

from pegel.runtime.clock import RealClock

STEP = 0.02  # seconds


class SteadyClock:
    """One clock for all event loops and threads of a test."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._read_at = self._now = time.monotonic()

    def __call__(self) -> float:
        with self._lock:
            read_at = time.monotonic()
            self._now += min(read_at - self._read_at, STEP)
            self._read_at = read_at
            return self._now


class _ShortWaits(selectors.DefaultSelector):
    """Limits each wait to ``STEP``: the clock counts no more of it, so timers would be late."""

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return super().select(timeout if timeout is None else min(timeout, STEP))


class SteadyLoop(asyncio.SelectorEventLoop):
    def __init__(self, clock: SteadyClock) -> None:
        self._steady = clock
        super().__init__(_ShortWaits())

    def time(self) -> float:
        return self._steady()


@pytest.fixture(autouse=True)
def steady_time(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """For a ``conftest.py``. Tests with real subprocesses need real time, and keep it."""
    if request.node.get_closest_marker("process") is not None:
        return
    clock = SteadyClock()

    def monotonic(_clock: RealClock) -> float:
        """Also for threads without an event loop; uvloop and its users keep real time."""
        running = asyncio._get_running_loop()
        steady = running is None or isinstance(running, SteadyLoop)
        return clock() if steady else time.monotonic()

    monkeypatch.setattr(RealClock, "monotonic", monotonic)
    for module in (asyncio, asyncio.events):
        monkeypatch.setattr(module, "new_event_loop", lambda: SteadyLoop(clock))
