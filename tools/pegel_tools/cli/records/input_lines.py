"""Reads the lines of an input that may be slow, as UTF-8."""

from __future__ import annotations

import asyncio
import codecs
import fcntl
import gzip
import os
import stat
import sys
import threading
import zlib
from collections.abc import Callable, Coroutine, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain, islice
from typing import NamedTuple

from pegel.config import MAX_BATCH_BYTES
from pegel.errors import PegelError, RecordTooLargeError
from pegel.producer.lines import ONE_PER_LINE, begins_indented_json
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.untrusted_text import Utf8Stream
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
_CHUNK_BYTES = 1 << 18
_CHUNKS_AHEAD = 4
# The limit is asked for only when a line is longer than this.
_LONG_LINE = 1 << 20


class DamagedFileError(PegelError):
    """Gzip has its checksum at the end, so the lines before this error may be wrong too."""


class Reading(NamedTuple):
    """How the bytes of an input become lines.

    Attributes:
        is_whole: all of the input counts as one line, and is not unpacked.
        keeps_ends: lines keep their ends, and a carriage return alone is one too.
        convert: replaces each line by exactly one other, so that lines keep their numbers.
        first_line: the lines before this one may be of any length.
        is_plain: whether a text of whole lines surely has no wrong one, except for its size or for
            being the first. That is much quicker to find out than what the records are.
    """

    encoding: str | None = None
    is_whole: bool = False
    keeps_ends: bool = False
    convert: Callable[[Iterable[list[bytes]]], Iterable[list[bytes]]] = iter
    first_line: int = 1
    is_plain: Callable[[bytes], bool] | None = None


def is_regular_file(source: int | str) -> bool:
    """Whether the input can be read twice."""
    try:
        return stat.S_ISREG(os.stat(source).st_mode)
    except OSError:  # reported when it is read
        return False


def is_packed(source: int | str) -> bool:
    return isinstance(source, str) and source.lower().endswith(".gz")


