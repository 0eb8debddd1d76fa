"""Lets the event loop run while a reader with a backlog never has to wait."""

from __future__ import annotations

import asyncio

from pegel.runtime.clock import Clock

# A reader that has kept the event loop for so many seconds yields for one iteration.
LONGEST_TURN = 0.005
# A request takes many iterations. If the reader's turns are this long, a commit or a rebalance
# would take seconds, so the reader pauses for a share of its turn instead.
_SLOW_TURN, _PAUSE_SHARE, _LONGEST_PAUSE = 0.05, 0.02, 0.02


class LoopTurns:
    """Measures for how long a reader has kept the event loop from running."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._began: float | None = None  # None: the loop has run since the last batch

    def on_batch(self) -> None:
        """The reader gets a batch."""
        if self._began is None:
            self._began = self._clock.monotonic()
            asyncio.get_running_loop().call_soon(self._on_loop_ran)

    def pause(self) -> float | None:
        """Return the seconds to sleep before the next batch, or ``None`` to go on."""
        turn = 0.0 if self._began is None else self._clock.monotonic() - self._began
        if turn < LONGEST_TURN:
            return None
        return 0.0 if turn < _SLOW_TURN else min(turn * _PAUSE_SHARE, _LONGEST_PAUSE)

    def _on_loop_ran(self) -> None:
        self._began = None
