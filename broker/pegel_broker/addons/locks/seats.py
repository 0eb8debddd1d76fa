"""Which clients may watch on the node of the active controller because changes arrive there first.

Each change is sent to each watch, by the event loop that also elects the leaders of partitions. So
only a few get a seat, and the others spread over all brokers.
"""

from __future__ import annotations

SEATS = 32
# Seconds after a response in which the next request keeps the seat.
KEPT_FOR = 1.0


class Seats:
    """Pure. A seat belongs to a connection, also between two of its requests."""

    def __init__(self) -> None:
        self._until: dict[str, float] = {}

    def take(self, peer: str, now: float, until: float) -> bool:
        """For a request that is answered by ``until``. False: all seats are taken."""
        if peer not in self._until and len(self._until) >= SEATS:
            self._until = {other: at for other, at in self._until.items() if at > now}
            if len(self._until) >= SEATS:
                return False
        self._until[peer] = until + KEPT_FOR
        return True

    def on_answered(self, peer: str, now: float) -> None:
        """Or the connection was closed."""
        if peer in self._until:
            self._until[peer] = now + KEPT_FOR
