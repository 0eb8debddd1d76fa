"""Gives every measurement the same memory conditions.

A virtual machine may return free pages to its host. Writing to such pages is several times slower
than writing to pages that were just freed, so a system would profit from following a large load.
"""

from __future__ import annotations

import mmap
import os

import psutil

# About what three replicas write in one round.
_FREED_BYTES_MAX = 2_000_000_000


def level_memory() -> None:
    """Write back what earlier loads left in the page cache, then use pages and free them."""
    os.sync()
    size = min(_FREED_BYTES_MAX, psutil.virtual_memory().available // 2)
    with mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE) as pages:
        for position in range(0, size, mmap.PAGESIZE):
            pages[position] = 1
