"""How much of a Raft node's state is synced to its own disk, and how long a sync takes. Pure."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from pegel_controller.raft.ready import HardState, Ready


class Durable:
    """Tracks each ``Ready`` of one node, from the moment it is handed out until it is synced.

    A ``Ready`` is a batch of output from the Raft node, including changes to write to disk.

    Up to ``index``, the synced log is the same as the log in memory. While entries are being
    replaced, ``index`` stays below them, even if the disk already had identical entries. The reason
    is that a crash could come after the truncation is written but before the new entries are.
    """

    def __init__(self, hard: HardState, last_index: int) -> None:
        self.term, self.vote, self.directory = hard.term, hard.vote, hard.directory
        self.index = last_index
        # The index at which the synced log ends.
        self._end = last_index
        # The lowest index whose entry was replaced since the last Ready.
        self._cut: int | None = None
        # One pair for each ``Ready`` that is not synced yet. The pair holds the time at which the
        # node returned that ``Ready``, and the lowest log index that the ``Ready`` replaces.
        self._handed: deque[tuple[float, int | None]] = deque()

    def copy(self) -> Durable:
        """A copy that shares no mutable state."""
        twin = Durable(HardState(self.term, self.vote, 0, self.directory), self.index)
        twin._end, twin._cut, twin._handed = self._end, self._cut, self._handed.copy()
        return twin

    def on_truncated(self, index: int) -> None:
        """Note that the log in memory now ends before ``index``."""
        self.index = min(self.index, index - 1)
        self._cut = index if self._cut is None else min(self._cut, index)

    def on_handed(self, now: float) -> None:
        self._handed.append((now, self._cut))
        self._cut = None

    def on_persisted(self, ready: Ready, now: float) -> float:
        """Note that the oldest unsynced Ready is synced now; return how many seconds that took."""
        handed_at, _ = self._handed.popleft()
        if (hard := ready.hard_state) is not None:
            self.term, self.vote, self.directory = hard.term, hard.vote, hard.directory
        if ready.truncate_from is not None:
            self._end = min(self._end, ready.truncate_from - 1)
        if ready.snapshot is not None:
            self._end = max(self._end, ready.snapshot.index)
        if ready.entries:
            self._end = ready.entries[-1].index
        self.index = min([self._end, *(cut - 1 for cut in self._cuts())])
        return now - handed_at

    def _cuts(self) -> Iterable[int]:
        if self._cut is not None:
            yield self._cut
        for _, cut in self._handed:
            if cut is not None:
                yield cut
