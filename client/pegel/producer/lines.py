"""Converts lines of text to columns of records: plain lines, lines with a key, lines of JSON."""

from __future__ import annotations

import base64
import binascii
import json
from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple

from pegel.errors import PegelError
from pegel.protocol.record_batch.kernel import cut_lines
from pegel.text.parsing.times import parse_date, to_milliseconds
from pegel.text.parsing.typed_json import Typed, elements, members

Headers = Sequence[tuple[str, bytes | None]]


class WrongLineError(PegelError):
    """A line cannot be converted to a record; ``line`` counts from 1."""

    def __init__(self, line: int, why: str) -> None:
        super().__init__(f"line {line} {why}")
        self.line, self.why = line, why


class Columns(NamedTuple):
    """Records, one list per field; ``None`` for a field that none of them has."""

    values: list[bytes | None]
    keys: list[bytes | None] | None
    headers: list[Headers] | None
    partitions: list[int | None] | None = None
    timestamps: list[int | None] | None = None

    def of(self, indexes: Sequence[int]) -> Columns:
        """Only the records at these indexes."""
        return Columns(
            [self.values[i] for i in indexes],
            self.keys and [self.keys[i] for i in indexes],
            self.headers and [self.headers[i] for i in indexes],
            None,
            self.timestamps and [self.timestamps[i] for i in indexes],
        )


# What `pegel consume --json` prints.
_FIELDS = {
    "topic",
    "partition",
    "offset",
    "timestamp",
    "key",
    "key_base64",
    "value",
    "value_base64",
    "headers",
}
ONE_PER_LINE = (
    "to get one line for each element of an array, use jq -c '.[]' (for objects, jq -c .)"
)
# Takes lines, and how many came before them. Raises WrongLineError.
Split = Callable[[list[bytes], int], Columns]


class PlainLines:
    """The value is the whole line, or what follows the first separator.

    An empty line is an empty value; if a key is required, it is skipped.
    """

    def __init__(self, separator: bytes | None, headers: Headers) -> None:
        self._separator, self._headers = separator, headers

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        if self._separator is None:
            return Columns(list(lines), None, self._same_headers(len(lines)))
        keys, values, lacking = cut_lines(lines, self._separator)
        if lacking:
            for number, (line, key) in enumerate(zip(lines, keys, strict=True), before + 1):
                if key is None and line.strip():
                    why = f"has no {self._separator.decode()!r} between key and value"
                    raise WrongLineError(number, why)
            keys = [key for key in keys if key is not None]
            values = [value for value in values if value is not None]
        return Columns(values, keys, self._same_headers(len(values)))

    def _same_headers(self, count: int) -> list[Headers] | None:
        return [self._headers] * count if self._headers else None


class JsonLines:
    """Each line is an object: ``key``, ``value``, ``headers``, ``partition``, ``timestamp``.

    Strings are taken as they are, ``null`` means no value (a tombstone), and anything else is
    written exactly as typed, except for whitespace: digits, names and escapes stay unchanged.
    ``value_base64`` and the like contain bytes that are not text; ``timestamp`` is a date or
    milliseconds since 1970. So the output of ``pegel consume --json`` is read back unchanged, into
    the same partitions. ``topic`` and ``offset``, which say where a record was, are ignored; any
    other field is rejected, because it would be lost. Empty lines are skipped.
    """

    def __init__(self, headers: Headers) -> None:
        self._headers = tuple(headers)

    def __call__(self, lines: list[bytes], before: int) -> Columns:
        keys: list[bytes | None] = []
        values: list[bytes | None] = []
        headers: list[Headers] = []
        partitions: list[int | None] = []
        timestamps: list[int | None] = []
        for number, line in enumerate(lines, before + 1):
            if not line or line.isspace():
                continue
            try:
                record = _record(_text(line))
                if not record.keys() & {"value", "value_base64", "key", "key_base64"}:
                    raise ValueError('it has neither "value" nor "key"')
                if unknown := record.keys() - _FIELDS:
                    raise ValueError(f"no record has {', '.join(map(repr, sorted(unknown)))}")
                partitions.append(_number(record, "partition"))
                timestamps.append(_time(record))
                keys.append(_field(record, "key"))
                values.append(_field(record, "value"))
                headers.append((*_headers(record.get("headers")), *self._headers))
            except (ValueError, TypeError, binascii.Error) as error:
                advice = "" if before or values else _advice(line)  # only for the first record
                why = str(error).partition("; ")[0] if advice else error  # without other advice
                raise WrongLineError(number, f"is not a record in JSON: {why}{advice}") from None
        return Columns(
            values,
            keys if any(key is not None for key in keys) else None,
            headers if any(headers) else None,
            partitions if any(p is not None for p in partitions) else None,
            timestamps if any(t is not None for t in timestamps) else None,
        )


def begins_indented_json(line: bytes) -> bool:
    """Whether ``line`` looks like the first of a JSON document that has several lines."""
    text = line.strip()
    is_open_array = text.startswith(b"[{") and text.endswith(b"},")
    return is_open_array or b"".join(text[:100].split()) in {b"[", b"{", b"[{"}


