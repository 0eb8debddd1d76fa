"""Notices that a log directory is a copy.

A program that copies the directory of a running broker reads each file at another moment. So the
logs may end before their checkpoints, and all of them lack what was acknowledged later. The cluster
handles the same loss after a power failure, provided that it is told.

A file in the directory has the identity of ``meta.properties``, which is never written again. In
a copy, that identity differs. Everything here blocks.
"""

from __future__ import annotations

from typing import NamedTuple

from pegel.runtime.disk import Disk
from pegel_broker.log.checkpoint_files import META_PROPERTIES_FILE
from pegel_broker.log.segments.segment import read_if_there

FILE = "copy-check"


class Origin(NamedTuple):
    """Whether the directory was copied since the last start.

    ``copy_id`` changes with each copy that may lack records, and is empty if there was none.
    """

    is_copy: bool
    copy_id: str


def read_origin(disk: Disk, path: str) -> Origin:
    """A directory without the file is new, or from an earlier release, and counts as original."""
    data = read_if_there(disk, f"{path}/{FILE}")
    if data is None:
        return Origin(is_copy=False, copy_id="")
    identity, _, copy_id = data.decode(errors="replace").strip().partition(" ")
    return Origin(identity != disk.identity(f"{path}/{META_PROPERTIES_FILE}"), copy_id)


def write_origin(disk: Disk, path: str, copy_id: str) -> None:
    """Make the directory count as the original from now on."""
    data = f"{disk.identity(f'{path}/{META_PROPERTIES_FILE}')} {copy_id}\n".encode()
    if read_if_there(disk, f"{path}/{FILE}") != data:
        disk.write_file(f"{path}/{FILE}", data)
