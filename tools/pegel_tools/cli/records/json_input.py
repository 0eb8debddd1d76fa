"""Reads many lines of JSON at once, field by field, for ``pegel produce --json-lines``.

``JsonLines`` defines the format and words its errors. It gets all lines that are invalid or
unusual, so this module has to recognize only what is certainly valid.
"""

from __future__ import annotations

import re
from base64 import b64decode
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from operator import attrgetter
from typing import Annotated, Any

import msgspec
from msgspec import Raw
from msgspec.json import Decoder, Encoder

from pegel.producer.lines import Columns, Headers, JsonLines, WrongLineError
from pegel.text.parsing.times import parse_date

_ABSENT = Raw(b"")
_QUOTE = ord('"')
_EPOCH, _MILLISECOND = datetime.fromtimestamp(0, UTC), timedelta(milliseconds=1)
_DATE_WITH_ZONE = re.compile(r"2\d{3}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)", re.A)


class _Line(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, gc=False):
    """The fields of a line as they were typed, so that numbers keep their digits."""

    topic: Raw = _ABSENT
    partition: Raw = _ABSENT
    offset: Raw = _ABSENT
    timestamp: Raw = _ABSENT
    key: Raw = _ABSENT
    key_base64: Raw = _ABSENT
    value: Raw = _ABSENT
    value_base64: Raw = _ABSENT
    headers: Raw = _ABSENT


class _Header(msgspec.Struct, gc=False):
    name: str
    value: str


# Other numbers may be seconds or microseconds.
_Milliseconds = Annotated[int, msgspec.Meta(ge=10**11, lt=10**13)]
_Partition = Annotated[int, msgspec.Meta(ge=0, lt=2**31)]
_compact = partial(msgspec.json.format, indent=-1)
_encoder = Encoder()
_line, _text = Decoder(_Line).decode, Decoder(str).decode
_texts = Decoder(list[str]).decode
_optional_texts = Decoder(list[str | None]).decode
_partitions = Decoder(list[_Partition | None]).decode
_times = Decoder(list[_Milliseconds | str | None]).decode
_header_lists = Decoder(list[dict[str, str] | list[_Header]]).decode


class BulkJsonLines(JsonLines):
    """Gives the same records and errors as ``JsonLines``, several times as fast."""

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        if len(lines) > 1:
            with suppress(ValueError, RecursionError, msgspec.MsgspecError, WrongLineError):
                return self._usual(lines)
        return super().__call__(lines, before)

    def _usual(self, lines: list[bytes]) -> Columns:
        compact: list[Any] = list(map(_compact, filter(None, lines)))
        records = list(map(_line, compact))
        written = _encoder.encode_lines(records)
        written.decode()  # msgspec does not check the UTF-8 of what it leaves as typed
        if len(written) != sum(map(len, compact)) + len(records):
            raise ValueError("a field occurs twice")

        def column(name: str) -> list[Raw]:
            return list(map(attrgetter(name), records))

        keys, values = column("key"), column("value")
        if not all(values) and not all(
            r.value or r.key or r.value_base64 or r.key_base64 for r in records
        ):
            raise ValueError("a line has neither a value nor a key")
        return Columns(
            _data(values, column("value_base64")) or [None] * len(records),
            _data(keys, column("key_base64")),
            self._header_column(column("headers")),
            _unless_null(_partitions(_array(column("partition")))),
            _unless_null(_milliseconds(_times(_array(column("timestamp"))))),
        )

    def _header_column(self, column: list[Raw]) -> list[Headers] | None:
        typed = _as_bytes(column)
        distinct = list(set(typed) - {b""})
        found = _text_headers(distinct)
        if found is None:
            lines = [b'{"value":null,"headers":%b}' % text for text in distinct]
            found = JsonLines(())(lines, 0).headers or [()] * len(lines)
        if self._headers:
            found = [(*headers, *self._headers) for headers in found]
        known = dict(zip([b"", *distinct], [self._headers, *found], strict=True))
        headers = list(map(known.__getitem__, typed))
        return headers if any(headers) else None


def _as_bytes(column: list[Raw]) -> list[bytes]:
    return b"\n".join(column).split(b"\n")  # compact JSON has no line breaks


def _array(column: list[Raw]) -> bytes:
    """Return a JSON array of the fields, with null for the absent ones."""
    if not any(column):
        return b"[]"
    return b"[%b]" % b",".join(column if all(column) else [raw or b"null" for raw in column])


def _unless_null(column: list[Any]) -> list[Any] | None:
    return column if any(item is not None for item in column) else None


def _data(column: list[Raw], in_base64: list[Raw]) -> list[bytes | None] | None:
    """Return the keys or values: strings without their quotes, and anything else as typed."""
    found: list[bytes | None]
    try:
        found = list(map(str.encode, _texts(_array(column))))
    except msgspec.ValidationError:
        found = [
            None
            if not text or text == b"null"
            else _text(text).encode()
            if text[0] == _QUOTE
            else text
            for text in _as_bytes(column)
        ]
    if any(in_base64):
        encoded = _optional_texts(_array(in_base64))
        found = [
            data if text is None else b64decode(text, validate=True)
            for data, text in zip(found or [None] * len(column), encoded, strict=True)
        ]
    return _unless_null(found)


def _text_headers(typed: list[bytes]) -> list[Headers] | None:
    """Return the headers of each record, or None unless all are plain text."""
    array = b"[%b]" % b",".join(typed)
    try:
        found = _header_lists(array)
    except msgspec.ValidationError:
        return None
    if _encoder.encode(found) != array:  # a name may have been dropped because it occurs twice
        return None
    return [
        tuple(zip(each, map(str.encode, each.values())))  # noqa: B905
        if isinstance(each, dict)
        else tuple([(header.name, header.value.encode()) for header in each])
        for each in found
    ]


def _milliseconds(times: list[Any]) -> list[int | None]:
    if str not in set(map(type, times)):
        return times
    known = {time: _date(time) if type(time) is str else time for time in set(times)}
    return list(map(known.__getitem__, times))


def _date(text: str) -> int:
    if _DATE_WITH_ZONE.fullmatch(text):
        return (datetime.fromisoformat(text) - _EPOCH) // _MILLISECOND
    return max(0, parse_date(text))
