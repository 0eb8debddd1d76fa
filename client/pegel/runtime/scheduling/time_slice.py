"""Limits the time that connections use in each event loop iteration."""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable, Hashable
from weakref import WeakValueDictionary

# Maximum time (seconds) to process received frames before other work runs. A chunk can contain a
# thousand small requests: without this limit, a few busy clients would delay a broker's heartbeats,
# and it would lose its leaderships.
BUSY_SECONDS = 0.005
# A thousand connections with one request each cause as much work. But requests that are handled
# together are written and replicated together, so these get more time, though not as much as
# heartbeats could spare.
QUIET_SECONDS = 0.05

# The callbacks that wait in each queue. The queue whose turn is next comes first.
_Queues = OrderedDict[Hashable, deque[Callable[[], None]]]


class TimeSlice:
    """The time that all connections may use in the current iteration of one event loop.

    It starts when a connection first asks for time in that iteration.

    All connections share one start time: uvloop's clock has a resolution of a millisecond, so
    separate limits for many connections would be at least a millisecond each.
    """

    __slots__ = ("__weakref__", "_began", "_began_at", "_busy", "_loop", "_quiet", "_urgent")

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._began = False
        self._began_at = 0.0
        # Callbacks for the next iteration, from connections that had time in this one and from
        # those that had none.
        self._busy: _Queues = OrderedDict()
        self._quiet: _Queues = OrderedDict()
        # Connections between nodes have their own queues. Behind hundreds of busy clients, their
        # heartbeats would wait for seconds, and the controllers would lose their leader.
        self._urgent: _Queues = OrderedDict()

    def is_over(self, *, was_served: bool) -> bool:
        """Whether a connection should wait; sooner if it ``was_served`` in this iteration."""
        now = self._loop.time()
        if not self._began:
            self._began, self._began_at = True, now
            self._loop.call_soon(self._end)
        return now > self._began_at + (BUSY_SECONDS if was_served else QUIET_SECONDS)

    def defer(
        self,
        resume: Callable[[], None],
        *,
        was_served: bool,
        is_low_priority: bool = True,
        queue_key: Hashable = None,
    ) -> None:
        """Call ``resume`` in another iteration; for connections that ``is_over`` told to wait.

        Queues take turns, however many connections wait in each. So the hundreds of connections of
        one busy application delay another application no more than a single connection would.
        """
        queues = self._urgent
        if is_low_priority:
            queues = self._busy if was_served else self._quiet
        queues.setdefault(queue_key, deque()).append(resume)

    def after_others(
        self, resume: Callable[[], None], *, is_low_priority: bool, queue_key: Hashable
    ) -> None:
        """Like ``defer``, but the loop first looks for input, however much time is left."""

        def enqueue() -> None:
            self.is_over(was_served=True)  # begins a slice, whose end serves the queues
            self.defer(
                resume, was_served=True, is_low_priority=is_low_priority, queue_key=queue_key
            )

        self._loop.call_soon(enqueue)

    def _end(self) -> None:
        self._began = False
        if self._urgent:
            self._call(self._urgent, was_served=True)
        if self._busy:
            self._began_at = self._loop.time()
            self._call(self._busy, was_served=True)
        if self._quiet:  # a long request of a busy connection must not use up their time
            self._began_at = self._loop.time()
            self._call(self._quiet, was_served=False)

    def _call(self, queues: _Queues, *, was_served: bool) -> None:
        served: Hashable = None
        while queues and not self.is_over(was_served=was_served):
            served, waiting = next(iter(queues.items()))
            if len(waiting) == 1:
                del queues[served]
            waiting.popleft()()
        if served in queues:
            queues.move_to_end(served)


# By the loop's id. Each ``TimeSlice`` keeps its loop alive, and the connections keep the
# ``TimeSlice``.
_turns: WeakValueDictionary[int, TimeSlice] = WeakValueDictionary()


def time_slice_of(loop: asyncio.AbstractEventLoop) -> TimeSlice:
    """The same object for all connections of a loop."""
    turn = _turns.get(id(loop))
    if turn is None:
        turn = _turns[id(loop)] = TimeSlice(loop)
    return turn
