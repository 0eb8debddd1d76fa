"""What results depend on: the machine, the versions, and how they were measured."""

from __future__ import annotations

import os
import platform
import time
from datetime import UTC, datetime
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

from pegel.protocol.build import BUILD
from pegel.protocol.record_batch.fields import IS_COMPILED
from pegel.runtime.version import NUMBER
from pegel_bench.probes.interpreter import is_optimized

_COPIED_BYTES = 64 << 20


def environment() -> dict[str, object]:
    """Machine and versions, stored with every result."""
    return {
        "at": datetime.now(UTC).isoformat(timespec="seconds"),
        "cpu": _cpu(),
        "cores": len(os.sched_getaffinity(0))
        if hasattr(os, "sched_getaffinity")
        else os.cpu_count(),
        "memory_gib": _memory_gib(),
        "copy_gb_per_s": copy_gb_per_s(),
        "system": f"{platform.system()} {platform.release()}",
        "python": platform.python_version(),
        "python_optimized": is_optimized(),
        "compiled": IS_COMPILED,
        "build": BUILD,
        "packages": {
            "pegel": NUMBER,
            **{name: _version(name) for name in ("uvloop", "confluent-kafka")},
        },
    }


def copy_gb_per_s() -> float:
    """How fast one core copies memory that is in no cache: the best of a few attempts.

    Fetched data is copied at least twice (out of the page cache and out of the socket), so this
    limits the speed of consumers.
    """
    source, target = bytearray(_COPIED_BYTES), bytearray(_COPIED_BYTES)
    times = []
    for _ in range(5):
        began = time.perf_counter()
        memoryview(target)[:] = source
        times.append(time.perf_counter() - began)
    return round(_COPIED_BYTES / min(times) / 1e9, 1)


def _cpu() -> str:
    try:
        for line in Path("/proc/cpuinfo").read_text().splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    except OSError:
        pass
    return platform.processor() or platform.machine()


def _memory_gib() -> float | None:
    try:
        return round(os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30, 1)
    except (ValueError, OSError):
        return None


def _version(name: str) -> str | None:
    try:
        return version(name)
    except PackageNotFoundError:
        return None
