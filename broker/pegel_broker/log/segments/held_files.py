"""Frees the name of a file that cannot be removed or replaced while somebody has it open.

SMB and the shared folders of virtual machines often still allow a rename. Reads wait while
compaction swaps files, so it renames such a file, and leaves the removal for later. A start removes
all files with the new ending. Everything here blocks.
"""

from __future__ import annotations

import errno

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.segments.segment import remove_if_there

_HELD = (errno.EACCES, errno.EPERM, errno.EBUSY, errno.ETXTBSY)


class HeldFiles:
    """``renamed`` has the paths of the files that still have to be removed."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        self.renamed: list[str] = []

    def remove(self, path: str) -> None:
        """Remove or rename the file, if it exists."""
        try:
            remove_if_there(self._disk, path)
        except OSError as error:
            self._rename_after(error, path)

    def replace(self, source: str, target: str) -> None:
        """Rename ``source`` over ``target``. A crash may leave ``source`` without ``target``."""
        try:
            self._disk.rename(source, target)
        except OSError as error:
            self._rename_after(error, target)
            self._disk.rename(source, target)

    def _rename_after(self, error: OSError, path: str) -> None:
        if error.errno not in _HELD or not self._disk.exists(path):
            raise error
        aside = f"{path}.deleted"
        while self._disk.exists(aside):  # An earlier version of the file may still be open.
            aside += ".deleted"
        self._disk.rename(path, aside)
        self.renamed.append(aside)
