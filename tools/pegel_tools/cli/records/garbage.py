"""Tunes the garbage collector for commands that handle many records."""

from __future__ import annotations

import gc

_ALLOCATIONS_PER_COLLECTION = 100_000


def collect_less_often() -> None:
    """Records form no reference cycles, but each collection would look at their long lists."""
    gc.set_threshold(_ALLOCATIONS_PER_COLLECTION)
