"""Measures how long a disk takes to make a small append durable."""

from __future__ import annotations

import statistics
import tempfile
import time
from contextlib import closing
from pathlib import Path

from pegel.runtime.disks.disk import RealDisk

_SAMPLES, _APPENDED_BYTES = 21, 4096


def flush_ms(folder: Path) -> float:
    """Return the median time of a sync in ``folder``, as a broker does it. Raises OSError."""
    seconds = []
    with (
        tempfile.NamedTemporaryFile(dir=folder) as temporary,
        closing(RealDisk().open(temporary.name)) as file,
    ):
        for _ in range(_SAMPLES):
            file.append([bytes(_APPENDED_BYTES)])
            began = time.perf_counter()
            file.sync()
            seconds.append(time.perf_counter() - began)
    return round(1000 * statistics.median(seconds), 3)
