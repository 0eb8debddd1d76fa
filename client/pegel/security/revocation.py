"""The rule for files that grant access, and that a server reads again while it runs.

What such a file no longer contains stops working, even if the rest of the file is invalid, or the
file is empty or gone. But a file also looks like that while it is being written, so a server reads
an invalid file a second time before it acts.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TypeVar

from pegel.runtime.processes.threads import in_thread

T = TypeVar("T")

# Seconds between the two readings.
SETTLE_SECONDS = 1.0
# These errors are about the file. Others, such as too many open files, prove nothing about it.
GONE = (FileNotFoundError, NotADirectoryError, IsADirectoryError, PermissionError)


async def load_settled(load: Callable[[], T]) -> T:
    """Run ``load`` on a thread. If it raises ValueError, wait a moment and try once more."""
    try:
        return await in_thread(load)
    except ValueError:
        await asyncio.sleep(SETTLE_SECONDS)
        return await in_thread(load)


def what_remains(read: Callable[[str], bytes], path: str) -> bytes | None:
    """Return the content of an invalid file: nothing if it is gone, and None if that is unknown."""
    try:
        return read(path)
    except GONE:
        return b""
    except OSError:
        return None


def remaining_lines(read: Callable[[str], bytes], path: str) -> set[str] | None:
    """Like ``what_remains``, as lines without the spaces around them."""
    data = what_remains(read, path)
    if data is None:
        return None
    return {line.strip() for line in data.decode("utf-8-sig", "replace").splitlines()}
