"""Reads the lines of an input that may be slow, as UTF-8."""

from __future__ import annotations

import asyncio
import os
import threading

from pegel.runtime.untrusted_text import Utf8Stream

# The encoding for data that is not text.
BYTES = "bytes"
_CHUNK_BYTES = 1 << 20
_CHUNKS_AHEAD = 4


class InputLines:
    """Reads a file in a separate thread, as a terminal or pipe may be silent for a long time.

    It is a daemon thread, so that Ctrl-C does not have to wait for the end of a read.
    With ``whole``, all of the input counts as one line.
    """

    def __init__(self, fd: int, encoding: str | None, *, whole: bool = False) -> None:
        self._fd, self.is_whole = fd, whole
        self._text = None if encoding == BYTES else Utf8Stream(encoding)
        self._loop = asyncio.get_running_loop()
        self._chunks: asyncio.Queue[bytes | OSError] = asyncio.Queue()
        self._room = threading.Semaphore(_CHUNKS_AHEAD)
        # The pieces received so far of an incomplete line.
        self._rest: list[bytes] = []
        self._rest_size = 0
        self._stopped = False
        self.count = 0  # lines returned by ``next``
        threading.Thread(target=self._read, name="stdin", daemon=True).start()

    def _read(self) -> None:
        chunk: bytes | OSError = b"start"
        while chunk and not isinstance(chunk, OSError):
            self._room.acquire()
            try:
                chunk = os.read(self._fd, _CHUNK_BYTES)
            except OSError as error:
                chunk = error
            try:
                self._loop.call_soon_threadsafe(self._chunks.put_nowait, chunk)
            except RuntimeError:
                return  # the command has ended

    def stop(self) -> None:
        """End the input here, also for a caller that is waiting for more."""
        self._stopped = True
        self._chunks.put_nowait(b"")

    async def next(self) -> list[bytes]:
        """More complete lines, without line endings; empty at the end of the input.

        Raises:
            RecordTooLargeError: a line is longer than a record can be; the rest of it is not read.
            PegelError: the input cannot be read, or is not text.
        """
        from pegel.config import MAX_BATCH_BYTES
        from pegel.errors import PegelError, RecordTooLargeError

        while True:
            chunk = await self._chunks.get()
            if self._stopped:
                return []
            if isinstance(chunk, OSError):
                raise PegelError(f"the input cannot be read: {chunk.strerror or chunk}")
            self._room.release()
            if not chunk:
                self._chunks.put_nowait(b"")
            data = self._as_utf8(chunk)
            first, *lines = [data] if self.is_whole else data.split(b"\n")
            self._rest.append(first)
            self._rest_size += len(first)
            if self._rest_size > MAX_BATCH_BYTES:
                what = "the input" if self.is_whole else f"line {self.count + 1}"
                raise RecordTooLargeError(
                    f"{what} is longer than {MAX_BATCH_BYTES} bytes, "
                    "the most that fits in a request"
                )
            if lines:
                lines.insert(0, b"".join(self._rest))
                self._rest = [lines.pop()]
                self._rest_size = len(self._rest[0])
            if not chunk:
                last, self._rest, self._text = b"".join(self._rest), [], None
                lines += [last] if last or (self.is_whole and not self.count) else []
            if lines or not chunk:
                self.count += len(lines)
                return lines if self.is_whole else [line.removesuffix(b"\r") for line in lines]

    def _as_utf8(self, chunk: bytes) -> bytes:
        from pegel.errors import PegelError

        if self._text is None:
            return chunk
        try:
            return self._text.feed(chunk)
        except UnicodeError as error:
            raise PegelError(
                f"the input cannot be read as text: {error}; give its encoding with --encoding, "
                f"such as utf-16-le or cp1252, or write it unchanged with --encoding {BYTES}"
            ) from None
