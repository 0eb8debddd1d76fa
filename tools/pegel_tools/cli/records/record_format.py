"""``pegel consume --format``, with kcat's placeholders."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from functools import lru_cache
from typing import TYPE_CHECKING

from pegel.text.untrusted_text import visible

if TYPE_CHECKING:
    from pegel.types import ConsumerBatch

_LAST_SECOND = 253_402_000_000  # shortly before the year 10000
_TOKEN = re.compile(r"(%d\{|%.?|\\x[0-9a-fA-F]{2}|\\.?)", re.DOTALL)
_ESCAPES = {
    "%%": b"%",
    r"\"": b'"',
    r"\n": b"\n",
    r"\r": b"\r",
    r"\t": b"\t",
    r"\0": b"\0",
    "\\\\": b"\\",
}


def _length(data: bytes | None) -> int:
    return -1 if data is None else len(data)


def joined_headers(headers: Sequence[tuple[str, bytes | None]]) -> bytes:
    return b",".join(
        os.fsencode(name) + b"=" + (b"NULL" if value is None else value) for name, value in headers
    )


def escaped(data: bytes) -> bytes:
    """For a terminal: control characters, and bytes that are not UTF-8, become escapes."""
    return visible(data.decode(errors="backslashreplace")).encode()


def readable_time(timestamp: int) -> str:
    """Return the local time in ISO 8601, or the number if it is no date."""
    seconds, milliseconds = divmod(timestamp, 1000)
    if timestamp < 0 or seconds > _LAST_SECOND:
        return str(timestamp)
    time, zone = _local_second(seconds)
    return f"{time}.{milliseconds:03}{zone}"


@lru_cache(maxsize=1024)
def _local_second(seconds: int) -> tuple[str, str]:
    text = datetime.fromtimestamp(seconds, UTC).astimezone().isoformat()
    return text[:19], text[19:]


_OF_VALUE: dict[str, Callable[[bytes | None], bytes]] = {
    "%s": lambda data: data or b"",
    "%v": lambda data: data or b"",  # as in rpk
    "%S": lambda data: b"%d" % _length(data),
    "%R": lambda data: _length(data).to_bytes(4, signed=True),
}
_OF_KEY = {"%k": _OF_VALUE["%s"], "%K": _OF_VALUE["%S"]}
_OF_RECORD: dict[str, Callable[[ConsumerBatch, int], bytes]] = {
    "%t": lambda batch, _: batch.topic.encode(),
    "%p": lambda batch, _: b"%d" % batch.partition,
    "%o": lambda batch, index: b"%d" % batch.offsets[index],
    "%T": lambda batch, index: b"%d" % batch.timestamps[index],
    "%d": lambda batch, index: readable_time(batch.timestamps[index]).encode(),
    "%h": lambda batch, index: joined_headers(batch.headers[index]),
}
_PLACEHOLDERS = (*_OF_VALUE, *_OF_KEY, *_OF_RECORD)


class RecordFormat:
    """Fills the placeholders of a format string, and adds no line end. Raises ValueError."""

    def __init__(self, text: str) -> None:
        self._parts = [_parse(token) for token in _TOKEN.split(text) if token]
        if not any(isinstance(part, str) for part in self._parts):
            raise ValueError(r"there is no placeholder, as in '%k %s\n'; for JSON, use --json")

    def apply(
        self,
        batch: ConsumerBatch,
        keys: Sequence[bytes | None],
        values: Sequence[bytes | None],
        *,
        is_terminal: bool = False,
    ) -> bytes:
        """Format the first records of the batch, which have these keys and values."""

        def column(part: str | bytes) -> list[bytes]:
            if isinstance(part, bytes):
                return [part] * len(values)
            return list(map(escaped, filled(part))) if is_terminal else filled(part)

        def filled(part: str) -> list[bytes]:
            if part in _OF_VALUE:
                return list(map(_OF_VALUE[part], values))
            if part in _OF_KEY:
                return list(map(_OF_KEY[part], keys))
            return [_OF_RECORD[part](batch, index) for index in range(len(values))]

        return b"".join(map(b"".join, zip(*map(column, self._parts), strict=True)))


def _parse(token: str) -> str | bytes:
    """Return a placeholder as it is, and anything else as the bytes to print."""
    if token in _PLACEHOLDERS:
        return token
    if token in _ESCAPES:
        return _ESCAPES[token]
    if token.startswith(r"\x") and token[2:]:
        return bytes.fromhex(token[2:])
    if token == "%d{":
        raise ValueError("%d takes no layout: it prints the time in ISO 8601, and %T milliseconds")
    if token[0] in "%\\":
        raise ValueError(rf"{token} is not one of {' '.join([*_PLACEHOLDERS, *_ESCAPES])} \xNN")
    return os.fsencode(token)
