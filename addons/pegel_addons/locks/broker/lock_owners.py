"""The current fencing tokens of the locks that topics name with ``fencing.lock``."""

from __future__ import annotations

from pegel.protocol.shared_state import LOCKS
from pegel_addons.locks.controller.owners import owner
from pegel_addons.locks.controller.shared_state import StateEntry, state_of
from pegel_broker.replication.partition.metadata_cache import MetadataCache


class LockOwners:
    """Looks at a lock's queue only when its owner changes, however many others wait."""

    def __init__(self, metadata: MetadataCache) -> None:
        self._metadata = metadata
        self._known: dict[str, StateEntry] = {}

    def token(self, lock: str) -> int | None:
        """The owner's token in this broker's metadata; None if nobody has the lock."""
        state, known = state_of(self._metadata.image), self._known.get(lock)
        if known is not None:
            entry = state.entries.get(known.key)
            # Whoever came later has a larger revision: the owner remains it while its entry exists.
            if entry is not None and entry.create_revision == known.create_revision:
                return known.create_revision
            del self._known[lock]
        found = owner(state, LOCKS, lock)
        if found is None:
            return None
        if len(self._known) >= len(state.entries):  # some of these locks no longer exist
            self._known.clear()
        self._known[lock] = found
        return found.create_revision
