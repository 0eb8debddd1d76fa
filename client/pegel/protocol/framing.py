"""Length-prefixed frames over an asyncio transport, received with as little copying as possible.

Small frames are slices of a receive buffer that is never reused, so many of them cost a single
``recv`` and no copy. A larger frame gets its own memory of exactly its size, into which the kernel
writes directly. In both cases, a frame belongs to its receiver: its bytes never change by
themselves, and the receiver may modify them (a broker writes offsets into the batches that it
stores).
"""

from __future__ import annotations

import asyncio
import logging
import mmap
import struct
import sys
from collections.abc import Hashable, Sequence
from typing import cast

from pegel.protocol.schema import Buffer
from pegel.runtime.output_buffer import unfilled
from pegel.runtime.scheduling.time_slice import TimeSlice, time_slice_of

_log = logging.getLogger("pegel.network")

_SIZE = struct.Struct(">i")
DEFAULT_MAX_FRAME_BYTES = 100 * 1024 * 1024
# An idle connection has one small buffer. It doubles while single reads fill half of it or more,
# and halves while they do not, so a thousand connections with one request at a time need little
# memory.
_FIRST_CHUNK_BYTES = 8 * 1024
_LARGEST_CHUNK_BYTES = 128 * 1024
# With less free space than this, another ``recv`` is not worthwhile.
_LEAST_SPACE_BYTES = 2 * 1024
# Larger frames that have not arrived completely are received into their own memory.
_OWN_MEMORY_BYTES = 16 * 1024
# Above this size, memory is mapped instead of allocated: pages cost nothing until bytes arrive, so
# a peer cannot make a node use or clear a lot of memory by announcing a large frame and never
# sending it. But new pages are expensive: filling a megabyte takes 600 µs of processor time in
# mapped memory, and 45 to 170 µs in memory that the allocator reuses.
_MAP_BYTES = 16 * 1024 * 1024


def _map(size: int) -> mmap.mmap:
    """``size`` bytes of new, private pages; shared ones would cost half as much again."""
    if sys.platform == "win32":
        return mmap.mmap(-1, size)
    return mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)


