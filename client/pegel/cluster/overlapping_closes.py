"""The rule for overlapping calls of ``close``: the first does the work, and later ones wait for it.

Otherwise a later caller would take the work for done, and could end the program before it is.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from pegel.cluster.ending import ClosingWait, current_ending
from pegel.cluster.patience import LAST_STEPS
from pegel.errors import PegelError
from pegel.runtime.processes.caller import is_in_callback


class OverlappingCloses:
    """Runs the first ``close`` call, and passes its outcome to the calls that arrive meanwhile.

    Args:
        has_writes: it is an error for later calls if the first does not finish. A consumer or a
            queue loses nothing then, because its records are delivered again.
        has_callbacks: the first call waits for the user's callbacks, which must not wait for it.
    """

    def __init__(self, what: str, *, has_writes: bool, has_callbacks: bool) -> None:
        self._what, self._has_writes, self._has_callbacks = what, has_writes, has_callbacks
        self.has_begun = False
        self._waiting: list[asyncio.Future[PegelError | None]] = []
        self._loop: asyncio.AbstractEventLoop | None = None  # while the first call runs

    async def run(
        self, close: Callable[[], Awaitable[None]], timeout: float, *, limit: float | None = None
    ) -> None:
        """Call ``close``, or wait for the call that is running on this event loop, if any.

        Args:
            timeout: seconds for which the first call may wait for acknowledgements.
            limit: seconds for which a later call waits, if its caller has said so.

        Raises:
            PegelError: the first caller's failure, or that caller has not finished.
        """
        if not self.has_begun:
            await self._run_first(close)
            return
        is_running = self._loop is not None and self._loop is asyncio.get_running_loop()
        if is_running and not (self._has_callbacks and is_in_callback()):
            await self.wait(timeout + LAST_STEPS if limit is None else limit)

    async def _run_first(self, close: Callable[[], Awaitable[None]]) -> None:
        self.has_begun = True
        with suppress(RuntimeError):  # the garbage collector closes coroutines outside any loop
            self._loop = asyncio.get_running_loop()
        try:
            await close()
        except PegelError as failure:
            self._end(failure)
            raise
        except asyncio.CancelledError:
            self._end(self._unfinished("was interrupted while it closed"))
            raise
        finally:
            self._end(None)

    async def wait(self, timeout: float) -> None:
        """Wait for the first call, which is running, for at most ``timeout`` seconds."""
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
        has_ended = await wait.until(lambda: outcome)
        failure = outcome.result() if has_ended else self._unfinished("is still closing")
        if failure is not None:
            raise failure

    def _end(self, failure: PegelError | None) -> None:
        self._loop = None
        waiting, self._waiting = self._waiting, []
        for outcome in waiting:
            if not outcome.done():
                outcome.set_result(failure)

    def _unfinished(self, how: str) -> PegelError | None:
        if not self._has_writes:
            return None
        return PegelError(
            f"another thread or task {how} {self._what}, so the last writes may be lost; "
            "let that call finish before the program ends"
        )
