"""A file with the time up to which a broker has let data expire.

With this file, a broker that has no other clock to compare with notices that its own has jumped
ahead while it was off.
"""

from __future__ import annotations

from contextlib import suppress

from pegel.runtime.disks.disk import Disk
from pegel_broker.membership.cluster_clock import SavedTime

FILE = "last-time"
SAVE_INTERVAL_MS = 600_000


class LastTime:
    """``saved`` is the time in the file, or None if the file is missing or damaged."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._path = f"{directory}/{FILE}"
        self.saved: SavedTime | None = None
        with suppress(OSError, ValueError):
            trusted_ms, doubted_ms = map(int, disk.read_file(self._path).split())
            self.saved = SavedTime(trusted_ms, doubted_ms)

    def is_outdated(self, time: SavedTime) -> bool:
        if self.saved is None:
            return True
        return any(abs(a - b) >= SAVE_INTERVAL_MS for a, b in zip(time, self.saved, strict=True))

    def save(self, time: SavedTime) -> None:
        """Write the file; this blocks. After a failure, the older time only delays deletions."""
        with suppress(OSError):
            self._disk.write_file(self._path, b"%d %d\n" % time)
            self.saved = time
