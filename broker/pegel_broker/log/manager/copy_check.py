"""Notices that a log directory is a copy.

A program that copies the directory of a running broker reads each file at another moment. So the
logs may end before their checkpoints, and all of them lack what was acknowledged later. The cluster
handles the same loss after a power failure, provided that it is told. The copy of a stopped broker
is consistent, but may be old as well.

A file in the directory has the identity of ``meta.properties``, which is never written again. In
a copy, that identity differs, if the file system can tell. Everything here blocks.
"""

from __future__ import annotations

from typing import NamedTuple

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.file_identity import is_copy
from pegel_broker.log.checkpoint_files import META_PROPERTIES_FILE
from pegel_broker.log.segments.segment import read_if_there, remove_leftover

FILE = "copy-check"
# An empty file in the folder of a copied log that could not be loaded.
_REFUSED_FILE = "refused-copy"


class Origin(NamedTuple):
    """Whether the directory was copied since the last start.

    ``copy_id`` changes with each copy, and is empty if there was none. ``is_noted`` is false if the
    directory lacks the file.
    """

    is_copy: bool
    copy_id: str
    is_noted: bool = True


def read_origin(disk: Disk, path: str) -> Origin:
    """A directory without the file is new, or from an earlier release, and counts as original."""
    data = read_if_there(disk, f"{path}/{FILE}")
    if data is None:
        return Origin(is_copy=False, copy_id="", is_noted=False)
    identity, _, copy_id = data.decode(errors="replace").strip().partition(" ")
    file = f"{path}/{META_PROPERTIES_FILE}"
    inodes_last = disk.has_lasting_inodes(file)
    return Origin(is_copy(identity, disk.identity(file), inodes_last=inodes_last), copy_id)


def write_origin(disk: Disk, path: str, copy_id: str) -> None:
    """Make the directory count as the original from now on."""
    data = f"{disk.identity(f'{path}/{META_PROPERTIES_FILE}')} {copy_id}\n".encode()
    if read_if_there(disk, f"{path}/{FILE}") != data:
        disk.write_file(f"{path}/{FILE}", data)


def is_refused_copy(disk: Disk, folder: str) -> bool:
    """Whether this log was copied, and no start has loaded it since."""
    return disk.exists(f"{folder}/{_REFUSED_FILE}")


def note_refused_copy(disk: Disk, folder: str, *, is_refused: bool) -> None:
    """Keep a copied log a copy until it loads.

    Otherwise a restart would serve the files that the first start has refused, or would report
    ordinary damage, whose cure can remove the current segments.
    """
    if is_refused:
        disk.open(f"{folder}/{_REFUSED_FILE}", create=True).close()
        disk.sync_directory(folder)
    else:
        remove_leftover(disk, f"{folder}/{_REFUSED_FILE}")
