"""Keeps a group from skipping records that went into a pipe whose reader has left.

A write succeeds as soon as the pipe has room, and ``head`` reads far more than it prints. So a
record counts as delivered only if the pipe still has a reader a moment after the write.
"""

from __future__ import annotations

import asyncio
import os
import select
import stat
import sys
import time
from collections import deque
from contextlib import suppress
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pegel.types import TopicPartition

# Seconds for which the reader has to outlast a write, and the last write of a command.
_DELIVERED_AFTER, _LAST_WAIT = 1.0, 0.25


class PipedRecords:
    """The batches that were written to standard output, and may not have been read."""

    def __init__(self) -> None:
        self._recent: deque[tuple[float, TopicPartition, int]] = deque()
        self._pipe: select.poll | None = None
        with suppress(OSError, ValueError):  # the output may have no file descriptor
            if stat.S_ISFIFO(os.fstat(sys.stdout.fileno()).st_mode):
                self._pipe = select.poll()
                self._pipe.register(sys.stdout.fileno(), select.POLLOUT)

    def write(self, tp: TopicPartition, first_offset: int, lines: bytes) -> None:
        """Print a batch. Raises BrokenPipeError."""
        try:
            sys.stdout.buffer.write(lines)
            sys.stdout.buffer.flush()
        finally:
            self._recent.append((time.monotonic(), tp, first_offset))

    def check(self) -> None:
        """Forget the batches that the reader has outlasted. Raises BrokenPipeError."""
        delivered_before = time.monotonic() - _DELIVERED_AFTER
        for _, events in self._pipe.poll(0) if self._pipe is not None else ():
            if events & (select.POLLERR | select.POLLHUP):
                raise BrokenPipeError
        while self._recent and self._recent[0][0] < delivered_before:
            self._recent.popleft()

    async def finish(self) -> None:
        """Give the reader a moment to leave. Raises BrokenPipeError if it does."""
        if self._pipe is not None and self._recent:
            await asyncio.sleep(_LAST_WAIT)
            self.check()

    def in_doubt(self) -> dict[TopicPartition, int]:
        """Return the first offset of each partition that may not have been read."""
        return {tp: offset for _, tp, offset in reversed(self._recent)}
