"""Stores which processes have registered with a log directory, in the directory itself.

A directory that was restored from an old copy lacks records that its broker had acknowledged. The
controller knows which process registered last. If the directory has never heard of that one, it is
such a copy, and the broker must not lead before it has copied what it lacks.

Each id is stored twice. Otherwise a single wrong bit would make an intact directory look like such
a copy, and a replica with fewer records could be elected instead. Earlier releases can read this
list, but could not read a checksum.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from contextlib import suppress
from uuid import UUID

from pegel.runtime.disks.disk import Disk

FILE = "incarnations.json"
# Earlier ones are needed only if the controllers were restored from an old copy themselves.
KEPT_MAX = 100


def on_start(disk: Disk, log_dir: str, own: UUID) -> tuple[UUID, ...]:
    """Add this process before it registers: whether it succeeded may remain unknown.

    Returns the latest processes that may have registered, including this one; () if they are not
    known, as with the directory of an earlier release.
    """
    known = _read(disk, log_dir)
    if not known:
        return ()
    known = (*known, own)[-KEPT_MAX:]
    try:
        write(disk, log_dir, known)
    except OSError:  # the disk is full: an outdated file would make the next start look like a copy
        with suppress(OSError):
            disk.remove(f"{log_dir}/{FILE}")
    return known


def is_lost(disk: Disk, log_dir: str, *, is_expected: bool) -> bool:
    """Whether the list of incarnations is unreadable, or is missing although it should exist.

    The directory may then be an old copy.
    """
    return (is_expected or disk.exists(f"{log_dir}/{FILE}")) and not _read(disk, log_dir)


def on_registered(disk: Disk, log_dir: str, own: UUID) -> None:
    """The controller has registered this process: if there is no list yet, it can begin."""
    if own not in _read(disk, log_dir):
        with suppress(OSError):  # the next start tries again
            write(disk, log_dir, [own])


def _read(disk: Disk, log_dir: str) -> tuple[UUID, ...]:
    """Return the stored ids, or none if the file is missing or invalid."""
    path = f"{log_dir}/{FILE}"
    try:
        if not disk.exists(path):
            return ()
        return tuple(dict.fromkeys(map(UUID, json.loads(disk.read_file(path)))))
    except (OSError, ValueError, TypeError, AttributeError):
        return ()


def write(disk: Disk, log_dir: str, incarnations: Sequence[UUID]) -> None:
    """Replace the list. Raises OSError."""
    ids = [str(incarnation) for incarnation in incarnations for _ in range(2)]
    disk.write_file(f"{log_dir}/{FILE}", json.dumps(ids).encode())
