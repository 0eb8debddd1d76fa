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
_WATCHDOG = pytest.StashKey[threading.Timer]()


def pytest_configure(config: pytest.Config) -> None:
    config.stash[_STDERR] = os.dup(2)  # during a test, pytest captures the original


def pytest_timeout_set_timer(item: pytest.Item, settings: Settings) -> None:
    watchdog = threading.Timer(settings.timeout * (1 + _GRACE), _end_process, [item])
    watchdog.daemon = True
    item.stash[_WATCHDOG] = watchdog
    watchdog.start()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Watches until the fixtures have ended; pytest-timeout stops at a test's first failure."""
    try:
        return (yield)
    finally:
        if watchdog := item.stash.get(_WATCHDOG, None):
            watchdog.cancel()


def _end_process(item: pytest.Item) -> None:
    if is_debugging():
        return
    stderr = item.config.stash[_STDERR]
    os.write(stderr, f"\n{item.nodeid} has not ended after its timeout\n".encode())
    faulthandler.dump_traceback(stderr)
    os._exit(1)
