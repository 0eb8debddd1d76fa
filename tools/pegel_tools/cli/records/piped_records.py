"""Keeps a group from committing records that are still in the pipe of standard output.

A write succeeds as soon as the pipe has room, so the pipe is asked how many bytes it still holds.
The same goes for a pair of sockets, which Node.js and the Korn shell use as a pipe.
Readers such as ``head`` take far more than they use and then leave, so what a reader has taken just
before it left does not count either.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import select
import socket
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
        self._is_socket = stat.S_ISSOCK(mode := _output_mode())
        if self._is_socket or stat.S_ISFIFO(mode):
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
            _write_all(data)
        except OSError as error:
            self._is_broken = True
            self._undelivered.append(batch)
            if isinstance(error, ConnectionResetError):
                raise BrokenPipeError from None
            raise
        if self._has_group and self._pipe is not None:
            self._written = end
            self._undelivered.append(batch)

    def check(self, *, reader_stays: float = _READER_STAYS) -> None:
        """Find out what has been delivered. Raises BrokenPipeError if the reader has left."""
        if self._pipe is None:
            return
        now = time.monotonic()
        unread = self._unread_bytes() if self._undelivered else None
        events = sum(what for _, what in self._pipe.poll(0))
        is_closed = bool(events & (select.POLLERR | select.POLLHUP))
        # A socket whose reader leaves discards the unread bytes, and reports an error for that.
        has_discarded = self._is_socket and (self._is_broken or events & select.POLLERR)
        if unread is not None and not has_discarded:
            self._taken.append((now, self._written - unread))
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

    def _unread_bytes(self) -> int:
        """A socket counts its own overhead too, so its reader may seem to have got less."""
        output = sys.stdout.fileno()
        request = termios.TIOCOUTQ if self._is_socket else termios.FIONREAD
        count = int.from_bytes(fcntl.ioctl(output, request, bytes(4)), sys.byteorder)
        # Linux answers FIONREAD at either end of a pipe; macOS gives the number as the file's size.
        return max(count, os.fstat(output).st_size)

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


def _write_all(data: bytes) -> None:
    """With PYTHONUNBUFFERED, a write takes only a part if a signal comes or the disk fills up."""
    output, rest = sys.stdout.buffer, memoryview(data)
    while rest:
        if not (count := output.write(rest)):  # The reader has made its pipe non-blocking.
            select.select([], [output], [])
        rest = rest[count or 0 :]
    output.flush()


def _output_mode() -> int:
    try:
        return os.fstat(sys.stdout.fileno()).st_mode
    except (OSError, ValueError):  # the output may have no file descriptor
        return 0


def hides_its_reader() -> bool:
    """Whether the output is a socket that cannot tell how much its reader has taken."""
    if not stat.S_ISSOCK(_output_mode()):
        return False
    with socket.socket(fileno=os.dup(sys.stdout.fileno())) as output:
        return output.family != socket.AF_UNIX or sys.platform != "linux"