class FrameProtocol(asyncio.BufferedProtocol):
    """A connection for frames that consist of a 4-byte big-endian length and that many bytes.

    Subclasses override the ``on_*`` methods, all of which are called on the event loop.

    Attributes:
        max_frame_bytes: limit for incoming frames; raise it after authentication.
        paused: whether the transport's write buffer is above its high-water mark.
        partial_bytes: how much of an incomplete large frame has arrived.
        partial_since: the time (see ``_time``) at which the incomplete frame started to arrive,
            ``None`` between frames. The owner should drop peers whose frame stays incomplete for
            too long.
        transport: set from ``on_connected`` until ``on_disconnected``.
    """

    # Whether even the first frame of a read may be delayed to another loop iteration. True for
    # client connections, of which there may be thousands; false for connections between nodes.
    is_low_priority = False
    # Connections with the same key wait in one queue when the loop is busy; see ``TimeSlice``.
    queue_key: Hashable = None

    def __init__(self, max_frame_bytes: int = DEFAULT_MAX_FRAME_BYTES) -> None:
        self.max_frame_bytes = max_frame_bytes
        self.paused = False
        self.partial_since: float | None = None
        self.transport: asyncio.Transport | None = None
        self._loop: asyncio.AbstractEventLoop  # set by ``on_connected``
        self.time_slice: TimeSlice
        self._drain_waiters: list[asyncio.Future[None]] = []
        self._next_bytes: asyncio.Future[None] | None = None
        self._reading_paused = False
        # Complete frames are left in the chunk; nothing more is read until they have been
        # delivered.
        self._deferred = False
        self._closed = False
        # Bytes [_start, _end) of the chunk have arrived and not been delivered.
        self._chunk = memoryview(b"")
        self._start = 0
        self._end = 0
        self._next_chunk_bytes = _FIRST_CHUNK_BYTES
        self._chunk_is_small = False  # a read used at least half of its free space
        # The frame that is being received into its own memory.
        self._frame: memoryview | None = None
        self.partial_bytes = 0

    @property
    def is_closed(self) -> bool:
        """Whether either side has closed the connection, or begun to."""
        return self._closed

    # -- overridden by subclasses

    def on_connected(self) -> None:
        """The transport is available."""

    def on_disconnected(self, exc: Exception | None) -> None:
        """The connection has closed; ``None`` means without an error, by either side."""

    def on_frame(self, frame: memoryview) -> None:
        """One frame, without its length; writable, and owned by the receiver."""
        raise NotImplementedError

    def on_oversized(self, size: int) -> None:
        """The peer announced a frame with a ``size`` that is negative or over the limit.

        When this returns, the connection is aborted, since the start of the next frame is unknown.
        """

    def may_allocate(self, size: int) -> bool:
        """Whether a large frame gets memory from the allocator, instead of new pages."""
        return size <= _MAP_BYTES

    # -- sending

    def write(self, buffers: Sequence[Buffer]) -> int:
        """Send the buffers in order; they must not change afterwards. No-op after closing.

        Returns the number of bytes; 0 after closing.
        """
        transport = self.transport
        if transport is None or self._closed:
            return 0
        if len(buffers) == 1:
            transport.write(buffers[0])
            return len(buffers[0])
        transport.writelines(buffers)
        return sum(map(len, buffers))

    async def drain(self) -> None:
        """Wait until the write buffer is below its low-water mark.

        Raises:
            ConnectionResetError: the connection is closed.
        """
        if self._closed:
            raise ConnectionResetError("the connection is closed")
        if self.paused:
            waiter = asyncio.get_running_loop().create_future()
            self._drain_waiters.append(waiter)
            await waiter

    # -- receiving

    def next_bytes(self) -> asyncio.Future[None]:
        """Return a future that completes when the peer is next heard. Do not cancel it."""
        if self._next_bytes is None:
            self._next_bytes = asyncio.get_running_loop().create_future()
        return self._next_bytes

    def pause_reading(self) -> None:
        """Deliver no more frames until ``resume_reading``, not even those already received."""
        if not self._reading_paused:
            self._reading_paused = True
            self.partial_since = None  # from here on, the delay is ours
            if self.transport is not None and not self._closed:
                self.transport.pause_reading()

    def resume_reading(self) -> None:
        """Undo ``pause_reading``. The loop, not this call, delivers frames already received."""
        if self._reading_paused:
            self._reading_paused = False
            if self.transport is not None and not self._closed and not self._deferred:
                if self._frame is not None or self._end > self._start:
                    self._deferred = True  # or the end of the stream could overtake these bytes
                    self._loop.call_soon(self._resume_delivery, False)
                else:
                    self.transport.resume_reading()

    def close(self) -> None:
        """Send buffered data, then close. No more frames are delivered."""
        self._closed = True
        if self.transport is not None:
            self.transport.close()
        self._wake_drainers()

    def abort(self) -> None:
        """Close at once and drop buffered data."""
        self._closed = True
        if self.transport is not None:
            self.transport.abort()
        self._wake_drainers()

    # -- called by the transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        self._loop = asyncio.get_running_loop()
        self.time_slice = time_slice_of(self._loop)
        self.on_connected()

    def connection_lost(self, exc: Exception | None) -> None:
        self._closed = True
        self.transport = self._next_bytes = None
        self._frame, self.partial_bytes = None, 0
        self.partial_since = None
        self._wake_drainers()
        self.on_disconnected(exc)

    def pause_writing(self) -> None:
        self.paused = True

    def resume_writing(self) -> None:
        self.paused = False
        waiters, self._drain_waiters = self._drain_waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)

    def _wake_drainers(self) -> None:
        waiters, self._drain_waiters = self._drain_waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_exception(ConnectionResetError("the connection is closed"))

    def eof_received(self) -> bool:
        return False

    def get_buffer(self, sizehint: int) -> memoryview:
        if self._frame is not None:
            return self._frame[self.partial_bytes :]
        if len(self._chunk) - self._end < _LEAST_SPACE_BYTES:
            self._start_chunk()
        return self._chunk[self._end :]

    def buffer_updated(self, nbytes: int) -> None:
        if self._next_bytes is not None:
            self._next_bytes.set_result(None)
            self._next_bytes = None
        frame = self._frame
        if frame is None:
            self._end += nbytes
            if self._end == len(self._chunk) <= 2 * nbytes:
                self._chunk_is_small = True
            self._deliver_frames()
            return
        self.partial_bytes += nbytes
        # While reading is paused, a complete frame waits here. Nothing can arrive after it, because
        # ``get_buffer`` is not called again until reading resumes.
        if self.partial_bytes == len(frame):
            self._frame, self.partial_bytes = None, 0
            if self._reading_paused:
                self._keep_for_later(frame)
            elif (
                self.is_low_priority
                and len(frame) <= _LARGEST_CHUNK_BYTES  # not larger than a chunk
                and self.time_slice.is_over(was_served=False)
            ):
                self._keep_for_later(frame)
                self._yield_to_others(was_served=False)
            elif not self._closed:
                self.partial_since = None
                self.on_frame(frame)

    def _keep_for_later(self, frame: memoryview) -> None:
        """Put a frame with its own memory back, in front of the chunk."""
        chunk = memoryview(bytearray(4 + len(frame) + _LEAST_SPACE_BYTES))
        chunk[:4] = len(frame).to_bytes(4, "big")
        chunk[4 : 4 + len(frame)] = frame
        self._chunk, self._start, self._end = chunk, 0, 4 + len(frame)

    def _start_chunk(self) -> None:
        """Start a new chunk with the bytes that have not been delivered."""
        rest = self._chunk[self._start : self._end]
        size = self._next_chunk_bytes
        if self._chunk_is_small:
            size = min(2 * size, _LARGEST_CHUNK_BYTES)
        elif len(rest) < size // 4:  # otherwise the frames are of this size
            size = max(size // 2, _FIRST_CHUNK_BYTES)
        self._next_chunk_bytes, self._chunk_is_small = size, False
        # A paused reader may leave more than a chunk; an incomplete small frame must fit
        # completely.
        chunk = memoryview(bytearray(max(size, len(rest) + 2 * _LEAST_SPACE_BYTES)))
        chunk[: len(rest)] = rest
        self._chunk, self._start, self._end = chunk, 0, len(rest)

    def _deliver_frames(self, *, is_due: bool = False) -> None:
        """Deliver all complete frames in the chunk, unless that takes too long.

        If this connection ``is_due``, at least one frame is delivered.
        """
        was_served, may_wait = False, self.is_low_priority and not is_due
        while not self._closed and not self._reading_paused and not self._deferred:
            chunk, start = self._chunk, self._start
            arrived = self._end - start
            if arrived < 4:
                break
            size = _SIZE.unpack_from(chunk, start)[0]
            if not 0 <= size <= self.max_frame_bytes:
                self.on_oversized(size)
                self.abort()
                return
            if arrived < 4 + size:
                if size > _OWN_MEMORY_BYTES:
                    self._receive_directly(size)
                break
            if (was_served or may_wait) and self.time_slice.is_over(was_served=was_served):
                self._yield_to_others(was_served=was_served)
                return
            was_served = True
            # Advance first: the receiver may pause, close or raise.
            self._start = start + 4 + size
            self.partial_since = None
            self.on_frame(chunk[start + 4 : start + 4 + size])
            if self._start == self._end:
                return
        if self._closed or self._reading_paused or self._deferred or self.partial_since is not None:
            return
        if self._frame is not None or self._end > self._start:
            self.partial_since = self._time()

    def _time(self) -> float:
        """Seconds, by the clock of the owner that compares them with ``partial_since``."""
        return 0.0

    def _yield_to_others(self, *, was_served: bool) -> None:
        """Let other work run, then continue here."""
        if self.transport is not None and not self._closed and not self._reading_paused:
            self.transport.pause_reading()
        self._deferred = True
        self.partial_since = None  # the delay is ours
        self.time_slice.defer(
            self._resume_delivery,
            was_served=was_served,
            is_low_priority=self.is_low_priority,
            queue_key=self.queue_key,
        )

    def _resume_delivery(self, is_due: bool = True) -> None:
        self._deferred = False
        if self.transport is not None and not self._closed and not self._reading_paused:
            self.transport.resume_reading()
            self._deliver_frames(is_due=is_due)

    def _receive_directly(self, size: int) -> None:
        try:
            memory = unfilled(size) if self.may_allocate(size) else _map(size)
        except (OSError, MemoryError):
            # The error must not reach ``TimeSlice``, where other connections wait for their turn.
            _log.warning("closing a connection: there is no memory for its frame of %d bytes", size)
            self.abort()
            return
        frame = memoryview(memory)
        have = self._end - self._start - 4
        frame[:have] = self._chunk[self._start + 4 : self._end]
        self._start = self._end
        self._frame, self.partial_bytes = frame, have
