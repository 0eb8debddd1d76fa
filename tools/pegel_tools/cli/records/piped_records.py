"""Keeps a group from committing records that are still in the pipe of standard output.

A write succeeds as soon as the pipe has room, so the pipe is asked how many bytes it still holds.
Readers such as ``head`` take far more than they use and then leave, so what a reader has taken just
before it left does not count either.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import select
import stat
import sys
import termios
import time
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pegel.types import TopicPartition

# Seconds for which the reader has to stay after it has taken bytes, and between two checks.
_READER_STAYS, LOOK_EVERY = 0.25, 0.05


class _Written(NamedTuple):
    """A batch in the output, from byte ``start`` to byte ``end``."""

    start: int
    end: int
    partition: TopicPartition
    offsets: Sequence[int]
    size_of_first: Callable[[int], int]


class PipedRecords:
    """Standard output, as an ``Output`` for which a group's automatic commits wait.

    Attributes:
        delivered: the bytes that the reader is known to have got.
    """

    def __init__(self, *, has_group: bool) -> None:
        self._has_group = has_group
        self._undelivered: deque[_Written] = deque()
        self._written = self.delivered = 0
        # When the reader was found to have taken so many bytes.
        self._taken: deque[tuple[float, int]] = deque()
        self._is_broken = False
        self._pipe: select.poll | None = None
        with suppress(OSError, ValueError):  # the output may have no file descriptor
            if stat.S_ISFIFO(os.fstat(sys.stdout.fileno()).st_mode):
                self._pipe = select.poll()
                self._pipe.register(sys.stdout.fileno(), select.POLLOUT)

    def write(
        self, tp: TopicPartition, offsets: Sequence[int], lines: Callable[[int], bytes]
    ) -> None:
        """Print records; ``lines(n)`` formats the first n of them. Raises OSError."""
        data = lines(len(offsets))
        start, end = self._written, self._written + len(data)
        batch = _Written(start, end, tp, offsets, lambda count: len(lines(count)))
        try:
            sys.stdout.buffer.write(data)
            sys.stdout.buffer.flush()
        except BrokenPipeError:
            self._is_broken = True
            self._undelivered.append(batch)
            raise
        if self._has_group and self._pipe is not None:
            self._written = end
            self._undelivered.append(batch)

    def check(self, *, reader_stays: float = _READER_STAYS) -> None:
        """Find out what has been delivered. Raises BrokenPipeError if the reader has left."""
        if self._pipe is None:
            return
        now = time.monotonic()
        is_closed = any(what & (select.POLLERR | select.POLLHUP) for _, what in self._pipe.poll(0))
        if self._undelivered:
            self._taken.append((now, self._written - _unread_bytes()))
        if not (is_closed and reader_stays):
            while self._taken and self._taken[0][0] <= now - reader_stays:
                self.delivered = max(self.delivered, self._taken.popleft()[1])
            while self._undelivered and self._undelivered[0].end <= self.delivered:
                self._undelivered.popleft()
        if is_closed and (reader_stays or self._undelivered):
            self._is_broken = True
            raise BrokenPipeError

    def undelivered(self) -> dict[TopicPartition, int]:
        """Return the offset of each partition's first record that may not have been read."""
        found: dict[TopicPartition, int] = {}
        for batch in self._undelivered:
            if batch.partition not in found:
                got, counts = self.delivered - batch.start, range(1, len(batch.offsets))
                whole = bisect_right(counts, got, key=batch.size_of_first) if got > 0 else 0
                found[batch.partition] = batch.offsets[whole]
        return found

    # -- for the client's outbox

    @property
    def is_idle(self) -> bool:
        return not self._undelivered

    def hurry(self, change: int) -> None:
        """Only the reader decides how fast the pipe empties."""

    async def settle(self, whose: object = None) -> None:
        """The command's own commits know what has been read, so only automatic ones wait."""
        end = self._written
        while whose is None and self._undelivered and (self.delivered < end or self._is_broken):
            await asyncio.sleep(LOOK_EVERY)
            with suppress(BrokenPipeError):
                self.check()


def _unread_bytes() -> int:
    """Linux answers FIONREAD at either end of a pipe; macOS gives the number as the file's size."""
    output = sys.stdout.fileno()
    count = int.from_bytes(fcntl.ioctl(output, termios.FIONREAD, bytes(4)), sys.byteorder)
    return max(count, os.fstat(output).st_size)
