"""Shortens the wait for a group that no client has used: its name may be mistyped. Pure."""

from __future__ import annotations

from collections.abc import Collection

# Clients ask for their group's coordinator as soon as they start.
_START_SECONDS = 30.0


def group_timeout(group: str, known: Collection[str], timeout: float) -> float:
    """Seconds to wait for the group, if clients have asked for the ``known`` ones so far.

    Whoever gives more than the usual ``timeout`` expects a slow start.
    """
    return timeout if group in known else min(timeout, max(_START_SECONDS, timeout / 4))
