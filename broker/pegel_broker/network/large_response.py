"""Sends responses that are too large for the socket buffer, or whose records are still in files."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterable
from functools import partial

from pegel.protocol.framing import FrameProtocol
from pegel.protocol.pre_encoded import Chunks
from pegel.protocol.record_batch.kernel import HAS_KERNEL
from pegel.protocol.schema import Buffer, Stored
from pegel.runtime.networks.network import duplicate_socket
from pegel_broker.log.read.file_slice import FileSlice, SliceLostError
from pegel_broker.replication.partition.move_pace import MoveWork
from pegel_broker.replication.send_memory import LEAST_PIECE_BYTES, PIECE_BYTES, SendMemory

_log = logging.getLogger("pegel.broker")

# Sent in one turn of the event loop. Then others get their turn, including followers.
TURN_BYTES = 1 << 20
# The most stored batches that are checked in one turn, which takes well under a millisecond. A
# write with acks=all needs several turns, and waits for each of them.
TURN_BATCHES = 2_000 if HAS_KERNEL else 400
# If other work makes turns long, more batches are checked in each, to reach this rate. No broker
# appends that many, so a reader can always catch up.
BATCHES_PER_SECOND_MIN = 100_000
# A device that does not return the next piece within this time (seconds) hangs. The length of the
# response has already been sent, so an error cannot be reported: the connection is closed.
READ_TIMEOUT = 10.0
# Copying less than this takes no longer than handing it to a thread.
_DIRECT_BYTES_MIN = 256 << 10


class LargeResponse:
    """Writes the pieces of one response to a connection, no faster than its socket accepts them.

    This works with any transport: data in files is read piece by piece and written like the rest.
    Meanwhile the transport reports as soon as it has unsent data, and again when it has none. So
    ``send`` knows when the kernel has the last byte.

    Unchecked data in the page cache goes past a plain transport, directly to its socket. Once the
    socket is full, a small piece is written as usual, so that the transport waits for room.
    """

    def __init__(
        self,
        connection: FrameProtocol,
        pieces: Iterable[Buffer | Stored],
        memory: SendMemory,
        now: Callable[[], float],
        go_on: Callable[[], None],
        move_work: MoveWork | None = None,
    ) -> None:
        """``go_on`` must call ``send`` again after a wait for anything but the socket.

        ``move_work`` is given if the response is for a move, which has to leave time for clients.
        """
        self._move_work = move_work
        self._pause = 0.0 if move_work is None else move_work.pause()
        self._connection = connection
        self._pieces = deque(pieces)
        self._memory = memory
        self._go_on = go_on
        self._taken = 0  # sent of the first piece, if that is a slice
        self._unsent: Buffer | None = None  # read from a file, but not sent yet
        self._piece: memoryview | None = None  # borrowed buffer for the current write
        self._bytes_to_copy = 0  # bytes to write normally before sendfile is tried again
        self._now = now
        self._batches_left = TURN_BATCHES  # to check before the next pause
        self._has_made_chunk = False  # in this turn; making one is enough work for a turn
        self._waits = False
        self._timer: asyncio.TimerHandle | None = None
        # Bytes in memory: in the waiting pieces, and in total as counted in ``memory``.
        self._waiting = sum(len(p) for p in self._pieces if not isinstance(p, FileSlice | Chunks))
        self._held = 0
        assert connection.transport is not None
        connection.transport.set_write_buffer_limits(high=0)

    def send(self) -> bool:
        """Write what the socket accepts. True once the kernel has everything."""
        connection = self._connection
        if connection.transport is None or connection.transport.is_closing():
            return False
        if self._move_work is None:
            return self._send(connection.transport)
        began = self._now()
        if self._pause:
            self._begin_pause()
        is_sent = self._send(connection.transport)
        self._move_work.add(self._now() - began, since=began)
        return is_sent

    def _begin_pause(self) -> None:
        """Pause before the first records from a file.

        The bytes before those go out at once, or the follower would take the leader for busy.
        """
        pause, self._pause = self._pause, 0.0
        self._connection.write(self._next_in_memory())
        if self._pieces:
            self._waits = True
            self._timer = asyncio.get_running_loop().call_later(pause, self._resume)

    def _send(self, transport: asyncio.Transport) -> bool:
        connection = self._connection
        sent = size = 0
        self._has_made_chunk = False
        while self._pieces and not (connection.paused or self._waits):
            if sent >= TURN_BYTES or not self._batches_left or self._has_made_chunk:
                self._waits = True
                asyncio.get_running_loop().call_soon(self._next_turn, self._now())
                break
            buffers = self._next(transport)
            if buffers:
                size = sum(map(len, buffers))
                sent += size
                connection.write(buffers)
            if self._piece is not None and self._unsent is None:
                if not transport.get_write_buffer_size():
                    self._memory.give_back(self._piece)
                self._piece = None
        if self._pieces or connection.paused or self._waits:
            # The last write is kept in memory as a whole until the kernel has accepted its end.
            self._hold(self._waiting + self._unsent_memory() + (size if connection.paused else 0))
            return False
        self.close()
        return True

    def close(self) -> None:
        """The response was sent, or its connection is closed."""
        self._hold(0)
        for piece in self._pieces:
            if isinstance(piece, FileSlice):
                piece.close()
        self._pieces.clear()
        if self._timer is not None:
            self._timer.cancel()
        transport = self._connection.transport
        if transport is not None:
            transport.set_write_buffer_limits()

    def _unsent_memory(self) -> int:
        """A piece keeps its whole buffer in memory while it is being checked."""
        return 0 if self._unsent is None else memoryview(memoryview(self._unsent).obj).nbytes

    def _hold(self, size: int) -> None:
        self._memory.bytes += size - self._held
        self._held = size

    def _next(self, transport: asyncio.Transport) -> list[Buffer]:
        """The next piece of a slice, with the data in memory before and after it.

        The piece is left out while a device reads it or its check goes on, and if it is lost.
        So is a piece that is sent directly, which begins once the data before it is written.
        """
        buffers = self._next_in_memory()
        if self._pieces:
            stored = self._pieces[0]
            assert isinstance(stored, FileSlice | Chunks)
            if isinstance(stored, Chunks):
                data: Buffer | None = self._next_chunk(stored)
            elif self._may_send_directly(stored) and (
                buffers or self._send_directly(stored, transport)
            ):
                data = None
            else:
                data = self._next_of_file(stored)
            if data is not None:
                buffers.append(data)
                # Even a tiny write wakes the client, so combine them.
                buffers += self._next_in_memory()
        return buffers

    def _next_in_memory(self) -> list[Buffer]:
        """Everything up to the next slice."""
        pieces = self._pieces
        buffers: list[Buffer] = []
        while pieces and isinstance(pieces[0], bytes | bytearray | memoryview):
            buffers.append(pieces[0])
            pieces.popleft()
        self._waiting -= sum(map(len, buffers))
        return buffers

    def _next_chunk(self, chunks: Chunks) -> Buffer:
        data, self._has_made_chunk = chunks.take(), True
        if not chunks:
            self._pieces.popleft()
        return data

    def _next_of_file(self, stored: FileSlice) -> Buffer | None:
        try:
            data = self._unsent = self._unsent or self._read_piece(stored)
            if data is None:
                return None
            self._batches_left -= stored.check(self._taken, data, self._batches_left)
        except SliceLostError as lost:
            self._give_up(str(lost))
            return None
        if stored.checked_bytes < self._taken + len(data):
            return None
        self._unsent = None
        self._advance(stored, len(data))
        return data

    def _advance(self, stored: FileSlice, size: int) -> None:
        self._taken += size
        if self._taken == len(stored):
            self._taken = 0
            self._pieces.popleft()
            stored.close()

    def _may_send_directly(self, stored: FileSlice) -> bool:
        is_free = self._unsent is None and not self._bytes_to_copy
        return is_free and stored.is_unchecked and len(stored) - self._taken >= _DIRECT_BYTES_MIN

    def _send_directly(self, stored: FileSlice, transport: asyncio.Transport) -> bool:
        """Begin to send the rest of the slice without a copy. False if that is not possible."""
        try:
            if transport.get_write_buffer_size() or not stored.is_cached_from(self._taken):
                return False
        except SliceLostError:  # The read that follows ends the response.
            return False
        socket = duplicate_socket(transport)
        if socket is None:
            return False
        self._wait_for_disk()
        stored.send(self._taken, socket, partial(self._on_sent, stored))
        return True

    def _on_sent(self, stored: FileSlice, size: int) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if self._pieces:
            if self._taken + size < len(stored):
                # The socket is full. If it took nothing, sendfile may not work for this file.
                self._bytes_to_copy = LEAST_PIECE_BYTES if size else PIECE_BYTES
            self._advance(stored, size)
            self._waits = False
            self._go_on()

    def _read_piece(self, stored: FileSlice) -> Buffer | None:
        """Return the next piece if it is in the page cache; otherwise have the device read it."""
        most, self._bytes_to_copy = self._bytes_to_copy or PIECE_BYTES, 0
        size = min(most, self._memory.piece_bytes(), len(stored) - self._taken)
        self._piece = self._memory.take_piece(size)
        if stored.fill_nowait(self._taken, self._piece):
            return self._piece
        self._wait_for_disk()
        stored.read(self._taken, size, self._on_read)
        return None

    def _wait_for_disk(self) -> None:
        self._waits = True
        self._timer = asyncio.get_running_loop().call_later(
            READ_TIMEOUT, self._give_up, "the disk does not answer"
        )

    def _on_read(self, data: Buffer | SliceLostError) -> None:
        if self._timer is not None:
            self._timer.cancel()
        if not self._pieces:
            return  # the connection is closed
        if isinstance(data, SliceLostError):
            self._give_up(str(data))
        else:
            self._unsent = data
            self._resume()

    def _next_turn(self, paused_at: float) -> None:
        earned = int((self._now() - paused_at) * BATCHES_PER_SECOND_MIN)
        self._batches_left = max(TURN_BATCHES, earned)
        self._resume()

    def _resume(self) -> None:
        self._waits = False
        if self._pieces:
            self._go_on()

    def _give_up(self, reason: str) -> None:
        _log.warning("closing a connection in the middle of a response: %s", reason)
        self._waits = True
        self._connection.abort()
