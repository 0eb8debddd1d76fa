"""An in-memory file system that knows what would survive a crash of the host.

Each file has the content that processes see, and the content that was synced; a name is durable
once its directory was synced. ``crash()`` simulates a power loss. Faults can be injected by path
and call.
"""

from __future__ import annotations

import errno
import functools
import os
import posixpath
from collections import Counter
from collections.abc import Callable, Sequence
from random import Random

from pegel.runtime.disks.disk import (
    Buffer,
    File,
    Lock,
    LockedError,
    check_small,
)
from pegel.runtime.disks.sync_threads import SYNCS_AT_ONCE

# The calls that wait for the device, and how many flushes each needs by itself.
FLUSHES = {"sync": 1, "sync_directory": 1, "write_file": 2}
SECTOR = 512


class MemoryNode:
    """An inode: ``data`` is what processes see, ``durable`` what survives a power loss."""

    __slots__ = (
        "allocated",
        "changed_ms",
        "data",
        "durable",
        "identity",
        "is_overwritten",
        "origin",
    )

    def __init__(self) -> None:
        self.changed_ms = 0
        self.data = bytearray()
        self.durable = b""
        self.is_overwritten = False  # in place, since the last sync
        self.allocated = 0  # bytes allocated beyond its size
        self.identity = ""  # chosen when it is first asked for
        self.origin = object()  # the same for the node that replaces this one after a power loss


def _survivor(node: MemoryNode, random: Random | None) -> MemoryNode:
    """Return the node that replaces ``node`` after a power loss."""
    kept = node.durable
    if random is not None and len(node.data) > len(kept) and node.data.startswith(kept):
        kept = bytes(node.data[: random.randint(len(kept), len(node.data))])
    elif random is not None and node.is_overwritten and len(node.data) == len(kept):
        sectors = (slice(at, at + SECTOR) for at in range(0, len(kept), SECTOR))
        pairs = ((node.durable[sector], node.data[sector]) for sector in sectors)
        kept = b"".join(old if old == new or random.random() < 0.3 else new for old, new in pairs)
    fresh = MemoryNode()
    fresh.changed_ms, fresh.identity, fresh.origin = node.changed_ms, node.identity, node.origin
    fresh.data, fresh.durable, fresh.allocated = bytearray(kept), kept, node.allocated
    return fresh


class MemoryFile:
    """An open file of a ``MemoryDisk``."""

    def __init__(self, disk: MemoryDisk, path: str, node: MemoryNode) -> None:
        self._disk = disk
        self._path = path
        self._node = node
        self._open = True
        disk.open_files += 1

    def append(self, buffers: Sequence[Buffer]) -> None:
        data = b"".join(buffers)
        self._enter("append")
        self._disk.take_room(len(data), self._path)
        self._node.data += data
        self._node.changed_ms = self._disk.wall_ms()

    def append_at_once(self, buffers: Sequence[Buffer]) -> bool:
        if not self._disk.at_once:
            return False
        try:
            self.append(buffers)
        except OSError:
            return False
        return True

    def read(self, offset: int, size: int) -> bytes:
        self._enter("read")
        return bytes(self._node.data[offset : offset + size])

    def read_once(self, offset: int, size: int) -> bytes:
        return self.read(offset, size)

    def read_nowait(self, offset: int, size: int) -> bytes | None:
        assert self._open, "read of a closed file"
        if not self._disk.cached:
            return None
        data = self.read(offset, size)
        return data if len(data) == size else None

    def fill_nowait(self, offset: int, buffer: memoryview) -> bool:
        data = self.read_nowait(offset, len(buffer))
        if data is not None:
            buffer[:] = data
        return data is not None

    def send(self, socket_fd: int, offset: int, size: int) -> int:
        try:
            return os.write(socket_fd, self.read(offset, size))
        except OSError:
            return 0

    def write_at(self, offset: int, data: Buffer) -> None:
        self._enter("write_at")
        node = self._node.data
        if len(node) < offset:
            node += bytes(offset - len(node))
        self._disk.take_room(max(0, offset + len(data) - len(node)), self._path)
        node[offset : offset + len(data)] = bytes(data)
        self._node.is_overwritten = True
        self._disk.on_overwritten(self._node, offset, offset + len(data))

    def truncate(self, size: int) -> None:
        self._enter("truncate")
        node = self._node.data
        if size < len(node):
            self._disk.give_room(len(node) - size)
            del node[size:]
        else:
            node += bytes(size - len(node))

    def sync(self) -> None:
        self._enter("sync")
        self._node.durable, self._node.is_overwritten = bytes(self._node.data), False

    def size(self) -> int:
        self._enter("size")
        return len(self._node.data)

    def close(self) -> None:
        if self._open:
            self._open = False
            self._disk.open_files -= 1

    def _enter(self, call: str) -> None:
        assert self._open, f"{call} of a closed file"
        self._disk.enter(call, self._path)


class _MemoryLock:
    def __init__(self, disk: MemoryDisk, path: str) -> None:
        self._disk = disk
        self._path = path

    def close(self) -> None:
        self._disk.locks.discard(self._path)


