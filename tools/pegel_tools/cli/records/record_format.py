"""``pegel consume --format``, with kcat's placeholders."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pegel.types import ConsumerBatch

_TOKEN = re.compile(r"(%.?|\\x[0-9a-fA-F]{2}|\\.?)", re.DOTALL)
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


def _headers(batch: ConsumerBatch, index: int) -> bytes:
    return b",".join(
        os.fsencode(name) + b"=" + (b"NULL" if value is None else value)
        for name, value in batch.headers[index]
    )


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
    "%h": _headers,
}
_PLACEHOLDERS = (*_OF_VALUE, *_OF_KEY, *_OF_RECORD)


class RecordFormat:
    """Fills the placeholders of a format string, and adds no line end. Raises ValueError."""

    def __init__(self, text: str) -> None:
        self._parts = [_parse(token) for token in _TOKEN.split(text) if token]
        if not any(isinstance(part, str) for part in self._parts):
            raise ValueError(r"there is no placeholder, as in '%k %s\n'; for JSON, use --json")

    def apply(
        self, batch: ConsumerBatch, keys: Sequence[bytes | None], values: Sequence[bytes | None]
    ) -> bytes:
        """Format the first records of the batch, which have these keys and values."""

        def column(part: str | bytes) -> list[bytes]:
            if isinstance(part, bytes):
                return [part] * len(values)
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
    if token[0] in "%\\":
        raise ValueError(rf"{token} is not one of {' '.join([*_PLACEHOLDERS, *_ESCAPES])} \xNN")
    return os.fsencode(token)
