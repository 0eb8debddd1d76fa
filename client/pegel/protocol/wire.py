"""Reads and writes single values: the helpers that generated codecs call.

``b`` is the frame, ``p`` a position in it.
"""

from __future__ import annotations

import codecs
import struct
import sys
import uuid
from array import array
from collections.abc import Sequence
from typing import Any, Final, NoReturn, cast

from pegel.protocol.errors import ProtocolError, TooManyElementsError
from pegel.protocol.schema import NULL_UUID, Buffer, Records, Stored

# Smaller record buffers are copied into the frame: an additional buffer costs more than the copy.
COPY_BELOW: Final = 1024

# More ``cheap`` 64-bit numbers than this stay packed: a list of them takes five times the memory.
LISTED_NUMBERS_MAX: Final = 10_000

# C clients send names in any encoding. As in Kafka, a byte that is not UTF-8 becomes U+FFFD, which
# takes three bytes. A string above this length might then not fit into a response, and is refused.
LENIENT_STRING_MAX: Final = (2**15 - 1) // 3
NAME_ERRORS: Final = "pegel.names"  # the ``errors`` of ``decode`` that does this

_int32: Final = struct.Struct(">i").pack
_write_int32: Final = struct.Struct(">i").pack_into
_BUFFERS: Final = (bytearray, memoryview, bytes)  # a check is slow for each type that fails


def _replace_unless_long(error: UnicodeError) -> tuple[str, int]:
    if not isinstance(error, UnicodeDecodeError) or len(error.object) > LENIENT_STRING_MAX:
        raise error
    return error.object[error.start :].decode(errors="replace"), len(error.object)


codecs.register_error(NAME_ERRORS, _replace_unless_long)


def cheap_elements(count: int) -> int:
    """As how many elements an array of so many ``cheap`` numbers counts."""
    return (count + 15) // 16


def read_int64s(b: memoryview, p: int, count: int) -> Sequence[int]:
    """Read an array of ``cheap`` 64-bit numbers, whose size has been checked."""
    numbers = array("q")
    numbers.frombytes(b[p : p + count * numbers.itemsize])
    if sys.byteorder == "little":
        numbers.byteswap()
    return numbers if count > LISTED_NUMBERS_MAX else numbers.tolist()


class Writer:
    """Builds a frame that starts with ``head``; large record buffers are not copied into it."""

    __slots__ = ("_done", "buffer")

    def __init__(self, head: bytes = b"") -> None:
        self.buffer = bytearray(head)
        self._done: list[Buffer | Stored] = []

    def put_length(self, length: int, compact: bool) -> None:
        """Write the length of an array or of records; -1 means null."""
        if compact:
            _append_varint(self.buffer, length + 1)
        else:
            self.buffer += _int32(length)

    def put_records(self, records: Records, compact: bool) -> None:
        """Write their size, as a varint if ``compact``, and then the records."""
        if records is None:
            self.put_length(-1, compact)
            return
        pieces = (records,) if isinstance(records, _BUFFERS) else records
        size = 0
        for piece in pieces:
            size += len(piece)
        self.put_length(size, compact)
        for piece in pieces:
            if len(piece) < COPY_BELOW and isinstance(piece, _BUFFERS):
                self.buffer += piece
            else:
                self.put_large(piece)

    def put_large(self, data: Buffer | Stored) -> None:
        self._done += (self.buffer, data)
        self.buffer = bytearray()

    def finish(self) -> list[Buffer | Stored]:
        """The pieces of the frame, with its size in the first four bytes."""
        done = self._done
        if self.buffer:
            done.append(self.buffer)
        first = done[0]
        assert isinstance(first, bytearray)
        size = 0
        for piece in done:
            size += len(piece)
        _write_int32(first, 0, size - 4)
        return done

    def joined(self) -> bytes:
        """Everything that was written, for data that is not a frame and is all in memory."""
        return b"".join([*cast("list[Buffer]", self._done), self.buffer])


def read_unsigned_varint(b: memoryview, p: int) -> tuple[int, int]:
    """An unsigned varint with at most five bytes and 32 bits, and the position after it."""
    byte = b[p]
    p += 1
    if byte < 0x80:
        return byte, p
    value = byte & 0x7F
    for shift in (7, 14, 21, 28):
        byte = b[p]
        p += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            if value > 0xFFFFFFFF:
                break
            return value, p
    raise ProtocolError("a varint of more than 32 bits")


def unsigned_varint(value: int) -> bytearray:
    """``value`` (not negative) as a varint."""
    out = bytearray()
    _append_varint(out, value)
    return out


def _append_varint(out: bytearray, value: int) -> None:
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)


# Topic ids are repeated in every request, and creating a UUID costs more than the rest of a topic.
_MAX_KNOWN_UUIDS = 4096
_known_uuids: Final[dict[bytes, uuid.UUID]] = {bytes(16): NULL_UUID}


def uuid_of(data: bytes) -> uuid.UUID:
    """The UUID for 16 bytes; usually one object per id, which is fastest to compare."""
    value = _known_uuids.get(data)
    if value is None:
        value = uuid.UUID(bytes=data)
        if len(_known_uuids) >= _MAX_KNOWN_UUIDS:
            _known_uuids.clear()
        _known_uuids[data] = value
    return value


def _refuse_size(size: int, remaining: int) -> NoReturn:
    raise ProtocolError(f"{size} bytes announced, {remaining} remain")


def _refuse_count(count: int, remaining: int) -> NoReturn:
    raise ProtocolError(f"an array of {count} elements, {remaining} bytes remain")


def refuse_elements() -> NoReturn:
    raise TooManyElementsError("more array elements than one message may have")


HELPERS: dict[str, Any] = {
    "ProtocolError": ProtocolError,
    "pack": struct.pack,
    "unpack_from": struct.unpack_from,
    "unsigned_varint": unsigned_varint,
    "read_unsigned_varint": read_unsigned_varint,
    "known_uuid": _known_uuids.get,
    "uuid_of": uuid_of,
    "refuse_size": _refuse_size,
    "refuse_count": _refuse_count,
    "refuse_elements": refuse_elements,
}
