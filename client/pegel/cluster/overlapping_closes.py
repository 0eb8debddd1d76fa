"""Lets a call of ``close`` wait for an earlier one that another thread or task has made.

Otherwise the later caller would take the work for done, and could end the program before it is.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from pegel.cluster.ending import ClosingWait, current_ending
from pegel.errors import PegelError


class OverlappingCloses:
    """Passes the outcome of the first ``close`` call to the calls that arrive while it runs."""

    def __init__(self, what: str) -> None:
        self._what = what
        self._waiting: list[asyncio.Future[PegelError | None]] = []
        self._loop: asyncio.AbstractEventLoop | None = None

    @property
    def is_running(self) -> bool:
        """Whether the first call is running on this event loop. Another loop may have stopped."""
        return self._loop is asyncio.get_running_loop()

    @contextmanager
    def first(self) -> Iterator[None]:
        """Wrap the work of the first call. When the block ends, waiting calls get its outcome."""
        self._loop = asyncio.get_running_loop()
        try:
            yield
        except PegelError as failure:
            self._end(failure)
            raise
        except asyncio.CancelledError:
            self._end(self._unfinished("was interrupted while it closed"))
            raise
        finally:
            self._end(None)

    async def wait(self, timeout: float) -> None:
        """Wait until the first call ends. Call this only if ``is_running`` is true.

        Args:
            timeout: the longest time to wait, in seconds.

        Raises:
            PegelError: the first caller's failure, or that caller has not finished.
        """
        loop = asyncio.get_running_loop()
        outcome: asyncio.Future[PegelError | None] = loop.create_future()
        self._waiting.append(outcome)
        wait = ClosingWait(
            current_ending(),
            timeout,
            progress=loop.time,  # the first caller gives up if the brokers are silent
            is_counted_on=lambda: True,
            describe=lambda: f"another thread or task that is closing {self._what}",
        )
        if not await wait.until(lambda: outcome):
            raise self._unfinished("is still closing")
        if (failure := outcome.result()) is not None:
            raise failure

    def _end(self, failure: PegelError | None) -> None:
        self._loop = None
        waiting, self._waiting = self._waiting, []
        for outcome in waiting:
            if not outcome.done():
                outcome.set_result(failure)

    def _unfinished(self, how: str) -> PegelError:
        return PegelError(
            f"another thread or task {how} {self._what}, so the last writes may be lost; "
            "let that call finish before the program ends"
        )
