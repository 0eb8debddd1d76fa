"""For how long a group's next record has waited, by the broker's clock. Pure.

Times are Unix time in seconds. ``pegel.monitoring.lag`` has the definition.
"""

from __future__ import annotations

from pegel.monitoring.lag import Arrival, EndHistory, Unread

# A group that has left its position for this long stands still.
STILL_SECONDS = 60.0


class Wait:
    """The wait of one group in one partition, as of the last ``note``.

    Args:
        reached_at: when the group got to ``position``.
    """

    __slots__ = ("_ends", "_first", "_has_moved", "_reached_at", "_since", "position")

    def __init__(self, position: int, reached_at: float) -> None:
        self.position = position
        self._reached_at = reached_at
        self._has_moved = False
        self._ends: EndHistory | None = None
        self._first = -1  # the offset of the record that waits
        self._since: float | None = None

    def note(
        self, position: int, start: int, unread: Unread, ends: EndHistory | None, now: float
    ) -> float | None:
        """Return since when the next record has waited; None if there is none, or if unknown.

        The wait goes on if the record is deleted, that is, if ``start`` passes the position.
        """
        self._ends = ends
        if position != self.position:
            self.position, self._reached_at, self._has_moved = position, now, True
            self._since = None
        is_same = start > position or (unread.records > 0 and unread.first == self._first)
        if self._since is None or not is_same:
            self._first = unread.first
            self._since = self._waiting_since(unread, now) if unread.records else None
        return self._since

    def arrival(self, position: int, now: float) -> Arrival | None:
        """When the next record arrived, also for a position that is newer than the last note."""
        offset = max(position, self._first) if position == self.position else position
        return None if self._ends is None else self._ends.arrival(offset, now)

    def _waiting_since(self, unread: Unread, now: float) -> float | None:
        arrival = None if self._ends is None else self._ends.arrival(unread.first, now)
        if arrival is None or arrival.was_seen:
            return None if arrival is None else arrival.at
        # A group that works through a backlog from before the watch has an unknown wait. Any bound
        # would rise like that of a stalled group, or jump at the backlog's end, and fire an alert.
        if self._has_moved and now - self._reached_at < STILL_SECONDS:
            return None
        return min(arrival.at, max(self._reached_at, unread.written_at or arrival.at))
