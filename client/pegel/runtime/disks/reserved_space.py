"""Reserves disk space: free space that clients' records must leave, and a file to delete."""

from __future__ import annotations

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.retry import is_temporary

RESERVED_SPACE_FILE = "held-room"
_BYTES_MAX = 4 << 20
_SHARE = 100  # at most this fraction of the file system


# The default: a fraction small enough for test clusters on small disks, and on large ones
# sufficient for everything in progress.
AUTOMATIC = -1
_AUTOMATIC_SHARE = 50
_AUTOMATIC_MAX = 512 << 20


def reserve_of(total: int, setting: int = AUTOMATIC) -> int:
    """Bytes of a file system with ``total`` bytes that clients' records must leave free."""
    return setting if setting >= 0 else min(total // _AUTOMATIC_SHARE, _AUTOMATIC_MAX)


class ReservedSpace:
    """A file that takes up disk space, to be deleted when the disk is full. Methods block.

    Free space alone is not a reserve: other processes may use it, and quotas do not show in it.
    """

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._directory = directory
        self._path = f"{directory}/{RESERVED_SPACE_FILE}"
        self._held = False

    def hold(self) -> bool:
        """Create the file; False while the disk is full, which needs no further error handling.

        If the file system does not support it, there is no reserve, and nothing should wait for
        one.
        """
        if not self._held:
            try:
                total, _free = self._disk.usage(self._directory)
                self._disk.allocate(self._path, min(_BYTES_MAX, total // _SHARE))
            except OSError as error:
                return not is_temporary(error)
            self._held = True
        return self._held

    def give_back(self) -> bool:
        """Delete the file to free its space; returns whether that has happened."""
        self._held = False
        try:
            self._disk.remove(self._path)
        except OSError:
            return False
        return True
