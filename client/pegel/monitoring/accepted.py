"""Which writes a partition acknowledges. Pure.

``pegel cluster health``, the live page, ``pegel explain`` and the metrics behind the alerts all
decide it with ``accepted``.
"""

from __future__ import annotations

from enum import IntEnum


class Accepted(IntEnum):
    """Which writes a partition acknowledges."""

    NOTHING = 0
    WITHOUT_ALL = 1  # acks=0 and acks=1, but not acks=all
    EVERYTHING = 2


def accepted(in_sync: int, min_insync_replicas: int, replicas: int) -> Accepted:
    """For a partition with a leader that responds; ``in_sync`` includes the leader."""
    if in_sync < min(min_insync_replicas, replicas):
        return Accepted.WITHOUT_ALL
    return Accepted.EVERYTHING
