"""Tells a file from its copies, by what no program can copy: its inode number and birth time.

The inode number alone is not enough, because ext4 gives the numbers of removed files to the next
new ones, such as those of a restored backup. Unlike the time of the last status change, the birth
time survives ``chown`` and ``chmod``. The same system call tells one mount from the next.

Some file systems have no birth times, and some make their inode numbers up anew with each mount.
Whatever a file system cannot give proves nothing.
"""

from __future__ import annotations

import ctypes
import os
import re
import struct
import sys

# From statx(2), which the ``os`` module lacks. The structure is the same on all processors.
_AT_FDCWD = -100
_STATX_BTIME = 0x800
_STATX_MNT_ID_UNIQUE = 0x4000
_STATX_BYTES = 256
_MASK_AND_BIRTH = struct.Struct("=I76xqI")
_MASK_AND_MOUNT = struct.Struct("=I140xQ")
# The types in statfs(2) of the file systems whose inode numbers need not last.
_WITHOUT_LASTING_INODES = {
    0x4D44: "FAT",
    0x2011BAB0: "exFAT",
    0x65735546: "FUSE and virtiofs",
    0x01021997: "9P",
    0xFF534D42: "CIFS",
    0xFE534D42: "SMB 2",
    0x786F4256: "VirtualBox's shared folders",
    0x794C7630: "overlayfs",
}
_STATFS_BYTES = 256
_IDENTITY = re.compile(r"[0-9]{1,20}--?[0-9]{1,30}")


def file_identity(path: str) -> str:
    """Return a text with which ``is_copy`` can recognize this file later. Raises OSError."""
    return f"{os.stat(path).st_ino}-{_birth_ns(path)}"


def has_lasting_inodes(path: str) -> bool:
    """Whether this file keeps its inode number from one mount to the next."""
    return _file_system(path) not in _WITHOUT_LASTING_INODES


def is_copy(noted: str, present: str, *, inodes_last: bool) -> bool:
    """Whether the identities prove that a file is no longer the one that was ``noted``.

    A note without an identity counts as proof, so an operator can empty it to declare a copy.
    """
    if not _IDENTITY.fullmatch(noted) or not _IDENTITY.fullmatch(present):
        return noted != present
    noted_inode, noted_birth = map(int, noted.split("-", 1))
    inode, birth = map(int, present.split("-", 1))
    if noted_birth and birth:
        return noted_birth != birth
    if inodes_last:
        return noted_inode != inode
    return bool(noted_birth)  # Then the file has come from another kind of file system.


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


def _file_system(path: str) -> int:
    """Return the type of the file's file system, or 0 if that is unknown."""
    result = ctypes.create_string_buffer(_STATFS_BYTES)
    if sys.platform != "linux" or ctypes.CDLL(None).statfs(os.fsencode(path), result) != 0:
        return 0
    return ctypes.c_ulong.from_buffer(result).value & 0xFFFFFFFF


def _statx(path: str, wanted: int) -> bytes:
    """Return the call's structure, or zeros if the call is missing or fails."""
    statx = getattr(ctypes.CDLL(None), "statx", None)
    result = ctypes.create_string_buffer(_STATX_BYTES)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, wanted, result) != 0:
        return bytes(_STATX_BYTES)
    return result.raw
