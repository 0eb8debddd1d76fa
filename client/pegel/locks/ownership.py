"""What the owner of a lock gets: a fencing token, and an event for the loss of the lock."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from pegel.arguments.checks import as_timeout
from pegel.errors import LockError, LockLostError
from pegel.locks.places import Place
from pegel.locks.session import Session
from pegel.runtime.scheduling.timeouts import time_limit


class Loss:
    """An event that is set when the lock may be lost, before anybody else can own the lock."""

    def __init__(self, session: Session) -> None:
        self._session, self._decided = session, asyncio.Event()
        self._is_lost = False

    def is_set(self) -> bool:
        """Whether the lock may be lost. Reads the clock, so it is right even after a pause."""
        return self._is_lost or (not self._decided.is_set() and self._session.is_over)

    async def wait(self, timeout: float | None = None) -> bool:
        """Wait until the event is set.

        Returns ``False`` if the event is not set after ``timeout`` seconds, or if the lock was
        released.
        """
        with suppress(TimeoutError):
            async with time_limit(as_timeout(timeout)):
                await self._decided.wait()
        return self.is_set()

    def _mark_set(self) -> None:
        self._is_lost = True
        self._decided.set()

    def _mark_released(self) -> None:
        """Wake up the waiters, because a released lock can no longer be lost."""
        self._decided.set()


class Ownership:
    """A lock that this client holds, or the leadership of an election that it has won.

    Attributes:
        name: the name of the lock or election.
        key: the key of this owner's entry in shared state.
        token: the fencing token; each owner's token is higher than all earlier tokens.
        lost: an event (``is_set``, ``wait``) that is set before anybody else can be the owner.
    """

    def __init__(
        self,
        what: str,
        name: str,
        place: Place,
        session: Session,
        leave: Callable[[], Awaitable[None]],
    ) -> None:
        self.name, self.token, self.lost = name, place.revision, Loss(session)
        self.key = place.key
        self._what, self._session, self._leave = what, session, leave
        self.is_released = self._is_gone = False
        # The tasks that run the block, each with its count of cancellations when the block began.
        self._tasks: dict[asyncio.Task[object], int] = {}
        self._cancelled: asyncio.Task[object] | None = None
        session.on_end(self._on_lost)

    def __repr__(self) -> str:
        return f"<{self._what}, token {self.token}{', lost' * self.lost.is_set()}>"

    def check(self) -> None:
        """Raise an error unless this client is the owner; call before each step under the lock.

        The check sends no request. A process can still be paused right after the check, so the
        system that you write to should check the token as well.

        Raises:
            LockLostError: somebody else may be the owner soon, or is already.
            LockError: the lock was released.
            ClosedError: this process is a fork of the process that holds the lock.
        """
        self._session.check_process()
        if self.is_released:
            raise LockError(f"{self._what} was released: acquire it again before you continue")
        if self.lost.is_set():
            raise self._lost_error()

    def time_left(self) -> float:
        """Return the seconds in which nobody else can be the owner, even if this client is cut off.

        After ``lost`` is set, this is the time left to stop work. At 0, somebody else may be the
        owner.
        """
        return 0.0 if self.is_released or self._is_gone else self._session.time_left

    async def release(self) -> None:
        """Pass the lock to the next waiter; in the background if no controller responds."""
        if not self.is_released:
            self.is_released = True
            self._session.forget(self._on_lost)
            self.lost._mark_released()
            await self._leave()

    async def resign(self) -> None:
        """Give up leadership; the same as ``release``."""
        await self.release()

    def _on_gone(self) -> LockLostError:
        """Record that the cluster has ended this ownership, and return the error to raise."""
        self._is_gone = True
        self._on_lost()
        return self._lost_error()

    # -- blocks

    def _cancel_when_lost(self, *tasks: asyncio.Task[object]) -> None:
        """From now on, cancel the first unfinished task of ``tasks`` if the lock is lost."""
        self._tasks = {task: task.cancelling() for task in tasks}
        if self.lost.is_set():  # the process was paused just now
            self._cancel()

    async def _leave_block(self, error: BaseException | None) -> None:
        """Release the lock at the end of the block; ``error`` is the block's exception, if any.

        Raises:
            LockLostError: the block went on, or was cancelled, after the lock was lost.
        """
        was_lost = self.lost.is_set() and not self.is_released
        tasks, self._tasks = self._tasks, {}
        was_ours = is_unwanted = False
        if self._cancelled in tasks:
            if error is None:  # the cancellation may still be on its way
                with suppress(asyncio.CancelledError):
                    await asyncio.sleep(0)
            # Whether somebody else has cancelled the task too.
            is_unwanted = self._cancelled.uncancel() > tasks[self._cancelled]
            was_ours = isinstance(error, asyncio.CancelledError) and not is_unwanted
        await self.release()
        if is_unwanted and error is None:
            raise asyncio.CancelledError
        if was_lost and (error is None or was_ours):
            raise self._lost_error() from error
        if was_lost and error is not None:
            error.add_note(str(self._lost_error()))

    def _on_lost(self) -> None:
        self.lost._mark_set()
        if asyncio.current_task() not in self._tasks:
            self._cancel()

    def _cancel(self) -> None:
        """Cancel the block's task only once, because ``_leave_block`` undoes one cancellation."""
        task = next((task for task in self._tasks if not task.done()), None)
        if task is not None and self._cancelled is None:
            self._cancelled = task
            task.cancel()

    def _lost_error(self) -> LockLostError:
        reason = "the cluster has taken it away" if self._is_gone else self._session.reason
        return LockLostError(
            f"{self._what} is lost: {reason}. Somebody else may have it now, so stop, check what "
            "was left half done, and take it again"
        )
