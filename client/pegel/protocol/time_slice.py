"""Limits the time that connections use in each event loop iteration."""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable, Hashable
from weakref import WeakValueDictionary

# Maximum time (seconds) to process received frames before other work runs. A chunk can contain a
# thousand small requests: without this limit, a few busy clients would delay a broker's heartbeats,
# and it would lose its leaderships.
HAND_OUT_SECONDS = 0.005
# A thousand connections with one request each cause as much work. But requests that are handled
# together are written and replicated together, so these get more time, though not as much as
# heartbeats could spare.
QUIET_SECONDS = 0.05

# The callbacks that wait in each line. The line whose turn is next comes first.
_Lines = OrderedDict[Hashable, deque[Callable[[], None]]]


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
        self._busy: _Lines = OrderedDict()
        self._quiet: _Lines = OrderedDict()
        # Connections between nodes have a line of their own. Behind hundreds of busy clients, their
        # heartbeats would wait for seconds, and the controllers would lose their leader.
        self._urgent: _Lines = OrderedDict()

    def is_over(self, *, had_some: bool) -> bool:
        """Whether a connection, which has had some of this iteration or not, should wait."""
        now = self._loop.time()
        if not self._began:
            self._began, self._began_at = True, now
            self._loop.call_soon(self._end)
        return now > self._began_at + (HAND_OUT_SECONDS if had_some else QUIET_SECONDS)

    def rest(
        self,
        go_on: Callable[[], None],
        *,
        had_some: bool,
        is_patient: bool = True,
        line: Hashable = None,
    ) -> None:
        """Call ``go_on`` in another iteration; for connections that ``is_over`` told to wait.

        Lines take turns, however many connections wait in each. So the hundreds of connections of
        one busy application delay another application no more than a single connection would.
        """
        patient = self._busy if had_some else self._quiet
        (patient if is_patient else self._urgent).setdefault(line, deque()).append(go_on)

    def after_others(self, go_on: Callable[[], None], *, is_patient: bool, line: Hashable) -> None:
        """Like ``rest``, but the loop first looks for input, however much time is left."""

        def get_in_line() -> None:
            self.is_over(had_some=True)  # begins a slice, whose end serves the lines
            self.rest(go_on, had_some=True, is_patient=is_patient, line=line)

        self._loop.call_soon(get_in_line)

    def _end(self) -> None:
        self._began = False
        if self._urgent:
            self._call(self._urgent, had_some=True)
        if self._busy:
            self._began_at = self._loop.time()
            self._call(self._busy, had_some=True)
        if self._quiet:  # a long request of a busy connection must not use up their time
            self._began_at = self._loop.time()
            self._call(self._quiet, had_some=False)

    def _call(self, lines: _Lines, *, had_some: bool) -> None:
        served: Hashable = None
        while lines and not self.is_over(had_some=had_some):
            served, waiting = next(iter(lines.items()))
            if len(waiting) == 1:
                del lines[served]
            waiting.popleft()()
        if served in lines:
            lines.move_to_end(served)


# By the loop's id. Each ``TimeSlice`` keeps its loop alive, and the connections keep the
# ``TimeSlice``.
_turns: WeakValueDictionary[int, TimeSlice] = WeakValueDictionary()


def time_slice_of(loop: asyncio.AbstractEventLoop) -> TimeSlice:
    """The same object for all connections of a loop."""
    turn = _turns.get(id(loop))
    if turn is None:
        turn = _turns[id(loop)] = TimeSlice(loop)
    return turn
