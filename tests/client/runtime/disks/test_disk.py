"""Which reads of a file the event loop may do itself."""

from __future__ import annotations

import errno
import os
import shutil
from collections.abc import Sequence
from pathlib import Path

import pytest

from pegel.runtime.disks import disk
from pegel.runtime.disks.file_identity import is_copy

MOUNTS = """\
22 26 0:20 / /proc rw,nosuid shared:5 - proc proc rw
30 26 0:24 / /dev/shm rw,relatime - tmpfs tmpfs rw,size=24683768k
31 26 0:25 / /mnt/a\\040-\\040tmpfs rw - ext4 /dev/vda rw
"""


@pytest.mark.parametrize(("minor", "expected"), [(20, False), (24, True), (25, False), (2, False)])
def test_a_tmpfs_is_recognized_by_its_mount(minor: int, expected: bool) -> None:
    assert disk.is_tmpfs(os.makedev(0, minor), MOUNTS.splitlines()) is expected


@pytest.mark.parametrize("has_device", [False, True])
def test_without_nonblocking_reads_only_a_tmpfs_is_read_in_the_event_loop(
    has_device: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A tmpfs does not support them, but its reads never block."""
    read = os.preadv

    def without_flags(fd: int, buffers: Sequence[memoryview], offset: int, flags: int = 0) -> int:
        if flags:
            raise OSError(errno.EOPNOTSUPP, "not offered")
        return read(fd, buffers, offset)

    monkeypatch.setattr(os, "preadv", without_flags)
    monkeypatch.setattr(disk, "_RWF_NOWAIT", 8)
    monkeypatch.setattr(disk, "_has_no_device", lambda _device: not has_device)
    file = disk.RealDisk().open(str(tmp_path / "file"), create=True)
    file.append([b"0123456789"])
    for _ in range(2):
        assert file.read_nowait(2, 3) == (None if has_device else b"234")
    assert file.read_nowait(8, 3) is None  # the disk queue finds the end of the file
    file.close()


def test_a_file_keeps_its_identity_and_a_copy_gets_another(tmp_path: Path) -> None:
    real, path = disk.RealDisk(), tmp_path / "file"
    path.write_bytes(b"content")
    identity = real.identity(str(path))
    path.chmod(0o600)
    os.utime(path, (1, 1))
    path = path.rename(tmp_path / "renamed")
    assert real.identity(str(path)) == identity
    assert real.identity(str(shutil.copy2(path, tmp_path / "copy"))) != identity


@pytest.mark.parametrize("code", [errno.EINVAL, errno.ENOSYS, errno.EIO])
def test_a_missing_operation_is_no_failure(
    code: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise OSError(code, os.strerror(code))

    monkeypatch.setattr(disk, "_full_sync", refuse)
    monkeypatch.setattr(os, "statvfs", refuse)
    real, path = disk.RealDisk(), str(tmp_path)
    if code == errno.EIO:
        with pytest.raises(disk.SyncError):
            real.sync_directory(path)
    else:
        real.sync_directory(path)
        assert real.usage(path) == (0, 0)
    with pytest.raises(disk.SyncError):  # Records must not pass for synced.
        real.open(f"{path}/file", create=True).sync()


@pytest.mark.parametrize(
    ("noted", "present", "inodes_last", "expected"),
    [
        ("12-500", "12-500", True, False),
        ("12-500", "12-900", True, True),  # a restored file with a reused inode number
        ("12-500", "34-500", False, False),  # the numbers change with each mount
        ("12-500", "12-0", True, False),  # the system call for birth times is blocked now
        ("12-0", "34-0", True, True),
        ("12-0", "34-0", False, False),  # the file system gives no evidence
        ("12-500", "34-0", False, True),  # moved to such a file system
        ("34-0", "12-500", True, True),  # and back
        ("", "34-0", False, True),  # emptied by an operator
    ],
)
def test_a_file_is_a_copy_only_on_evidence(noted, present, inodes_last, expected) -> None:
    assert is_copy(noted, present, inodes_last=inodes_last) is expected


def test_starting_a_writeback_changes_nothing_and_raises_nothing(tmp_path):
    path = tmp_path / "segment"
    path.write_bytes(b"x" * 10_000)
    for name, size in ((path, 8192), (path, 1 << 40), (tmp_path / "deleted", 4096)):
        disk.RealDisk().start_writeback(str(name), size)
    assert list(tmp_path.iterdir()) == [path]
    assert path.read_bytes() == b"x" * 10_000
