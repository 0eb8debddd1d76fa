"""Gives all measurements memory of the same speed, on a virtual machine that returns free memory.

There, the first write to a page that has been free for a few seconds is about ten times slower than
usual. A busy broker's host has no such pages. But a short measurement would be slow or quick
depending on how much the previous one had just freed.

So the bench holds pages in the page cache, as the holes of a sparse file. They need no disk space,
and the kernel can take them back at any time. A thread frees them as fast as the brokers use up
memory, and takes them again when a topic is deleted.
"""

from __future__ import annotations

import contextlib
import os
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

from pegel.runtime.processes.cgroups import memory_limit
from pegel.runtime.scheduling.callbacks import ignore

_STEP_BYTES = 8 << 20
_LOOK_SECONDS = 0.02
# A measurement that writes less than this is too short for a comparison, so nothing is held for it.
_HELD_BYTES_MIN = 512 << 20
# Linux reports free blocks of this order to the host. Without a driver for that, the value is 11
# or more in earlier versions, and -1 in later ones, which may be printed as an unsigned number.
_REPORTING_ORDER = Path("/sys/module/page_reporting/parameters/page_reporting_order")
_ORDER_MAX = 10


def returns_free_memory() -> bool:
    try:
        return 0 <= int(_REPORTING_ORDER.read_text()) <= _ORDER_MAX
    except OSError:
        return False


def free_memory_bytes() -> int:
    return os.sysconf("SC_AVPHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")


def _spare_bytes() -> int:
    free = free_memory_bytes()
    return min(free, memory_limit() or free) // 2


class HeldPages:
    """The first ``held`` bytes of a sparse file, in the page cache."""

    def __init__(self, stack: contextlib.ExitStack, size: int) -> None:
        self.size = size // _STEP_BYTES * _STEP_BYTES
        self.held = 0
        self._file = stack.enter_context(tempfile.TemporaryFile()).fileno()  # noqa: SIM115
        self._nowhere = stack.enter_context(open(os.devnull, "wb")).fileno()  # noqa: SIM115
        os.ftruncate(self._file, self.size)

    def take(self) -> None:
        os.sendfile(self._nowhere, self._file, self.held, _STEP_BYTES)
        self.held += _STEP_BYTES

    def free(self) -> None:
        self.held -= _STEP_BYTES
        os.posix_fadvise(self._file, self.held, 0, os.POSIX_FADV_DONTNEED)


def balance(pages: HeldPages, level: int, free_bytes: Callable[[], int]) -> int:
    """Free or take pages until ``level`` bytes are free. Return ``level`` for the next call."""
    while pages.held and free_bytes() < level - _STEP_BYTES:
        pages.free()
    while pages.held < pages.size and free_bytes() > level + _STEP_BYTES:
        pages.take()
    return level if 0 < pages.held < pages.size else free_bytes()


class WarmMemory:
    """Balances the pages in a thread."""

    def __init__(self, pages: HeldPages, is_interrupted: Callable[[], bool]) -> None:
        self._pages = pages
        self._is_interrupted = is_interrupted
        self._level = 0
        self._lock = threading.Lock()
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, name="warm memory", daemon=True)

    def fill(self) -> None:
        with self._lock:
            self._pages.held = 0  # The kernel may have taken some back.
            while self._pages.held < self._pages.size and not self._is_interrupted():
                self._pages.take()
            self._level = free_memory_bytes()
        if not self._thread.is_alive():
            self._thread.start()

    def close(self) -> None:
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join()

    def _run(self) -> None:
        while not self._stopped.wait(_LOOK_SECONDS):
            with self._lock:
                self._level = balance(self._pages, self._level, free_memory_bytes)


@contextlib.contextmanager
def warm_memory(
    size: int, say: Callable[[str], None], is_interrupted: Callable[[], bool] = lambda: False
) -> Iterator[Callable[[], None]]:
    """Prepare for measurements that each add up to ``size`` bytes to the page cache.

    Yields a function to call before each measurement. It takes seconds if the pages are new.
    At most half of the free memory or of a container's limit is held, and none if the machine
    keeps its free memory.
    """
    with contextlib.ExitStack() as stack:
        fill: Callable[[], None] = ignore
        size = min(size, _spare_bytes()) if returns_free_memory() else 0
        if size >= _HELD_BYTES_MIN:
            with contextlib.suppress(OSError):  # A limit on the size of files, for example.
                pages = HeldPages(stack, size)
                pages.take()  # Not every file system allows that.
                memory = WarmMemory(pages, is_interrupted)
                stack.callback(memory.close)
                fill = memory.fill
                say(
                    "this virtual machine is slow to provide memory that was free, so the "
                    f"bench first takes {size / 1e9:.1f} GB for the brokers' page cache"
                )
        yield fill
