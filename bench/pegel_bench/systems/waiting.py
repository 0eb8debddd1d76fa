"""Waits for a cluster that may need minutes."""

from __future__ import annotations

import time
from collections.abc import Callable

from pegel.errors import PegelError
from pegel.testing import ClusterError

TIMEOUT = 900.0


def until(
    condition: Callable[[], object], what: str, pause: float = 0.01, timeout: float = TIMEOUT
) -> None:
    """Return when ``condition`` is true; errors of requests count as false.

    Raises:
        ClusterError: it is still false after ``timeout`` seconds.
    """
    deadline, problem = time.monotonic() + timeout, ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except (OSError, PegelError) as error:
            problem = f" (last error: {error})"
        time.sleep(pause)
    raise ClusterError(f"after {timeout:g} s, still waiting until {what}{problem}")
