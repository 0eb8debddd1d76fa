"""A pytest plugin that ends the process of a test which goes on after its timeout.

pytest-timeout raises one exception in a test that hangs, which lets most tests clean up. But uvloop
only logs that exception, and the clean-up can hang too. The run would then never end, and would
not name the test.
"""

from __future__ import annotations

import faulthandler
import os
import threading
from collections.abc import Generator

import pytest
from pytest_timeout import Settings, is_debugging

# The time for cleaning up, as a share of the timeout.
_GRACE = 0.2
_STDERR = pytest.StashKey[int]()


class _Watchdog(threading.Thread):
    """One thread for all tests. It counts the seconds itself, because tests replace clocks."""

    def __init__(self) -> None:
        super().__init__(name="hang-guard", daemon=True)
        self.watched: tuple[pytest.Item, float] | None = None  # with its limit in seconds
        self.stopping = threading.Event()

    def run(self) -> None:
        previous, seconds = None, 0
        while not self.stopping.wait(1):
            watched = self.watched
            seconds = seconds + 1 if watched is previous else 0
            previous = watched
            if watched is not None:
                item, limit = watched
                if seconds >= limit:
                    _end_process(item)


_WATCHDOG = pytest.StashKey[_Watchdog]()


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_STDERR] = os.dup(2)  # during a test, pytest captures the original
    watchdog = config.stash[_WATCHDOG] = _Watchdog()
    watchdog.start()
    config.add_cleanup(watchdog.stopping.set)


def pytest_timeout_set_timer(item: pytest.Item, settings: Settings) -> None:
    item.config.stash[_WATCHDOG].watched = (item, settings.timeout * (1 + _GRACE))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Watches until the fixtures have ended; pytest-timeout stops at a test's first failure."""
    try:
        return (yield)
    finally:
        item.config.stash[_WATCHDOG].watched = None


def _end_process(item: pytest.Item) -> None:
    if is_debugging():
        return
    stderr = item.config.stash[_STDERR]
    os.write(stderr, f"\n{item.nodeid} has not ended after its timeout\n".encode())
    faulthandler.dump_traceback(stderr)
    os._exit(1)
