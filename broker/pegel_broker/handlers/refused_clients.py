"""Remembers the clients that a broker without a lease has refused.

Such a broker cannot name the new leaders, and clients keep asking the broker to which they are
connected. So their connections are closed if no controller answers (``send_refused_away``).
"""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Message
from pegel_broker.handlers.request import Request

# The errors of a broker that may not lead any more, or that does not know the current leader.
_LEADER_ERRORS = frozenset(
    {
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        ErrorCode.REQUEST_TIMED_OUT,
        ErrorCode.UNKNOWN_TOPIC_ID,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    }
)


def note_refused(request: Request[Message], error: ErrorCode) -> None:
    """Remember the client if this error of a partition means that it needs another broker."""
    broker = request.broker
    if error in _LEADER_ERRORS and not broker.replicas.authority.holds_lease(
        broker.world.clock.monotonic()
    ):
        broker.refused_clients.add(request.peer)
