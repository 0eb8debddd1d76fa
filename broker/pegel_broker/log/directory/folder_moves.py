"""Moves a log's folder out of the way, also where the file system cannot rename it.

Overlayfs does not rename a folder from a container's image, and SMB does not rename one with open
files. The files are then moved one by one. That is not atomic, so the folder first gets a marker
with the new name. A start that finds the marker finishes the move, and never loads the rest as a
log. Everything here blocks.
"""

from __future__ import annotations

import errno
import re
from collections.abc import Iterable
from contextlib import suppress

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.checkpoint_files import renamed_directory_name
from pegel_broker.log.log_folders import is_log_file, names_in

# An empty file, which needs no disk space. Its name ends as the folder's new name does.
_MARKER = re.compile(r"moving\.([0-9a-f]{32})(-[a-z]+)")


def unfinished_move(topic: str, partition: int, names: Iterable[str]) -> str | None:
    """Return the new name of a log's folder that has the files ``names``, if its move has begun."""
    for name in names:
        if match := _MARKER.fullmatch(name):
            return renamed_directory_name(topic, partition, int(match[1], 16), match[2])
    return None


def move_files(disk: Disk, folder: str, target: str) -> None:
    """Move the folder's files to ``target``, and sync that. Can be repeated after an OSError."""
    names = names_in(disk, folder)
    if names is None:
        return
    marker = f"{folder}/moving.{target.rpartition('.')[2]}"
    disk.open(marker, create=True).close()
    disk.sync_directory(folder)
    disk.make_directories(target)
    for name in names:
        if is_log_file(name):
            disk.rename(f"{folder}/{name}", f"{target}/{name}")
        elif not _MARKER.fullmatch(name):
            with suppress(OSError):  # such as the hidden name that NFS gives to an open file
                disk.rename(f"{folder}/{name}", f"{target}/{name}")
    for path in (target, target.rpartition("/")[0] or "/", folder):
        disk.sync_directory(path)
    disk.remove(marker)
    # The marker must not return after a power failure, because a new log may get this folder.
    disk.sync_directory(folder)
    with suppress(OSError):  # A folder without the files of a log is ignored.
        if not disk.list_directory(folder):
            disk.remove_tree(folder)


class FolderMoves:
    """The moves in one log directory. Only its background queue uses this class."""

    def __init__(self, disk: Disk) -> None:
        self._disk = disk
        # The target of each folder whose move is unfinished. Meanwhile, a later log with the same
        # name may be deleted too, and must not take the files with it.
        self._targets: dict[str, str] = {}

    def rename(self, folder: str, target: str) -> bool:
        """Rename the folder if it exists, without a sync. If that fails, call ``finish`` later."""
        if self._targets.setdefault(folder, target) != target or self._disk.exists(target):
            return False
        try:
            if self._disk.exists(folder):
                self._disk.rename(folder, target)
        except OSError:
            return False
        del self._targets[folder]
        return True

    def finish(self, folder: str, target: str) -> None:
        """Move a folder that ``rename`` could not move. Can be repeated after an OSError."""
        if self._targets.setdefault(folder, target) != target:
            raise OSError(errno.EBUSY, "the files of an earlier log are still there", folder)
        if self.rename(folder, target):
            self._disk.sync_directory(folder.rpartition("/")[0] or "/")
        else:
            move_files(self._disk, folder, target)
            del self._targets[folder]
