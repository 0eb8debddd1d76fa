"""Tells a file from its copies, by what no program can copy: its inode number and birth time.

The inode number alone is not enough, because ext4 gives the numbers of removed files to the next
new ones, such as those of a restored backup. Unlike the time of the last status change, the birth
time survives ``chown`` and ``chmod``.
"""

from __future__ import annotations

import ctypes
import os
import struct

# From statx(2), which the ``os`` module lacks. The structure is the same on all processors.
_AT_FDCWD = -100
_STATX_BTIME = 0x800
_STATX_BYTES = 256
_MASK_AND_BIRTH = struct.Struct("=I76xqI")


def file_identity(path: str) -> str:
    """Return a text that stays the same for this file, and differs for a copy. Raises OSError."""
    return f"{os.stat(path).st_ino}-{_birth_ns(path)}"


def _birth_ns(path: str) -> int:
    """Return when the file was created, or 0 if the system or the file system cannot tell."""
    statx = getattr(ctypes.CDLL(None), "statx", None)
    result = ctypes.create_string_buffer(_STATX_BYTES)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, result) != 0:
        return 0
    mask, seconds, nanoseconds = _MASK_AND_BIRTH.unpack_from(result)
    return int(seconds * 1_000_000_000 + nanoseconds) if mask & _STATX_BTIME else 0
