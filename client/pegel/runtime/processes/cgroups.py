"""Reads the control groups of this process, and the memory limit that they set."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath


def memory_limit(root: Path = Path("/")) -> int | None:
    """Return the lowest limit of this process's cgroup and its ancestors in bytes, or None."""
    limits = []
    for file in _limit_files(root):
        with suppress(OSError, ValueError):  # Without a limit, the file is missing or says "max".
            limits.append(_limit_in(file))
    return min(limits, default=None)


def own_cgroups(root: Path = Path("/")) -> bytes:
    try:
        return (root / "proc/self/cgroup").read_bytes()
    except OSError:  # not Linux
        return b""


def _limit_files(root: Path) -> Iterator[Path]:
    mount = root / "sys/fs/cgroup"
    for line in os.fsdecode(own_cgroups(root)).splitlines():
        _, controllers, path = line.split(":", 2)
        own = PurePosixPath(path.lstrip("/"))
        for group in (own, *own.parents):
            if not controllers:
                yield mount / group / "memory.max"
                yield mount / group / "memory.high"  # above this, the kernel slows the process down
            elif "memory" in controllers.split(","):
                yield mount / "memory" / group / "memory.limit_in_bytes"
                yield mount / "memory" / group / "memory.stat"


def _limit_in(file: Path) -> int:
    text = file.read_text()
    if file.name == "memory.stat":  # This covers the ancestors that a container cannot see.
        text = text.partition("hierarchical_memory_limit ")[2].partition("\n")[0]
    return int(text)
