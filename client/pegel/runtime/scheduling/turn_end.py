"""Does the work that a turn of the event loop has gathered, in one fixed order.

What other processes wait for leaves first, so that they work while this one writes and syncs:

1. Pushes to followers, confirmations to leaders, and joined responses to producers are sent.
2. New batches are written to their segments, and whatever that completes is sent.
3. The journal's round begins.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from weakref import WeakValueDictionary

Call = Callable[[], None]


class TurnEnd:
    """The calls that wait for the end of one event loop's turn.

    A call that is added after its stage has run waits for the next turn.
    """

    __slots__ = ("__weakref__", "_is_scheduled", "_loop", "_sends", "_syncs", "_writes")

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._is_scheduled = False
        self._sends: list[Call] = []
        self._writes: list[Call] = []
        self._syncs: list[Call] = []

    def send(self, call: Call) -> None:
        self._add(self._sends, call)

    def write(self, call: Call) -> None:
        self._add(self._writes, call)

    def sync(self, call: Call) -> None:
        self._add(self._syncs, call)

    def send_now(self) -> None:
        """Make the waiting sends at once. Call this only from the top of a callback of the loop."""
        if self._sends:
            self._run(self._sends)

    def _add(self, stage: list[Call], call: Call) -> None:
        stage.append(call)
        if not self._is_scheduled:
            self._is_scheduled = True
            self._loop.call_soon(self._end)

    def _end(self) -> None:
        for stage in (self._sends, self._writes, self._sends, self._syncs):
            if stage:
                self._run(stage)
        if self._sends or self._writes or self._syncs:
            self._loop.call_soon(self._end)
        else:
            self._is_scheduled = False

    def _run(self, stage: list[Call]) -> None:
        calls = stage.copy()
        stage.clear()
        for call in calls:
            try:
                call()
            except Exception as error:  # The other calls must still be made.
                context = {"message": "a call at the end of a turn failed", "exception": error}
                self._loop.call_exception_handler(context)


# By the loop's id. Each ``TurnEnd`` keeps its loop alive, and its users keep the ``TurnEnd``.
_of_loops: WeakValueDictionary[int, TurnEnd] = WeakValueDictionary()


def running_turn_end() -> TurnEnd:
    """Return the one ``TurnEnd`` of the running event loop."""
    loop = asyncio.get_running_loop()
    turn_end = _of_loops.get(id(loop))
    if turn_end is None:
        turn_end = _of_loops[id(loop)] = TurnEnd(loop)
    return turn_end
