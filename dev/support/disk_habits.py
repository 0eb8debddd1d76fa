"""An in-memory disk with the habits of overlayfs, NFS, SMB and shared folders of virtual machines.

None of these habits loses data, so none may stop a node or take a partition offline.
"""

from __future__ import annotations

import errno
import os
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from enum import StrEnum

from dev.support.memory_disk import MemoryDisk, MemoryFile, MemoryNode

COMPANION = bytes.fromhex("0005160700020000")  # how an AppleDouble file begins


class Habit(StrEnum):
    LAYERED = "layered"  # overlayfs: a folder with a log cannot be renamed
    HIDES_OPEN_FILES = "hides open files"  # NFS, FUSE: a removed file stays until it is closed
    HOLDS_OPEN_FILES = "holds open files"  # SMB: no open file is replaced, nor its folder renamed
    SCANNED = "scanned"  # a virus scanner has old files open when they are first removed
    SIZELESS = "sizeless"  # ramfs: no size and no free space are reported
    COMPANIONS = "companions"  # macOS: each name gets a file ``._NAME``


def _error(code: int, path: str) -> OSError:
    return OSError(code, os.strerror(code), path)


class _CountedFile(MemoryFile):
    def close(self) -> None:
        if self._open:
            self._disk.on_closed(self._node)
        super().close()


class DiskWithHabits(MemoryDisk):
    """Without ``habits``, it is a plain ``MemoryDisk``. ``shown`` counts what each has done."""

    def __init__(self, *habits: Habit) -> None:
        super().__init__()
        self.habits = frozenset(habits)
        self.shown: Counter[str] = Counter()
        self._handles: Counter[MemoryNode] = Counter()
        self._scanned: set[str] = set()

    def between_runs(self) -> None:
        """The process has ended, which closes its files. Then a Mac looks at the directory."""
        for node in list(self._handles):
            self._handles[node] = 1
            self.on_closed(node)
        self.add_companions()

    def add_companions(self) -> None:
        if Habit.COMPANIONS in self.habits:
            for path in sorted([*self.files, *self.directories]):
                folder, _, name = path.rpartition("/")
                if folder and not name.startswith("._") and not self.exists(f"{folder}/._{name}"):
                    node = self.files[f"{folder}/._{name}"] = MemoryNode()
                    node.data = bytearray(COMPANION)
                    self.shown[Habit.COMPANIONS] += 1

    def open(self, path: str, *, create: bool = False) -> MemoryFile:
        file = super().open(path, create=create)
        if not self.habits:
            return file
        file.close()
        self._handles[self.files[path]] += 1
        return _CountedFile(self, path, self.files[path])

    def on_closed(self, node: MemoryNode) -> None:
        self._handles[node] -= 1
        if self._handles[node] <= 0:
            del self._handles[node]
            if Habit.HIDES_OPEN_FILES in self.habits:
                for path in [p for p, n in self.files.items() if n is node and "/.nfs" in p]:
                    self._removed(self.files.pop(path))

    def _open_below(self, folder: str) -> bool:
        inside = (node for path, node in self.files.items() if path.startswith(f"{folder}/"))
        return any(node in self._handles for node in inside)

    def _refusal(self, habit: Habit, code: int, path: str) -> OSError:
        self.shown[habit] += 1
        return _error(code, path)

    def rename(self, source: str, target: str) -> None:
        if source in self.directories:
            if Habit.LAYERED in self.habits and not source.endswith("-delete"):
                raise self._refusal(Habit.LAYERED, errno.EXDEV, source)
            if Habit.HOLDS_OPEN_FILES in self.habits and self._open_below(source):
                raise self._refusal(Habit.HOLDS_OPEN_FILES, errno.EACCES, source)
        elif "/.nfs" in source:
            raise self._refusal(Habit.HIDES_OPEN_FILES, errno.EBUSY, source)
        elif self.files.get(target) in self._handles:
            if Habit.HOLDS_OPEN_FILES in self.habits:
                raise self._refusal(Habit.HOLDS_OPEN_FILES, errno.EACCES, target)
            self._hide(target)
        super().rename(source, target)

    def _hide(self, path: str) -> bool:
        if Habit.HIDES_OPEN_FILES not in self.habits or self.files.get(path) not in self._handles:
            return False
        self.shown[Habit.HIDES_OPEN_FILES] += 1
        hidden = f"{path.rpartition('/')[0]}/.nfs{self.shown[Habit.HIDES_OPEN_FILES]:08x}"
        self.files[hidden] = self.files.pop(path)
        return True

    def remove(self, path: str) -> None:
        if path.endswith((".log", ".snapshot", ".wal")) and path in self.files:
            self._scan(path)
        if Habit.HOLDS_OPEN_FILES in self.habits and self.files.get(path) in self._handles:
            raise self._refusal(Habit.HOLDS_OPEN_FILES, errno.ETXTBSY, path)
        if not self._hide(path):
            super().remove(path)

    def _scan(self, path: str) -> None:
        if Habit.SCANNED in self.habits and path not in self._scanned:
            self._scanned.add(path)
            raise self._refusal(Habit.SCANNED, errno.EBUSY, path)

    def remove_tree(self, path: str, may_go_on: Callable[[], bool] = lambda: True) -> bool:
        if path.endswith("-delete"):
            self._scan(path)
        keeping = self.habits & {Habit.HIDES_OPEN_FILES, Habit.HOLDS_OPEN_FILES}
        if keeping and self._open_below(path):
            for file in [name for name in self.files if name.startswith(f"{path}/")]:
                with suppress(OSError):
                    self.remove(file)
            raise self._refusal(min(keeping), errno.ENOTEMPTY, path)
        return super().remove_tree(path, may_go_on)

    def usage(self, path: str) -> tuple[int, int]:
        if Habit.SIZELESS not in self.habits:
            return super().usage(path)
        self.shown[Habit.SIZELESS] += 1
        return 0, 0
