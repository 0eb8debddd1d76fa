"""Finds the schema of a key or value: Confluent's wire format. Pure.

Serializers that use a schema registry write a zero byte and the schema id in four bytes before the
data; for Protobuf, followed by the position of the message in its file. Alternatively, a record
header contains a one, the GUID of the schema in sixteen bytes, and that position:
https://docs.confluent.io/platform/current/schema-registry/fundamentals/serdes-develop/
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple
from uuid import UUID

from pegel.types import Headers

KEY_HEADER, VALUE_HEADER = "__key_schema_id", "__value_schema_id"
_NUMBER, _NUMBER_END = 0, 5
_GUID, _GUID_END = 1, 17


class Framed(NamedTuple):
    """``schema`` is an id or a GUID; for Protobuf, ``body`` starts with the message's position."""

    schema: int | str
    body: bytes


class FramingError(ValueError):
    """The position of the message is invalid."""


def framed(data: bytes | None, headers: Headers = (), header: str = "") -> Framed | None:
    """Parse a key or value; ``header`` is the name of the header that may identify its schema.

    Returns None if the data was written without a registry.
    """
    if data is None:
        return None
    if (told := _last(headers, header)) is not None:
        found = _guid(told) or _number_before(told)
        return found and Framed(found.schema, found.body + data)
    return _number_before(data)


def joined(data: bytes, headers: Headers, header: str) -> bytes:
    """Return the data, prefixed with the header's schema identifier if any. See ``split``."""
    return (_last(headers, header) or b"") + data


def split(data: bytes) -> Framed | None:
    """Like ``framed``, for data that is expected to have a schema: it may start with a GUID."""
    return _number_before(data) or _guid(data)


def identifier(data: bytes) -> bytes:
    """The bytes at the start that identify the schema, if the data has one."""
    return data[: _GUID_END if data.startswith(b"\1") else _NUMBER_END]


def _last(headers: Headers, header: str) -> bytes | None:
    for name, told in reversed(headers):
        if name == header and told is not None:
            return told
    return None


def _guid(told: bytes) -> Framed | None:
    if len(told) < _GUID_END or told[0] != _GUID:
        return None
    return Framed(str(UUID(bytes=told[1:_GUID_END])), told[_GUID_END:])


def _number_before(data: bytes) -> Framed | None:
    if len(data) < _NUMBER_END or data[0] != _NUMBER:
        return None
    number = int.from_bytes(data[1:_NUMBER_END], "big")
    # No schema has the id 0, and a small number in eight bytes, a common form of keys, starts like
    # this.
    return Framed(number, data[_NUMBER_END:]) if number else None


def frame(schema: int) -> bytes:
    """Return the prefix for data that is written with this schema id."""
    return bytes([_NUMBER]) + schema.to_bytes(_NUMBER_END - 1, "big")


def place_bytes(place: Sequence[int]) -> bytes:
    """The inverse of ``message_place``."""
    if list(place) == [0]:
        return b"\0"
    return b"".join(map(_varint, (len(place), *place)))


def _varint(number: int) -> bytes:
    """A zigzag varint of a number that is not negative."""
    left, found = number << 1, bytearray()
    while left > 0x7F:
        found.append(left & 0x7F | 0x80)
        left >>= 7
    return bytes([*found, left])


def message_place(body: bytes) -> tuple[list[int], bytes]:
    """The position of the message in its file, from the outermost level in; and the message data.

    Raises:
        FramingError: the position is invalid.
    """
    count, at = _number(body, 0)
    if count == 0:  # short for the first message in the file
        return [0], body[at:]
    if not 0 < count <= len(body):
        raise FramingError("the schema has no message at this index")
    place = []
    for _ in range(count):
        index, at = _number(body, at)
        place.append(index)
    return place, body[at:]


def _number(data: bytes, at: int) -> tuple[int, int]:
    """A zigzag varint, and the position after it."""
    found = 0
    for shift in range(0, 35, 7):
        if at >= len(data):
            break
        found |= (data[at] & 0x7F) << shift
        at += 1
        if data[at - 1] < 0x80:
            return (found >> 1) ^ -(found & 1), at
    raise FramingError("the schema has no message at this index")
