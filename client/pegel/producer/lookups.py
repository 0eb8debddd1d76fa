"""Looks up what a topic's records need; calls that wait for it continue in their original order."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from itertools import islice
from typing import Any, Generic, TypeVar

from pegel.errors import PegelError
from pegel.runtime.scheduling.timeouts import retrieve, time_limit
from pegel.types import check_topic_name

T = TypeVar("T")

# So many calls are woken together. Those behind one that takes long have been woken in vain.
_WOKEN_AT_ONCE = 100


class _Line(Generic[T]):
    """One look-up for a topic, and the calls waiting for it."""

    __slots__ = ("task", "waiting")

    def __init__(self, task: asyncio.Task[T]) -> None:
        self.task = task
        # What wakes each call; the first one has the turn, once the task is done.
        self.waiting: OrderedDict[object, asyncio.Future[None]] = OrderedDict()

    def wake(self) -> None:
        """Wake the first calls, unless the very first one is awake."""
        first = next(iter(self.waiting.values()), None)
        if first is not None and not first.done() and self.task.done():
            for woken in islice(self.waiting.values(), _WOKEN_AT_ONCE):
                if not woken.done():
                    woken.set_result(None)


class Lookups(Generic[T]):
    """One look-up per topic, however many calls wait for it.

    Args:
        ask: looks up a topic.
        too_late: the error for a call that has waited for so many seconds.
    """

    def __init__(
        self,
        ask: Callable[[str], Coroutine[Any, Any, T]],
        too_late: Callable[[str, float], PegelError],
    ) -> None:
        self._ask, self._too_late = ask, too_late
        self._loop = asyncio.get_running_loop()
        self._lines: dict[str, _Line[T]] = {}

    def hold(self, topic: str) -> bool:
        """Whether earlier calls for ``topic`` are waiting; a new one must queue behind them."""
        return topic in self._lines

    async def wait(self, topic: str, timeout: float) -> T:
        """The result for the topic. To preserve the order, callers must act before they ``await``.

        Raises:
            Exception: whatever the look-up raises; PegelError after ``timeout`` seconds.
        """
        async with self.turn(topic, timeout) as found:
            return found

    @asynccontextmanager
    async def turn(self, topic: str, timeout: float) -> AsyncIterator[T]:
        """As ``wait``, for callers that ``await`` more: until the block ends, later calls wait."""
        check_topic_name(topic)
        line = self._lines.get(topic)
        if line is None:
            line = self._lines[topic] = _Line(self._loop.create_task(self._ask(topic)))
            line.task.add_done_callback(retrieve)  # its error is raised by those who wait
            line.task.add_done_callback(lambda _: line.wake())
        me = object()
        try:
            try:
                async with time_limit(timeout):
                    while True:
                        line.waiting[me] = woken = self._loop.create_future()
                        await woken
                        if next(iter(line.waiting)) is me:
                            break
            except TimeoutError:
                raise self._too_late(topic, timeout) from None
            if line.task.cancelled():
                raise PegelError(
                    f"{topic}: other code has cancelled the task that looks up this topic; "
                    "nothing was written",
                    retriable=True,
                )
            yield line.task.result()
        finally:
            del line.waiting[me]
            line.wake()
            if not line.waiting:
                del self._lines[topic]
                line.task.cancel()  # nobody is waiting any more, or it is done
