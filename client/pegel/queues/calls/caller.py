"""What a worker needs of a way to call its handler."""

from __future__ import annotations

import asyncio
from typing import NamedTuple, Protocol

from pegel.queues.job import Job
from pegel.text.plurals import span


class Failure(NamedTuple):
    """Why an attempt has failed.

    Attributes:
        is_final: another attempt would not help.
        overdue: the call, if it is still running after its timeout. Its result is None if it does
            the job after all.
    """

    text: str
    error: BaseException | None = None
    is_final: bool = False
    overdue: asyncio.Task[Failure | None] | None = None


def timed_out(timeout: float | None) -> Failure:
    return Failure(f"TimeoutError: the job did not finish within {span(timeout or 0)}")


class Caller(Protocol):
    """Calls the handler, for several jobs at a time."""

    async def start(self) -> None:
        """Get ready for the first job. Raises PegelError."""

    async def attempt(self, job: Job) -> Failure | None:
        """Call the handler, which may change ``job``; None if it has done the job in time.

        Whatever the handler does is a result. A cancellation ends the call, where that is possible.

        Raises:
            PegelError: the handler could not be called, and the job is not to blame.
        """

    async def close(self) -> None:
        """Free all resources; no attempt is in progress."""
