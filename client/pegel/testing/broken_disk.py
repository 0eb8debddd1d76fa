"""A disk that a test can make full or unresponsive; its contents stay intact.

"Full" is the point at which a node starts to reject writes from clients, but still has some reserve
for its own obligations.
"""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Callable, Sequence

from pegel.runtime.disks.disk import (
    Buffer,
    Disk,
    File,
    Lock,
)
from pegel.runtime.disks.reserved_space import reserve_of
from pegel.testing.switches import DiskState, Switches

_LOOK_SECONDS = 0.002


def _size_of_tree(path: str) -> int:
    files = (os.path.join(folder, name) for folder, _, names in os.walk(path) for name in names)
    return sum(map(os.path.getsize, files))


class BreakableDisk:
    """Wraps ``disk`` with the faults set in the node's switches. While it hangs, callers block."""

    def __init__(self, disk: Disk, switches: Switches, directory: str) -> None:
        """``directory`` is a path on this disk."""
        self._disk = disk
        self._switches = switches
        self._directory = directory
        self._room = -1  # bytes left while it is full

    # -- also used by files

    @property
    def works(self) -> bool:
        return self._switches.disk == DiskState.WORKS

    def wait(self) -> None:
        while self._switches.disk == DiskState.HANGS:
            time.sleep(_LOOK_SECONDS)

    def take(self, size: int, path: str = "") -> None:
        """Reserve this many bytes. Raises OSError if there is no room for them."""
        self.wait()
        if self._is_full():
            if size > self._room:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), path or None)
            self._room -= size

    def give(self, size: int) -> None:
        self.wait()
        if self._is_full():
            self._room += size

    def _is_full(self) -> bool:
        if self._switches.disk != DiskState.IS_FULL:
            self._room = -1
            return False
        if self._room < 0:
            self._room = reserve_of(self._disk.usage(self._directory)[0]) * 3 // 4
        return True

    # -- the Disk interface

    def open(self, path: str, *, create: bool = False) -> File:
        self.wait()
        return _BreakableFile(self._disk.open(path, create=create), self)

    def read_file(self, path: str) -> bytes:
        self.wait()
        return self._disk.read_file(path)

    def read_small(self, path: str) -> bytes:
        self.wait()
        return self._disk.read_small(path)

    def write_file(self, path: str, data: bytes) -> None:
        self.take(len(data), path)
        self._disk.write_file(path, data)

    def exists(self, path: str) -> bool:
        return self._disk.exists(path)

    def modified_ms(self, path: str) -> int:
        return self._disk.modified_ms(path)

    def identity(self, path: str) -> str:
        return self._disk.identity(path)

    def has_lasting_inodes(self, path: str) -> bool:
        return self._disk.has_lasting_inodes(path)

    def mount_id(self, path: str) -> str:
        return self._disk.mount_id(path)

    def list_directory(self, path: str) -> list[str]:
        self.wait()
        return self._disk.list_directory(path)

    def make_directories(self, path: str) -> None:
        self.wait()
        self._disk.make_directories(path)

    def rename(self, source: str, target: str) -> None:
        self.wait()
        self._disk.rename(source, target)

    def remove(self, path: str) -> None:
        size = 0 if self.works else os.path.getsize(path)
        self._disk.remove(path)
        self.give(size)

    def remove_tree(self, path: str, may_go_on: Callable[[], bool] = lambda: True) -> bool:
        size = 0 if self.works else _size_of_tree(path)
        is_gone = self._disk.remove_tree(path, may_go_on)
        self.give(size and size - _size_of_tree(path))
        return is_gone

    def sync_directory(self, path: str) -> None:
        self.wait()
        self._disk.sync_directory(path)

    def start_writeback(self, path: str, size: int) -> None:
        self.wait()
        self._disk.start_writeback(path, size)

    def sync_together(self, syncs: Sequence[Callable[[], None]]) -> list[Exception | None]:
        return self._disk.sync_together(syncs)

    def usage(self, path: str) -> tuple[int, int]:
        self.wait()
        total, free = self._disk.usage(path)
        return total, self._room if self._is_full() else free

    def allocate(self, path: str, size: int) -> None:
        self.take(size, path)
        self._disk.allocate(path, size)

    def lock(self, path: str) -> Lock:
        return self._disk.lock(path)


class _BreakableFile:
    """A file on a ``BreakableDisk``. Data in the page cache can be read while the disk hangs."""

    def __init__(self, file: File, disk: BreakableDisk) -> None:
        self._file = file
        self._disk = disk
        self.read_nowait = file.read_nowait
        self.fill_nowait = file.fill_nowait
        self.send = file.send
        self.size = file.size
        self.close = file.close

    def append(self, buffers: Sequence[Buffer]) -> None:
        if not self._disk.works:
            self._disk.take(sum(map(len, buffers)))
        self._file.append(buffers)

    def append_at_once(self, buffers: Sequence[Buffer]) -> bool:
        return self._disk.works and self._file.append_at_once(buffers)

    def read(self, offset: int, size: int) -> bytes:
        self._disk.wait()
        return self._file.read(offset, size)

    def read_once(self, offset: int, size: int) -> Buffer:
        self._disk.wait()
        return self._file.read_once(offset, size)

    def write_at(self, offset: int, data: Buffer) -> None:
        if not self._disk.works:
            self._disk.take(max(0, offset + len(data) - self._file.size()))
        self._file.write_at(offset, data)

    def truncate(self, size: int) -> None:
        freed = 0 if self._disk.works else self._file.size() - size
        self._file.truncate(size)
        self._disk.give(max(0, freed))

    def sync(self) -> None:
        self._disk.wait()
        self._file.sync()