_dirname = functools.lru_cache(4096)(posixpath.dirname)


class MemoryDisk:
    """A ``Disk``; see the module.

    Attributes:
        calls: how often each call was made ("sync", "append", "open", …).
        flushes: how many flushes a device would need, if syncs that run together share one.
        fault: called with (call, path) before each call; it may raise OSError.
        capacity: free bytes (None: unlimited). Removing files frees space.
        wall_ms: the modification time of files written now.
        cached: whether ``read_nowait`` finds everything in the page cache.
        at_once: whether ``append_at_once`` writes, or leaves that to the queue.
        open_files: number of open handles.
        mounts: how often the file system has been mounted.
    """

    at_once = False

    def __init__(self) -> None:
        self.files: dict[str, MemoryNode] = {}
        self.directories: set[str] = {"/"}
        self._durable_files: dict[str, MemoryNode] = {}
        self._durable_directories: set[str] = {"/"}
        self._renamed: dict[str, str] = {}  # renamed directories, and their current names
        self.locks: set[str] = set()
        self.calls: Counter[str] = Counter()
        self.fault: Callable[[str, str], None] | None = None
        self.capacity: int | None = None
        self.wall_ms: Callable[[], int] = lambda: 0
        self.cached = True
        self.open_files = 0
        self.mounts = 1
        self.flushes = 0
        self.random = Random(0)
        self._identities = 0
        self._shares_flushes = False

    def flush(self) -> None:
        self.flushes += 1

    def enter(self, call: str, path: str) -> None:
        self.calls[call] += 1
        if call in FLUSHES and not self._shares_flushes:
            for _ in range(FLUSHES[call]):
                self.flush()
        if self.fault is not None:
            self.fault(call, path)

    def on_overwritten(self, node: MemoryNode, start: int, end: int) -> None:
        """Note that these bytes of a file are dirty again."""

    def take_room(self, size: int, path: str) -> None:
        """Reserve space. Raises OSError if that many bytes do not fit."""
        if self.capacity is not None:
            if size > self.capacity:
                raise OSError(errno.ENOSPC, "No space left on device", path)
            self.capacity -= size

    def give_room(self, size: int) -> None:
        if self.capacity is not None:
            self.capacity += size

    def _removed(self, node: MemoryNode) -> None:
        self.give_room(len(node.data) + node.allocated)

    # --- crashes ---

    def crash(self, random: Random | None = None) -> None:
        """Lose power: return to the durable state.

        With ``random``, a prefix of each file's unsynced growth may have reached the disk as well,
        and so may any of the sectors that were overwritten.
        """
        self.directories = set(self._durable_directories)
        self.files = {path: _survivor(node, random) for path, node in self._durable_files.items()}
        self._durable_files = dict(self.files)
        self.locks.clear()
        self.fault = None

    def after_crash(self, random: Random) -> MemoryDisk:
        """Return what a power cut at this moment would leave, and let this disk go on."""
        other = MemoryDisk()
        other._identities = self._identities
        other._durable_directories = set(self._durable_directories)
        other._durable_files = dict(self._durable_files)
        other.crash(random)
        return other

    def copy(self) -> MemoryDisk:
        """The same content on another disk, all of it durable; for testing several crash points."""
        other = MemoryDisk()
        other._identities = self._identities
        other.directories = set(self.directories)
        other._durable_directories = set(self.directories)
        for path, node in self.files.items():
            fresh = MemoryNode()
            fresh.changed_ms, fresh.identity = node.changed_ms, node.identity
            fresh.data = bytearray(node.data)
            fresh.durable = bytes(node.data)
            other.files[path] = fresh
        other._durable_files = dict(other.files)
        return other

    # --- Disk ---

    def open(self, path: str, *, create: bool = False) -> File:
        self.enter("open", path)
        node = self.files.get(path)
        if node is None:
            if not create:
                raise FileNotFoundError(errno.ENOENT, "No such file", path)
            if _dirname(path) not in self.directories:
                raise FileNotFoundError(errno.ENOENT, "No such directory", path)
            node = self.files[path] = MemoryNode()
        return MemoryFile(self, path, node)

    def read_file(self, path: str) -> bytes:
        self.enter("read_file", path)
        return bytes(self._node(path).data)

    def read_small(self, path: str) -> bytes:
        return check_small(self.read_file(path), path)

    def write_file(self, path: str, data: bytes) -> None:
        self.enter("write_file", path)
        if _dirname(path) not in self.directories:
            raise FileNotFoundError(errno.ENOENT, "No such directory", path)
        self.take_room(len(data), path)  # needs space next to the old file
        if path in self.files:
            self._removed(self.files[path])
        node = MemoryNode()
        node.data = bytearray(data)
        node.durable = bytes(data)
        self.files[path] = node
        self._sync_names(_dirname(path))

    def exists(self, path: str) -> bool:
        return path in self.files or path in self.directories

    def modified_ms(self, path: str) -> int:
        return self._node(path).changed_ms

    def identity(self, path: str) -> str:
        node = self._node(path)
        if not node.identity:
            self._identities += 1
            node.identity = f"{self._identities:08d}"
        return node.identity

    def has_lasting_inodes(self, path: str) -> bool:
        return True

    def mount_id(self, path: str) -> str:
        return str(self.mounts)

    def list_directory(self, path: str) -> list[str]:
        self.enter("list_directory", path)
        if path in self.files:
            raise NotADirectoryError(errno.ENOTDIR, "Not a directory", path)
        if path not in self.directories:
            raise FileNotFoundError(errno.ENOENT, "No such directory", path)
        names = [*self.files, *(self.directories - {"/"})]
        return sorted(posixpath.basename(n) for n in names if _dirname(n) == path)

    def make_directories(self, path: str) -> None:
        self.enter("make_directories", path)
        while path not in self.directories:
            self.directories.add(path)
            path = _dirname(path)

    def rename(self, source: str, target: str) -> None:
        self.enter("rename", source)
        if source in self.directories:
            self._renamed[source] = target
            for path in sorted(self.directories):
                if path == source or path.startswith(source + "/"):
                    self.directories.remove(path)
                    self.directories.add(target + path[len(source) :])
            for path in [p for p in self.files if p.startswith(source + "/")]:
                self.files[target + path[len(source) :]] = self.files.pop(path)
        else:
            moved = self._node(source)
            if target in self.files and target != source:
                self._removed(self.files[target])
            del self.files[source]
            self.files[target] = moved

    def remove(self, path: str) -> None:
        self.enter("remove", path)
        self._removed(self._node(path))
        del self.files[path]

    def remove_tree(self, path: str, may_go_on: Callable[[], bool] = lambda: True) -> bool:
        self.enter("remove_tree", path)
        if path not in self.directories:
            raise FileNotFoundError(errno.ENOENT, "No such directory", path)
        self.directories = {
            p for p in self.directories if p != path and not p.startswith(path + "/")
        }
        for name in [name for name in self.files if name.startswith(path + "/")]:
            self._removed(self.files.pop(name))
        return True

    def sync_directory(self, path: str) -> None:
        self.enter("sync_directory", path)
        self._sync_names(path)

    def start_writeback(self, path: str, size: int) -> None:
        """The hint changes nothing, because a power cut may keep any unsynced bytes anyway."""

    def sync_together(self, syncs: Sequence[Callable[[], None]]) -> list[Exception | None]:
        """The syncs end in a random order, and a fault may come between any two."""
        errors: list[Exception | None] = [None] * len(syncs)
        self._shares_flushes = True
        try:
            for count, number in enumerate(self.random.sample(range(len(syncs)), len(syncs))):
                if count % SYNCS_AT_ONCE == 0:
                    self.flush()
                try:
                    syncs[number]()
                except OSError as error:
                    errors[number] = error.with_traceback(None)
        finally:
            self._shares_flushes = False
        return errors

    def usage(self, path: str) -> tuple[int, int]:
        used = sum(len(node.data) + node.allocated for node in self.files.values())
        free = 1 << 40 if self.capacity is None else self.capacity
        return used + free, free

    def allocate(self, path: str, size: int) -> None:
        self.enter("allocate", path)
        before = self.files.pop(path, None)
        if before is not None:
            self._removed(before)
        self.take_room(size, path)
        node = self.files[path] = MemoryNode()
        node.allocated = size

    def lock(self, path: str) -> Lock:
        if path in self.locks:
            raise LockedError(path)
        self.locks.add(path)
        return _MemoryLock(self, path)

    def _node(self, path: str) -> MemoryNode:
        node = self.files.get(path)
        if node is None:
            raise FileNotFoundError(errno.ENOENT, "No such file", path)
        return node

    def _sync_names(self, path: str) -> None:
        """Make the names in ``path`` durable (and, for simplicity, ``path`` itself)."""
        for name in [n for n in self._durable_files if _dirname(n) == path]:
            del self._durable_files[name]
        for name, node in self.files.items():
            if _dirname(name) == path:
                self._durable_files[name] = node
        gone = {
            name
            for name in self._durable_directories
            if _dirname(name) == path and name not in self.directories
        }
        for directory in sorted(gone):
            self._move_durable(directory, self._renamed.pop(directory, None))
        self._durable_directories -= gone
        self._durable_directories |= {name for name in self.directories if _dirname(name) == path}
        while path not in self._durable_directories:
            self._durable_directories.add(path)
            path = _dirname(path)

    def _move_durable(self, gone: str, target: str | None) -> None:
        """Move what was durable in a directory to its new name, or remove it with the directory."""
        for names in (self._durable_directories, set(self._durable_files)):
            for path in sorted(names):
                if path.startswith(gone + "/"):
                    moved = None if target is None else target + path[len(gone) :]
                    if path in self._durable_files:
                        node = self._durable_files.pop(path)
                        if moved is not None:
                            self._durable_files[moved] = node
                    else:
                        self._durable_directories.discard(path)
                        if moved is not None:
                            self._durable_directories.add(moved)
