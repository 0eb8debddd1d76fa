"""Gives measurements outside the bench's own loads the same memory conditions."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator

from pegel.runtime.scheduling.callbacks import ignore
from pegel_bench.run.warm_memory import warm_memory

# About what three replicas write in one round.
_WRITTEN_BYTES = 2_000_000_000


@contextlib.contextmanager
def level_memory() -> Iterator[None]:
    """Write back what earlier loads left in the page cache, and keep quick pages at hand."""
    os.sync()
    with warm_memory(_WRITTEN_BYTES, ignore) as fill_memory:
        fill_memory()
        yield
