"""Who has a lock or an election in shared state. Pure."""

from __future__ import annotations

from operator import attrgetter

from pegel.protocol.shared_state import prefix_end, queue_prefix
from pegel_addons.locks.controller.shared_state import SharedState, StateEntry


def owner(state: SharedState, kind: str, name: str) -> StateEntry | None:
    """The first in the queue; ``kind`` is ``LOCKS`` or ``ELECTIONS``.

    Its ``create_revision`` is the fencing token, which grows with each owner.
    """
    prefix = queue_prefix(kind, name)
    queue = (entry for _, entry in state.entries.items(prefix, prefix_end(prefix)))
    return min(queue, key=attrgetter("create_revision"), default=None)
