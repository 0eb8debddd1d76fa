"""Runs work in a thread beside a test or a campaign, which notices if the work fails or hangs."""

from __future__ import annotations

import faulthandler
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from pegel.testing import ClusterError

# Seconds. Only work that fails waits this long.
TIMEOUT = 180.0


@contextmanager
def in_background(work: Callable[[threading.Event], object]) -> Iterator[Callable[[], None]]:
    """Run ``work`` in a thread. At the end of the block its event is set, and it has to return.

    Yields a function that raises ClusterError if ``work`` has failed. So does the end of the block,
    and also if ``work`` does not return in time.
    """
    stopped, errors = threading.Event(), list[Exception]()

    def run() -> None:
        try:
            work(stopped)
        except Exception as error:
            errors.append(error)

    def check() -> None:
        if errors:
            raise ClusterError(f"work in the background has failed: {errors[0]!r}") from errors[0]

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        yield check
    finally:
        stopped.set()
    # The work may itself wait for TIMEOUT, and then has a better message.
    thread.join(2 * TIMEOUT)
    if thread.is_alive():
        faulthandler.dump_traceback()
        raise ClusterError("work in the background does not return; the stacks are above")
    check()
