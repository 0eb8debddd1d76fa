"""For how long a group's next record has waited, by the broker's clock. Pure.

Times are Unix time in seconds. ``pegel.monitoring.lag`` has the definition.
"""

from __future__ import annotations

import math

from pegel.monitoring.lag import EndHistory, Unread

# A group is catching up for this long after its lag has reached a new low.
CATCHING_UP_SECONDS = 60.0


class Wait:
    """The wait of one group in one partition, as of the last ``note``.

    Args:
        reached_at: when the group got to ``position``.
    """

    __slots__ = ("_ends", "_first", "_gained_at", "_lowest", "_reached_at", "_since", "position")

    def __init__(self, position: int, reached_at: float) -> None:
        self.position = position
        self._reached_at = reached_at
        self._lowest: int | None = None  # the smallest lag so far, in records
        self._gained_at = -math.inf  # when the lag fell to that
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
            self.position, self._reached_at, self._since = position, now, None
            if self._lowest is not None and unread.records < self._lowest:
                self._lowest, self._gained_at = unread.records, now
        if self._lowest is None:
            self._lowest = unread.records
        is_same = start > position or (unread.records > 0 and unread.first == self._first)
        if self._since is None or not is_same:
            self._first = unread.first
            self._since = self._waiting_since(unread, now) if unread.records else None
        return self._since

    def arrived_at(self, position: int, now: float) -> float | None:
        """When the next record was seen to arrive; ``position`` may be newer than the last note."""
        offset = max(position, self._first) if position == self.position else position
        arrival = None if self._ends is None else self._ends.arrival(offset, now)
        return arrival.at if arrival is not None and arrival.was_seen else None

    def _waiting_since(self, unread: Unread, now: float) -> float | None:
        arrival = None if self._ends is None else self._ends.arrival(unread.first, now)
        if arrival is None:
            return None
        if arrival.was_seen:
            return arrival.at
        # Of a backlog from before the watch, only a lower bound of the wait is known. That bound
        # rises like the wait of a stalled group, so it must not count while a group catches up.
        if now - self._gained_at < CATCHING_UP_SECONDS:
            return None
        return min(arrival.at, max(self._reached_at, unread.written_at or arrival.at))
