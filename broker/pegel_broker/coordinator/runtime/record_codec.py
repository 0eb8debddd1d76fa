"""Encodes keys and values of internal topics: an int16 version, then Kafka's own schema. Pure."""

from __future__ import annotations

import struct
from typing import Any

from pegel.protocol.compiler import struct_codec
from pegel.protocol.schema import Struct, StructType
from pegel.protocol.wire import Writer

# The maximum total number of array elements in one record.
MAX_ELEMENTS = 1_000_000
# Strings in these records have an int16 length. Current request versions allow longer strings.
STRING_MAX_BYTES = 32_767

_INT16 = struct.Struct(">h")
_DECODE_ERRORS = (struct.error, IndexError, ValueError, OverflowError)


class RecordError(ValueError):
    """The data is not a valid record of this topic."""


def is_too_long(text: str) -> bool:
    """Whether the string does not fit into a record."""
    return len(text.encode()) > STRING_MAX_BYTES


def encode(message: Struct, version: int, *, flexible: bool) -> bytes:
    writer = Writer(_INT16.pack(version))
    struct_codec(type(message), version, flexible).encode(message, writer)
    return writer.joined()


def version_of(data: bytes) -> int:
    """The version at the start of the data. Raises RecordError."""
    if len(data) < _INT16.size:
        raise RecordError("a record without a version")
    version: int = _INT16.unpack_from(data)[0]
    return version


def decode(cls: StructType, data: bytes, *, newest: int, flexible_from: int) -> Any:
    """Decode ``data`` as an instance of ``cls``. Raises RecordError.

    ``newest`` is the highest version that is accepted.
    """
    version = version_of(data)
    if not 0 <= version <= newest:
        raise RecordError(f"{cls.__name__} has no version {version}")
    try:
        codec = struct_codec(cls, version, version >= flexible_from)
        message, end = codec.decode(memoryview(data), 2, MAX_ELEMENTS)
    except _DECODE_ERRORS as error:
        raise RecordError(f"{cls.__name__}: {error}") from None
    if end > len(data):
        raise RecordError(f"{cls.__name__} ends beyond the end of its record")
    return message
