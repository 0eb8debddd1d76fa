"""Reads the lines of an input that may be slow, as UTF-8."""

from __future__ import annotations

import asyncio
import gzip
import os
import threading
import zlib
from collections.abc import Iterator
from contextlib import suppress
from functools import partial

from pegel.producer.lines import ONE_PER_LINE, begins_indented_json
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.untrusted_text import Utf8Stream
from pegel_tools.cli.records.csv_input import CsvRows
from pegel_tools.line_files import (
    binary_format_of,
    compression_of,
    is_end_mark,
    without_marks,
)

# The encoding for data that is not text.
BYTES = "bytes"
# The name for standard input among files.
STANDARD_INPUT = "-"
_CHUNK_BYTES = 1 << 20
_CHUNKS_AHEAD = 4


class InputLines:
    """Reads a file in a separate thread, as a terminal or pipe may be silent for a long time.

    It is a daemon thread, so that Ctrl-C does not have to wait for the end of a read.

    Args:
        source: a file descriptor, or a path; a file whose name ends in .gz is unpacked.
        whole: all of the input counts as one line, and is not unpacked.
        csv: the lines of a row are joined, as by ``CsvRows``.
    """

    def __init__(
        self, source: int | str, encoding: str | None, *, whole: bool = False, csv: bool = False
    ) -> None:
        self._source, self.is_whole = source, whole
        self._text = None if encoding == BYTES else Utf8Stream(encoding)
        self._rows = CsvRows() if csv else None
        self._loop = asyncio.get_running_loop()
        self._chunks: asyncio.Queue[bytes | Exception] = asyncio.Queue()
        self._room = threading.Semaphore(_CHUNKS_AHEAD)
        # The pieces received so far of an incomplete line.
        self._rest: list[bytes] = []
        self._rest_size = 0
        self._stopped = asyncio.Event()
        self._has_begun = False
        self._is_text = encoding != BYTES and not whole
        self._lines_read = 0
        self.count = 0  # lines returned by ``next``
        threading.Thread(target=self._read, name="stdin", daemon=True).start()

    def _read(self) -> None:
        with suppress(RuntimeError):  # the command has ended, and its loop is closed
            try:
                for chunk in self._read_chunks():
                    self._loop.call_soon_threadsafe(self._chunks.put_nowait, chunk)
                    self._room.acquire()
                self._loop.call_soon_threadsafe(self._chunks.put_nowait, b"")
            except (OSError, EOFError, zlib.error) as error:
                self._loop.call_soon_threadsafe(self._chunks.put_nowait, error)

    def _read_chunks(self) -> Iterator[bytes]:
        source = self._source
        if isinstance(source, int):
            yield from iter(partial(os.read, source, _CHUNK_BYTES), b"")
            return
        is_packed = source.lower().endswith(".gz") and not self.is_whole
        with gzip.open(source) if is_packed else open(source, "rb", buffering=0) as file:
            yield from iter(partial(file.read, _CHUNK_BYTES), b"")

    @property
    def is_stopped(self) -> bool:
        return self._stopped.is_set()

    def stop(self) -> None:
        """End the input here, also for a caller that is waiting for more."""
        self._stopped.set()
        self._chunks.put_nowait(b"")

    async def pause(self, seconds: float) -> None:
        """Wait so long, or until the input is stopped."""
        with suppress(TimeoutError):
            async with time_limit(seconds):
                await self._stopped.wait()

    async def next(self) -> list[bytes]:
        """More complete lines, without line endings; empty at the end of the input.

        Raises:
            RecordTooLargeError: a line is longer than a record can be; the rest of it is not read.
            PegelError: the input cannot be read, or is not text.
        """
        while lines := await self._next_lines():
            if rows := lines if self._rows is None else self._rows.feed(lines):
                self.count += len(rows)
                return rows
        if self._rows is not None and not self.is_stopped:
            self._rows.end()
        return []

    async def _next_lines(self) -> list[bytes]:
        from pegel.config import MAX_BATCH_BYTES
        from pegel.errors import PegelError, RecordTooLargeError

        while True:
            chunk = await self._chunks.get()
            if self.is_stopped:
                return []
            if isinstance(chunk, OSError) and chunk.strerror:
                raise PegelError(f"the input cannot be read: {chunk.strerror}")
            if isinstance(chunk, Exception):
                raise PegelError(f"the file is damaged, or is not compressed with gzip: {chunk}")
            self._room.release()
            if not chunk:
                self._chunks.put_nowait(b"")
            if self._is_text and not self._has_begun:
                _refuse_binary(chunk)
            self._has_begun = True
            data = self._as_utf8(chunk)
            first, *lines = [data] if self.is_whole else data.split(b"\n")
            self._rest.append(first)
            self._rest_size += len(first)
            if self._rest_size > MAX_BATCH_BYTES:
                what = "the input" if self.is_whole else f"line {self._lines_read + 1}"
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
                if self._is_text and is_end_mark(last):
                    last = b""
                lines += [last] if last or (self.is_whole and not self._lines_read) else []
            if lines or not chunk:
                return self._finished(lines)

    def _finished(self, lines: list[bytes]) -> list[bytes]:
        """Count the lines, and remove their endings. Raises PegelError."""
        if self._is_text:
            lines = without_marks(lines)
            if lines and not self._lines_read:
                _refuse_other_lines(lines)
        elif not self.is_whole:
            lines = [line.removesuffix(b"\r") for line in lines]
        self._lines_read += len(lines)
        return lines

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


def _refuse_binary(start: bytes) -> None:
    if kind := compression_of(start):
        by_name = ", or give it as an argument, with a name that ends in .gz" * (kind == "gzip")
        raise _refusal(f"the input is compressed ({kind}): unpack it first{by_name}")
    if kind := binary_format_of(start):
        raise _refusal(f"the input is a {kind} file, which has no lines")


def _refuse_other_lines(first: list[bytes]) -> None:
    """Raise PegelError if the first lines of a text show that a line is not a record."""
    if b"\0" in first[0]:
        raise _refusal(
            "the first line has zero bytes, so the input is not text in UTF-8: unpack an archive "
            "first, or give the encoding, such as --encoding utf-16-le"
        )
    if begins_indented_json(next((line for line in first if line.strip()), b"")):
        raise _refusal(f"the input is indented JSON, whose lines are no records: {ONE_PER_LINE}")
    if len(first) == 1 and b"\r" in first[0]:
        raise _refusal(
            "the lines of the input end with carriage returns, as on old Macs: convert them with "
            "tr '\\r' '\\n'"
        )


def _refusal(problem: str) -> Exception:
    from pegel.errors import PegelError

    return PegelError(
        f"{problem}; --one-record writes all of it as one record, and --encoding {BYTES} writes "
        "each line as it is"
    )
