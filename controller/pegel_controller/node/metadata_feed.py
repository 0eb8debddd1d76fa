"""The newest committed metadata entries, kept in memory for the brokers that fetch them."""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from contextlib import suppress

from pegel.runtime.scheduling.timeouts import BroadcastEvent
from pegel_controller.rpc.messages import MetadataEntry

# Brokers that need older entries get a snapshot of the image instead.
MAX_TAIL_BYTES = 8 * 1024 * 1024
# What an entry takes in memory beside its data, which is often less than this.
ENTRY_BYTES = 150
# Entries in one response. A broker applies them in one go, which takes 20 to 300 microseconds each.
MAX_FETCHED = 250
# A broker that starts gets a snapshot too, unless the cluster has no more entries than this.
MAX_HISTORY = 1_000


class MetadataFeed:
    """Committed entries with an index above ``base``, and the fetches waiting for the next one."""

    def __init__(self) -> None:
        self.base = 0
        self.index = 0
        self._entries: deque[MetadataEntry] = deque()
        self._bytes = 0
        self._wakeup = BroadcastEvent()

    def append(self, entry: MetadataEntry) -> None:
        """Add a newly committed entry and wake the fetches that wait for it."""
        self._entries.append(entry)
        self._bytes += ENTRY_BYTES + len(entry.data)
        self.index = entry.index
        while self._bytes > MAX_TAIL_BYTES and len(self._entries) > 1:
            dropped = self._entries.popleft()
            self._bytes -= ENTRY_BYTES + len(dropped.data)
            self.base = dropped.index
        self._wakeup.notify_all()

    def restart(self, index: int) -> None:
        """Start over after a snapshot at ``index`` has replaced the log."""
        self._entries.clear()
        self._bytes = 0
        self.base = self.index = index
        self._wakeup.notify_all()

    def after(self, index: int, max_bytes: int) -> tuple[MetadataEntry, ...] | None:
        """Entries after ``index``, at least one if there is any; None: too old, or unknown."""
        if index < self.base or index > self.index:
            return None
        if index <= 0 and len(self._entries) > MAX_HISTORY:
            return None
        first = bisect_right(self._entries, index, key=lambda entry: entry.index)
        chosen: list[MetadataEntry] = []
        size = 0
        for at in range(first, min(first + MAX_FETCHED, len(self._entries))):
            entry = self._entries[at]
            size += len(entry.data)
            if size > max_bytes and chosen:
                break
            chosen.append(entry)
        return tuple(chosen)

    async def changed(self, timeout: float) -> None:
        """Return at the next entry, or after ``timeout`` seconds."""
        with suppress(TimeoutError):
            await self._wakeup.wait(timeout)