def _advice(line: bytes) -> str:
    """What to do about JSON that was not meant to describe a record."""
    if begins_indented_json(line) or line.lstrip().startswith(b"["):
        return f"; {ONE_PER_LINE}, and leave out --json-lines"
    try:
        found = json.loads(line)
    except (ValueError, RecursionError):
        return ""
    if isinstance(found, dict) and found and found.keys() <= _FIELDS:
        return ""
    return "; to write each line as a record's value, leave out --json-lines"


def _text(line: bytes) -> str:
    try:
        return line.decode()
    except UnicodeDecodeError as error:
        raise ValueError(
            f"byte {error.start + 1} is not UTF-8; give its encoding with --encoding, "
            "such as cp1252"
        ) from None


def _record(text: str) -> dict[str, object]:
    """The members of an object; nested objects are lists of pairs, as in JSON.

    Python's parser is several times as fast as ``members``, but loses how numbers were typed: a
    line is parsed with ``members`` only if it contains some that are to be written.
    """
    if text.lstrip().startswith("["):
        members(text)  # This refuses an array without parsing it, which would take much memory.
    try:
        record = _once(json.loads(text, object_pairs_hook=list))
        written = [record.get("value"), record.get("key")]
        written += [value for _, value in _header_pairs(record.get("headers"))]
        if all(type(value) in _TEXTS for value in written):
            return record
    except (ValueError, TypeError, RecursionError):
        pass  # reported more clearly below
    record = dict(_once(members(text)))
    headers = record.get("headers")
    if isinstance(headers, Typed) and headers.source[0] == "{":
        record["headers"] = members(headers.source)
    elif isinstance(headers, Typed) and headers.source[0] == "[":
        record["headers"] = [
            members(e.source) if isinstance(e, Typed) else e for e in elements(headers.source)
        ]
    return record


_TEXTS = (str, bytes, type(None))


def _once(pairs: object) -> dict[str, object]:
    """The members of an object. A duplicate is an error: nobody knows which one was meant."""
    if not isinstance(pairs, list) or not all(isinstance(pair, tuple) for pair in pairs):
        raise TypeError("it is not an object")
    found = dict(pairs)
    if len(found) < len(pairs):
        names = [name for name, _ in pairs]
        raise ValueError(f"{next(n for n in names if names.count(n) > 1)!r} occurs twice")
    return found


def _number(record: Mapping[str, object], name: str) -> int | None:
    """A number from 0; ``None`` if it is missing, null, or -1 (printed for records without one)."""
    value = record.get(name)
    shown = value.source if isinstance(value, Typed) else repr(value)
    if value is None or shown == "-1":
        return None
    if not (shown.isascii() and shown.isdigit() and len(shown) < 20 and int(shown) < 1 << 63):
        least = "a number from 0 up" if name == "partition" else "in milliseconds since 1970"
        raise ValueError(f"{name} must be {least}, not {shown[:40]}")
    return int(shown)


def _time(record: Mapping[str, object]) -> int | None:
    """Like ``_number``, but a string is a date.

    A number may be in seconds, and a record dated 1970 because of that would soon be deleted by
    retention. Only the output of ``pegel consume``, which has an offset, is certain to be in
    milliseconds.
    """
    text = record.get("timestamp")
    if isinstance(text, str):
        return max(0, parse_date(text))
    time = _number(record, "timestamp")
    return time if time is None or record.get("offset") is not None else to_milliseconds(time)


def _field(record: Mapping[str, object], name: str) -> bytes | None:
    encoded = record.get(f"{name}_base64")
    if encoded is not None:
        if not isinstance(encoded, str):
            raise TypeError(f"{name}_base64 is not a string")
        return base64.b64decode(encoded, validate=True)
    return _written(record.get(name))


def _written(value: object) -> bytes | None:
    if value is None:
        return None
    try:
        return (value.compact if isinstance(value, Typed) else str(value)).encode()
    except UnicodeEncodeError:
        raise ValueError("it contains half of a character (a lone surrogate)") from None


def _headers(headers: object) -> list[tuple[str, bytes | None]]:
    return [
        (name, value if isinstance(value, bytes) else _written(value))
        for name, value in _header_pairs(headers)
    ]


def _header_pairs(headers: object) -> list[tuple[str, object]]:
    """From ``{"name": "value"}``, or a list of ``{"name": …, "value": …}``; names may repeat."""
    if headers is None:
        return []
    if not isinstance(headers, list):
        raise TypeError("headers must be an object or a list")
    found: list[tuple[str, object]] = []
    for header in headers:
        if isinstance(header, tuple):
            found.append(header)
            continue
        fields = _once(header) if isinstance(header, list) else {}
        name = fields.get("name")
        if not isinstance(name, str):
            raise TypeError('a header in a list must be {"name": …, "value": …}')
        encoded = "value_base64" in fields
        found.append((name, _field(fields, "value") if encoded else fields.get("value")))
    return found