class InputLines:
    """Reads a file in a separate thread, as a terminal or pipe may be silent for a long time.

    It is a daemon thread, so that Ctrl-C does not have to wait for the end of a read.

    Args:
        source: a file descriptor, or a path; a file whose name ends in .gz is unpacked.
        longest_line: looks up how many bytes a line may have.
        peeks: leave the position of a regular file where it is.
        is_plain: if this holds for all text of the file, only its first lines are returned.
    """

    def __init__(
        self,
        source: int | str,
        reading: Reading,
        longest_line: Callable[[], Coroutine[None, None, int]] | None = None,
        *,
        peeks: bool = False,
        is_plain: Callable[[bytes], bool] | None = None,
    ) -> None:
        assert peeks or is_plain is None
        self._has_plain_lines = is_plain
        self._source, self._reading, self._peeks = source, reading, peeks
        self._longest_line = longest_line
        self._is_text = reading.encoding != BYTES and not reading.is_whole
        self._loop = asyncio.get_running_loop()
        self._chunks: asyncio.Queue[list[bytes] | Exception] = asyncio.Queue()
        self._room = threading.Semaphore(_CHUNKS_AHEAD)
        self._stopped = asyncio.Event()
        self._lines_read = 0
        self.is_plain = False  # known once ``next`` has returned
        self.count = 0  # lines returned by ``next``
        threading.Thread(target=self._read, name="stdin", daemon=True).start()

    @property
    def is_stopped(self) -> bool:
        return self._stopped.is_set()

    def stop(self) -> None:
        """End the input here, also for a caller that is waiting for more."""
        self._stopped.set()
        self._chunks.put_nowait([])

    async def pause(self, seconds: float) -> None:
        """Wait so long, or until the input is stopped."""
        with suppress(TimeoutError):
            async with time_limit(seconds):
                await self._stopped.wait()

    async def next(self) -> list[bytes]:
        """More complete lines, without line endings; empty at the end of the input.

        Raises:
            RecordTooLargeError: a line is longer than a record can be; the rest of it is not read.
            PegelError: the input cannot be read, is not text, or cannot be converted.
        """
        lines = await self._chunks.get()
        if self.is_stopped:
            return []
        if isinstance(lines, Exception):
            raise lines
        self._room.release()
        if not lines:
            self._chunks.put_nowait([])
        self.count += len(lines)
        return lines

    # -- on the thread

    def _read(self) -> None:
        def put(item: list[bytes] | Exception) -> None:
            self._loop.call_soon_threadsafe(self._chunks.put_nowait, item)

        with suppress(RuntimeError):  # the command has ended, and its loop is closed
            try:
                for lines in filter(None, self._lines()):
                    put(lines)
                    self._room.acquire()
                put([])
            except Exception as error:
                put(error)

    def _bytes(self) -> Iterator[bytes]:
        source = self._source
        try:
            if is_packed(source) and not self._reading.is_whole:
                with gzip.open(str(source)) as packed:
                    yield from iter(partial(packed.read, _CHUNK_BYTES), b"")
                return
            with open(source, "rb", buffering=0, closefd=isinstance(source, str)) as file:
                if not self._peeks:
                    _widen_pipe(file.fileno())
                    yield from iter(partial(os.read, file.fileno(), _CHUNK_BYTES), b"")
                    return
                position = file.tell()
                while chunk := os.pread(file.fileno(), _CHUNK_BYTES, position):
                    position += len(chunk)
                    yield chunk
        except (OSError, EOFError, zlib.error) as error:
            if isinstance(error, OSError) and error.strerror:
                raise PegelError(f"the input cannot be read: {error.strerror}") from None
            raise DamagedFileError(
                f"the file is damaged, or is not compressed with gzip: {error}"
            ) from None

    def _utf8(self) -> Iterator[bytes]:
        encoding = self._reading.encoding
        text = None if encoding == BYTES else Utf8Stream(encoding)
        try:
            for index, chunk in enumerate(chain(self._bytes(), [b""])):
                if self._is_text and not index:
                    _refuse_binary(chunk)
                yield chunk if text is None else text.feed(chunk)
        except UnicodeError as error:
            raise PegelError(
                f"the input cannot be read as text: {error}; give its encoding with --encoding, "
                f"such as utf-16-le or cp1252, or write it unchanged with --encoding {BYTES}"
            ) from None

    def _blocks(self) -> Iterator[bytes]:
        """Yield texts that end with a line end, or the whole input as it is."""
        reading = self._reading
        rest = bytearray()  # an incomplete line
        for data in self._utf8():
            end = 0 if reading.is_whole else data.rfind(b"\n") + 1
            if reading.keeps_ends:  # A line feed may follow a carriage return at the very end.
                end = max(end, data.rfind(b"\r", 0, -1) + 1)
            if end:
                yield b"".join([rest, memoryview(data)[:end]])
                rest.clear()
            rest += data[end:]
            if len(rest) > _LONG_LINE and self._lines_read + 1 < reading.first_line:
                rest[:] = b" "
            elif len(rest) > _LONG_LINE:
                self._check_length(rest)
        if reading.is_whole:
            yield bytes(rest)
        elif rest and not (self._is_text and is_end_mark(bytes(rest))):
            yield b"".join([rest, b"\n"])

    def _lines(self) -> Iterable[list[bytes]]:
        lines = self._reading.convert(map(self._split, self._blocks()))
        with suppress(PegelError):  # The lines will tell where that is.
            if self._has_plain_lines is not None and all(
                map(self._has_plain_lines, self._blocks())
            ):
                self.is_plain = True
                return islice(lines, 1)
        return lines

    def _check_length(self, line: bytearray) -> None:
        limit = MAX_BATCH_BYTES
        if self._longest_line is not None:
            limit = asyncio.run_coroutine_threadsafe(self._longest_line(), self._loop).result()
        if len(line) <= limit:
            return
        what = "the input" if self._reading.is_whole else f"line {self._lines_read + 1}"
        why = "the most that fits in a request"
        if limit < MAX_BATCH_BYTES:
            why = "which is far more than the topic's max.message.bytes allows for a record"
        advice = f"; {ONE_PER_LINE}" if self._is_text and line.startswith(b"[") else ""
        raise RecordTooLargeError(f"{what} is longer than {limit} bytes, {why}{advice}")

    def _split(self, text: bytes) -> list[bytes]:
        """Return the lines of a text that ends with a line end. Raises PegelError."""
        if self._reading.is_whole:
            return [text]
        if self._reading.keeps_ends:
            lines = text.splitlines(keepends=True)
            if codecs.BOM_UTF8[:1] in text:  # from files that were joined
                lines = [line.removeprefix(codecs.BOM_UTF8) for line in lines]
        else:
            lines = text.split(b"\n")
            lines.pop()
            if self._is_text and (b"\r" in text or codecs.BOM_UTF8[:1] in text):
                lines = without_marks(lines)
            elif b"\r" in text:
                lines = [line.removesuffix(b"\r") for line in lines]
        if self._is_text and not self._lines_read:
            _refuse_other_lines(lines, has_ends=self._reading.keeps_ends)
        self._lines_read += len(lines)
        return lines


def _widen_pipe(source: int) -> None:
    """Each read becomes a batch for each partition, and a pipe usually holds only 64 KiB."""
    if sys.platform == "linux":
        with suppress(OSError):  # It is no pipe, or the user's pipes have enough memory.
            fcntl.fcntl(source, fcntl.F_SETPIPE_SZ, 2 * _CHUNK_BYTES)


def _refuse_binary(start: bytes) -> None:
    if kind := compression_of(start):
        by_name = ", or give it as an argument, with a name that ends in .gz" * (kind == "gzip")
        raise _refusal(f"the input is compressed ({kind}): unpack it first{by_name}")
    if kind := binary_format_of(start):
        raise _refusal(f"the input is a {kind} file, which has no lines")


def _refuse_other_lines(first: list[bytes], *, has_ends: bool) -> None:
    """Raise PegelError if the first lines of a text show that a line is not a record."""
    if b"\0" in first[0]:
        raise _refusal(
            "the first line has zero bytes, so the input is not text in UTF-8: unpack an archive "
            "first, or give the encoding, such as --encoding utf-16-le"
        )
    if begins_indented_json(next((line for line in first if line.strip()), b"")):
        raise _refusal(f"the input is indented JSON, whose lines are no records: {ONE_PER_LINE}")
    if len(first) == 1 and b"\r" in first[0] and not has_ends:
        raise _refusal(
            "the lines of the input end with carriage returns, as on old Macs: convert them with "
            "tr '\\r' '\\n'"
        )


def _refusal(problem: str) -> PegelError:
    return PegelError(
        f"{problem}; --one-record writes all of it as one record, and --encoding {BYTES} writes "
        "each line as it is"
    )
