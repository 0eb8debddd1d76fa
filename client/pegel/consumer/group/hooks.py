"""The user's rebalance callbacks, and how they get into the task that reads."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from contextvars import copy_context
from dataclasses import dataclass

from pegel.cluster.cancel_scopes import cancelled_once
from pegel.cluster.patience import SHORT_WAIT
from pegel.runtime.processes.caller import Caller, acting_for, current_caller, running_callback
from pegel.runtime.scheduling.timeouts import cancellations, time_limit
from pegel.text.plurals import span
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

Hook = Callable[[list[TopicPartition]], Awaitable[None] | None]


@dataclass(frozen=True, slots=True)
class RebalanceCallbacks:
    """The user's rebalance callbacks; plain or async functions."""

    assigned: Hook | None = None
    revoked: Hook | None = None
    lost: Hook | None = None


class ReaderWork:
    """Passes work from the member's task to the reader, which does it inside its next call.

    Args:
        wake: wakes a reader that is waiting in a call.
        report: passes an error to the reader's next call.
        patience: seconds for which a cancelled reader waits for the hook that it has begun.
    """

    def __init__(
        self, wake: Callable[[], None], report: Callable[[Exception], None], patience: float
    ) -> None:
        self._wake, self._report, self._patience = wake, report, patience
        self._cancellation: asyncio.CancelledError | None = None
        self._ended = asyncio.Event()
        self._runner: Caller = None
        self.due: Callable[[], Awaitable[None]] | None = None

    async def submit(self, work: Callable[[], Awaitable[None]]) -> None:
        """Return when ``work`` has ended in any way; only the reader gets its error."""
        self.due = work
        self._ended.clear()
        self._wake()
        try:
            await self._ended.wait()
        finally:
            self.due = None

    async def run(self) -> None:
        """Do the work that is due, in the current task. A cancellation waits for its end."""
        work, self.due = self.due, None
        assert work is not None
        self._runner = current_caller()
        try:
            await work()
        except Exception as error:
            if self._cancellation is None:
                raise
            # A reader that handles this error would never learn that it was cancelled.
            _log.warning("a rebalance callback failed after its read was cancelled: %r", error)
            self._report(error)
        finally:
            self._runner = None
            self._ended.set()
            cancellation, self._cancellation = self._cancellation, None
        if cancellation is not None:
            raise cancellation

    async def wait_for_other_caller(self, timeout: float) -> None:
        """Give another thread or task ``timeout`` seconds to end the work that it has begun."""
        if self._runner not in (None, current_caller()):
            with suppress(TimeoutError):
                async with time_limit(timeout):
                    await self._ended.wait()

    async def call_hook(self, name: str, hook: Hook, partitions: Sequence[TopicPartition]) -> None:
        """Call a hook, and raise its error in a form that the reader's loop cannot miss."""
        earlier = cancellations()
        try:
            with running_callback():
                result = hook(list(partitions))
                if inspect.isawaitable(result):
                    # A thread that Ctrl-C has interrupted goes on at once, so its hook has to stop.
                    is_read = isinstance(self._runner, asyncio.Task)
                    await (self._to_its_end(name, result) if is_read else result)
        except (asyncio.CancelledError, StopIteration, StopAsyncIteration) as error:
            if cancellations() > earlier:
                _log.warning("%s was cancelled together with the call that ran it", name)
                raise
            # Raised as they are, these would end the reader's loop without a word.
            raise RuntimeError(
                f"{name} raised {type(error).__name__}; catch that in the callback"
            ) from error

    async def _to_its_end(self, name: str, hook: Awaitable[None]) -> None:
        """Await a hook even if the reader is cancelled, as by ``asyncio.wait_for``.

        The hook needs a task of its own for that: in the reader's task, its own timeouts could not
        be told from the reader's. The reader waits, so that the hook never runs beside it.
        """
        loop, context = asyncio.get_running_loop(), copy_context()
        task = loop.create_task(_failure_of(hook), name="rebalance callback", context=context)
        timers: list[asyncio.TimerHandle] = []
        with acting_for(self._runner, task):
            while not task.done():
                try:
                    with cancelled_once():
                        await asyncio.wait([task])
                except asyncio.CancelledError as cancellation:
                    self._cancellation = cancellation
                    timers = timers or [
                        loop.call_later(SHORT_WAIT, self._explain_wait, name),
                        loop.call_later(self._patience, task.cancel),
                    ]
        for timer in timers:
            timer.cancel()
        # The reader sees the context variables that the hook has set, as if it had run the hook.
        for variable, value in context.items():
            variable.set(value)
        if (failure := task.result()) is not None:
            raise failure

    def _explain_wait(self, name: str) -> None:
        limit = span(self._patience)
        _log.warning("a cancelled read waits for %s to end, for %s at most", name, limit)


async def _failure_of(hook: Awaitable[None]) -> BaseException | None:
    """Return the hook's exception, because SystemExit in a task would bypass the reader."""
    try:
        await hook
    except (Exception, SystemExit, KeyboardInterrupt) as error:
        return error
    return None
