"""Tells a file from its copies, by what no program can copy: its inode number and birth time.

The inode number alone is not enough, because ext4 gives the numbers of removed files to the next
new ones, such as those of a restored backup. Unlike the time of the last status change, the birth
time survives ``chown`` and ``chmod``. The same system call tells one mount from the next.
"""

from __future__ import annotations

import ctypes
import os
import struct

# From statx(2), which the ``os`` module lacks. The structure is the same on all processors.
_AT_FDCWD = -100
_STATX_BTIME = 0x800
_STATX_MNT_ID_UNIQUE = 0x4000
_STATX_BYTES = 256
_MASK_AND_BIRTH = struct.Struct("=I76xqI")
_MASK_AND_MOUNT = struct.Struct("=I140xQ")


def file_identity(path: str) -> str:
    """Return a text that stays the same for this file, and differs for a copy. Raises OSError."""
    return f"{os.stat(path).st_ino}-{_birth_ns(path)}"


def mount_id(path: str) -> str:
    """Return the id of the mount of ``path``, unique within one boot; "" before Linux 6.8.

    The older kind of mount id is of no use, because the next mount gets the same one.
    """
    mask, mount = _MASK_AND_MOUNT.unpack_from(_statx(path, _STATX_MNT_ID_UNIQUE))
    return str(mount) if mask & _STATX_MNT_ID_UNIQUE else ""


def _birth_ns(path: str) -> int:
    """Return when the file was created, or 0 if the system or the file system cannot tell."""
    mask, seconds, nanoseconds = _MASK_AND_BIRTH.unpack_from(_statx(path, _STATX_BTIME))
    return int(seconds * 1_000_000_000 + nanoseconds) if mask & _STATX_BTIME else 0


def _statx(path: str, wanted: int) -> bytes:
    """Return the call's structure, or zeros if the call is missing or fails."""
    statx = getattr(ctypes.CDLL(None), "statx", None)
    result = ctypes.create_string_buffer(_STATX_BYTES)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, wanted, result) != 0:
        return bytes(_STATX_BYTES)
    return result.raw
