"""Decides how much freed memory the allocator keeps, and when the operating system gets it back."""

from __future__ import annotations

import ctypes

# The process grows by about this much while large buffers are replaced.
KEPT_BYTES_MAX = 4 << 20
# A little more than a follower's largest response.
_REUSED_BUFFER_BYTES = 12 << 20


def reuse_large_buffers() -> None:
    """Let glibc keep the memory of large requests for the next ones. Call this once.

    New pages cost several times as much as copying a batch into them. glibc keeps up to twice the
    size of the largest block that was ever freed; see M_MMAP_THRESHOLD in mallopt(3). This block
    is never touched, and any follower that has caught up has freed one like it.
    """
    bytes(_REUSED_BUFFER_BYTES)


def return_free_memory() -> None:
    """Release what glibc keeps for reuse. Any thread may call this; it takes milliseconds."""
    if trim := getattr(ctypes.CDLL(None), "malloc_trim", None):
        trim(0)


class ReplacedBuffers:
    """Counts the buffers that one thread replaces, and now and then returns their memory.

    glibc reuses memory only for the thread that has allocated it. So when a disk queue rewrites
    what another thread has loaded, the process would keep the memory of both copies for ever.
    """

    def __init__(self) -> None:
        self._bytes = 0

    def add(self, size: int) -> None:
        self._bytes += size
        if self._bytes >= KEPT_BYTES_MAX:
            self._bytes = 0
            return_free_memory()
