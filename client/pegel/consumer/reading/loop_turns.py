"""Decides how long a reader with a backlog may go on before the event loop gets a turn."""

from __future__ import annotations

import asyncio

from pegel.runtime.clock import Clock
from pegel.runtime.processes.caller import calling_thread

# A reader that has kept the event loop for so many seconds yields for one iteration.
_LONGEST_TURN = 0.005
# A request takes many iterations. If the reader's turns are this long, a commit or a rebalance
# would take seconds, so the reader pauses for a share of its turn instead.
_SLOW_TURN, _PAUSE_SHARE, _LONGEST_PAUSE = 0.05, 0.02, 0.02
# Seconds for which a thread may take small reads from a run, and the most records in a run.
RUN_SECONDS, _LONGEST_RUN = 0.02, 1000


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
        if turn < _LONGEST_TURN:
            return None
        return 0.0 if turn < _SLOW_TURN else min(turn * _PAUSE_SHARE, _LONGEST_PAUSE)

    def _on_loop_ran(self) -> None:
        self._began = None


class Runs:
    """Chooses how many small reads are prepared at once, for a reader that is quick with them.

    Preparing a read takes as long as processing a hundred records. A slow reader gets no runs.
    """

    def __init__(self, clock: Clock) -> None:
        self.now = clock.monotonic
        self._records = 1
        self._began: float | None = None

    def on_taken(self) -> float:
        """Note that the reader gets a run; return when the run expires, by the clock ``now``."""
        self._began = self.now()
        return self._began + (_LONGEST_TURN if calling_thread.get() is None else RUN_SECONDS)

    def on_back(self) -> None:
        """Double the next run if the reader has come back quickly; otherwise start again at 1."""
        if self._began is not None:
            is_quick = self.now() < self._began + 2 * RUN_SECONDS
            self._records = min(2 * self._records, _LONGEST_RUN) if is_quick else 1
        self._began = None

    def length(self, size: int, waiting: int) -> int:
        """Return how many of the ``waiting`` records form the next run: a multiple of ``size``."""
        return max(1, min(self._records, waiting) // size) * size
