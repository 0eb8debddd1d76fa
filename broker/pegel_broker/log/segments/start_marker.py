"""Empty files whose names say with which segment, and with which record, a log begins.

Without the start marker, an oldest segment that has vanished would look like one that retention has
removed. The log would begin later, and once it leads, its followers would delete their copies.

The marker is moved before segments are removed, which needs no disk space. Its name ends in
``.deleted``, so a release that does not move the marker removes it at the start, as a leftover. A
log without a marker is believed to begin with its oldest segment.

The trim marker repeats the log start offset of the directory's checkpoint, so that deleted records
stay deleted if either file is lost. Everything here blocks.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from contextlib import suppress

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.retry import unless_full

_NAME = re.compile(r"before-(\d{20})\.deleted\Z")
_TRIM_NAME = re.compile(r"(\d{20})\.start\.deleted\Z")


def marker_name(base_offset: int) -> str:
    return f"before-{base_offset:020d}.deleted"


def marked_offset(name: str) -> int | None:
    """Return the offset in a marker's name, or None for any other name."""
    match = _NAME.match(name)
    return int(match.group(1)) if match else None


def mark_start(disk: Disk, folder: str, base_offset: int, *, replaces: Iterable[int] = ()) -> None:
    """Note that the log begins with the segment at ``base_offset``. The folder is not synced.

    ``replaces`` has the offsets of the earlier markers.
    """
    for offset in replaces:
        with suppress(OSError):  # The highest marker counts, and the next start removes the others.
            disk.remove(f"{folder}/{marker_name(offset)}")
    with unless_full():
        disk.open(f"{folder}/{marker_name(base_offset)}", create=True).close()


def trimmed_offset(name: str) -> int | None:
    """Return the offset in a trim marker's name, or None for any other name."""
    match = _TRIM_NAME.match(name)
    return int(match.group(1)) if match else None


def mark_trim(disk: Disk, folder: str, offset: int) -> None:
    """Note that the records below ``offset`` are deleted. The folder is not synced."""
    own = f"{offset:020d}.start.deleted"
    with unless_full():
        disk.open(f"{folder}/{own}", create=True).close()
        for name in disk.list_directory(folder):
            if name < own and trimmed_offset(name) is not None:
                with suppress(OSError):  # The highest marker counts.
                    disk.remove(f"{folder}/{name}")
