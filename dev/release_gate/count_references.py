"""Calls the kernel in the given folder, and fails if that changes a reference count.

The calls come pickled on standard input. This program needs only the standard library, so it runs
on a Python without Pegel's dependencies.
"""

from __future__ import annotations

import gc
import importlib
import pickle
import sys
import zlib
from array import array
from contextlib import suppress
from types import ModuleType
from typing import Any

_SHARED = (None, True, False, b"", (), *range(-5, 257))
# The interpreter's own caches move a count by a few. A fault moves it in each round.
_ROUNDS = 50


def _call_all(kernel: ModuleType, calls: list[tuple[str, tuple[Any, ...]]]) -> None:
    for name, arguments in calls:
        with suppress(IndexError, ValueError):
            getattr(kernel, name)(*[one[:] if isinstance(one, list) else one for one in arguments])


def _counts(objects: list[object]) -> array[int]:
    gc.collect()
    return array("q", map(sys.getrefcount, objects))  # A list would refer to small integers.


def main() -> None:
    # With another checksum, large batches count as damaged, but the kernel still makes the call.
    sys.modules["pegel"] = sys.modules["pegel.runtime.checksum"] = stand_in = ModuleType("pegel")
    vars(stand_in)["crc32c"] = zlib.crc32
    sys.path.insert(0, sys.argv[1])
    kernel, calls = importlib.import_module("_pegel_kernel"), pickle.load(sys.stdin.buffer)
    watched = [*_SHARED, *(arguments[0] for _, arguments in calls)]
    _call_all(kernel, calls)
    before = _counts(watched)
    for _ in range(_ROUNDS):
        _call_all(kernel, calls)
    for value, old, new in zip(watched, before, _counts(watched), strict=True):
        if abs(new - old) >= _ROUNDS // 2:
            sys.exit(f"the kernel has changed the reference count of {value!r:.40} by {new - old}")


if __name__ == "__main__":
    main()
