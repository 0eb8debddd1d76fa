"""Runs ``pegel server`` as if its disk were slow and half full.

This file imports nothing from the repository, so that any release can run it.
"""

from __future__ import annotations

import os
import runpy
import shutil
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any

DISK_BYTES, OTHERS_BYTES = 2_000_000_000, 1_000_000_000
BYTES_PER_SECOND = 15e6
FLUSH_SECONDS, REMOVAL_SECONDS = 0.005, 0.1


class SlowDisk:
    """Imitates a single device, on which a sync waits until earlier syncs are written."""

    def __init__(self, home: Path) -> None:
        self._home = home
        self._device = threading.Lock()
        self._synced_sizes = {stat.st_ino: stat.st_size for stat in self._segments()}

    def _segments(self) -> list[os.stat_result]:
        found = []
        for folder, _, names in os.walk(self._home):
            for name in names:
                if name.endswith(".log"):
                    with suppress(FileNotFoundError):
                        found.append(Path(folder, name).stat())
        return found

    def sync(self, descriptor: int) -> None:
        stat = os.fstat(descriptor)
        new_bytes = max(0, stat.st_size - self._synced_sizes.get(stat.st_ino, 0))
        self._synced_sizes[stat.st_ino] = stat.st_size
        with self._device:
            time.sleep(new_bytes / BYTES_PER_SECOND)
        time.sleep(FLUSH_SECONDS)

    def usage(self, _path: object) -> SimpleNamespace:
        used = OTHERS_BYTES + sum(stat.st_size for stat in self._segments())
        return SimpleNamespace(total=DISK_BYTES, used=used, free=DISK_BYTES - used)


def _slowed(remove: Callable[..., None]) -> Callable[..., None]:
    def slowly(path: object, **options: Any) -> None:
        if ".log" in str(path):
            time.sleep(REMOVAL_SECONDS)
        remove(path, **options)

    return slowly


if __name__ == "__main__":
    disk = SlowDisk(Path(sys.argv[sys.argv.index("--data-dir") + 1]))
    vars(os).update(fsync=disk.sync, fdatasync=disk.sync)
    vars(os).update(remove=_slowed(os.remove), unlink=_slowed(os.unlink))
    vars(shutil).update(disk_usage=disk.usage)
    runpy.run_module("pegel", run_name="__main__")
