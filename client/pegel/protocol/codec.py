"""Encodes and decodes declared messages, with functions compiled for each struct and version.

Interpreting the declarations for each message would spend most of the time on finding out which
fields a version has. Instead, the first use of a struct in a version generates two Python
functions for exactly that layout (with one ``struct`` call for consecutive fixed-size fields),
which are cached.

Every count and length in the data is checked against the remaining bytes *before* anything is
allocated, and the number of elements in one message is limited, so the frame size bounds the
memory. Whatever bytes arrive, the result is a message or one ``ProtocolError``.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from typing import Final, NamedTuple, TypeVar

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.compiler import MAX_TAGGED_FIELDS, ReadArray, stepwise_encoder, struct_codec
from pegel.protocol.errors import ProtocolError, TooManyElementsError
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.schema import Buffer, Message, Stored
from pegel.protocol.wire import NAME_ERRORS, Writer, read_unsigned_varint

# A request is decoded and handled in one event loop iteration, which should take at most about 100
# ms, at up to 10 µs per element. Requests that clients make for all of their partitions at once are
# cheaper per element. Pegel's own client puts up to 4,000 partitions into one request: if each has
# a different topic, these are 8,000 elements.
MAX_REQUEST_ELEMENTS: Final = 10_000
MORE_REQUEST_ELEMENTS: Final[dict[int, int]] = {
    ApiKey.PRODUCE: 30_000,
    ApiKey.FETCH: 15_000,
    ApiKey.LIST_OFFSETS: 30_000,
    ApiKey.METADATA: 30_000,
    ApiKey.OFFSET_COMMIT: 30_000,
    ApiKey.OFFSET_FETCH: 30_000,
    ApiKey.OFFSET_FOR_LEADER_EPOCH: 30_000,
    ApiKey.ADD_PARTITIONS_TO_TXN: 30_000,
    ApiKey.TXN_OFFSET_COMMIT: 30_000,
    ApiKey.DESCRIBE_PRODUCERS: 30_000,
    ApiKey.DESCRIBE_TOPIC_PARTITIONS: 30_000,
    # A million producer ids, which count a sixteenth each. When a Flink sink with pooled ids
    # starts, it sends every producer id that its topics know.
    ApiKey.LIST_TRANSACTIONS: 64_000,
    ApiKey.CONSUMER_GROUP_HEARTBEAT: 30_000,  # the numbers of partitions hardly count
    ApiKey.WRITE_SHARE_GROUP_STATE: 30_000,
}
MAX_RESPONSE_ELEMENTS: Final = 5_000_000

M = TypeVar("M", bound=Message)

_DECODE_ERRORS = (ProtocolError, struct.error, IndexError, ValueError, OverflowError)
_HEADER_SIZE: Final = 10
_read_header: Final = struct.Struct(">hhih").unpack_from
_read_int32: Final = struct.Struct(">i").unpack_from
# With room for the size of the frame.
_request_head: Final = struct.Struct(">4xhhih").pack
_response_head: Final = struct.Struct(">4xi").pack
_new_tuple: Final = tuple.__new__  # The constructor of a named tuple would be an interpreted call.


class RequestHeader(NamedTuple):
    """The header of a request frame; ``body_offset`` is in bytes from the start of the frame."""

    api_key: int
    api_version: int
    correlation_id: int
    client_id: str | None
    body_offset: int


class _Layout:
    """All that is needed for one version of a message. Looking up each part would cost more."""

    __slots__ = ("decode", "encode", "has_tags", "kind")

    def __init__(self, kind: type[Message], version: int) -> None:
        self.kind = kind
        self.encode, self.decode = struct_codec(kind, version)
        # Whether the header has tagged fields. That of an ApiVersions response never has.
        is_exception = kind is RESPONSES[ApiKey.API_VERSIONS]
        self.has_tags = version >= kind.flexible_from and not is_exception


_layouts: Final[dict[tuple[type[Message], int], _Layout]] = {}
# The layouts of the requests that have been received, by API key and version in one number.
_received: Final[dict[int, _Layout]] = {}


def _layout(kind: type[Message], version: int) -> _Layout:
    layout = _layouts.get((kind, version))
    if layout is None:
        layout = _layouts[kind, version] = _Layout(kind, version)
    return layout


def _request_layout(api_key: int, version: int) -> _Layout | None:
    """Return None for an unknown API or version."""
    key = (api_key << 16) + version
    layout = _received.get(key) if version >= 0 else None
    if layout is None:
        info = APIS.get(api_key)
        if info is not None and info.min_version <= version <= info.max_version:
            layout = _received[key] = _layout(REQUESTS[api_key], version)
    return layout


def encode_request(
    message: Message, version: int, correlation_id: int, client_id: str | None
) -> list[Buffer]:
    """Encode a request frame, including its size, as buffers to be written in order.

    Raises:
        ValueError: a number does not fit into its field.
    """
    cls = type(message)
    name = b"" if client_id is None else client_id.encode()
    length = -1 if client_id is None else len(name)
    writer = Writer(_request_head(cls.api_key, version, correlation_id, length) + name)
    layout = _layout(cls, version)
    if layout.has_tags:
        writer.buffer.append(0)  # no tagged fields
    try:
        layout.encode(message, writer)
    except struct.error as error:
        raise ValueError(f"a number does not fit into {cls.__name__}: {error}") from None
    return writer.finish()  # type: ignore[return-value]  # records in requests are in memory


def read_request_header(frame: memoryview) -> RequestHeader:
    """Read the header of a request (the frame starts after the size).

    If this process does not know the API or version, reads only the part that all versions have in
    common, so that the caller can name it in an error.

    Raises:
        ProtocolError: the frame is too short, or its client id is not UTF-8.
    """
    if len(frame) < _HEADER_SIZE:
        raise ProtocolError(
            f"a request of {len(frame)} bytes: its header alone has {_HEADER_SIZE} (is this a "
            "client of Kafka's protocol?)"
        )
    try:
        api_key, version, correlation_id, length = _read_header(frame)
        position = _HEADER_SIZE
        client_id: str | None = None
        if length >= 0:
            if position + length > len(frame):
                raise ProtocolError("client id runs past the end of the frame")
            client_id = str(frame[position : position + length], "utf-8", NAME_ERRORS)
            position += length
        elif length != -1:
            raise ProtocolError("client id has a negative length")
        layout = _request_layout(api_key, version)
        if layout is not None and layout.has_tags:
            position = skip_tagged_fields(frame, position) if frame[position] else position + 1
    except (struct.error, UnicodeDecodeError, IndexError) as error:
        raise ProtocolError(f"bad request header: {error}") from None
    return _new_tuple(RequestHeader, (api_key, version, correlation_id, client_id, position))


def skip_tagged_fields(frame: memoryview, position: int) -> int:
    count, position = read_unsigned_varint(frame, position)
    if count > MAX_TAGGED_FIELDS:
        raise ProtocolError(f"{count} tagged fields, at most {MAX_TAGGED_FIELDS} are read")
    for _ in range(count):
        _, position = read_unsigned_varint(frame, position)
        size, position = read_unsigned_varint(frame, position)
        position += size
        if position > len(frame):
            raise ProtocolError("a tagged field runs past the end of the frame")
    return position


def decode_request(
    header: RequestHeader, frame: memoryview, read: ReadArray | None = None
) -> Message:
    """Decode the body of a request.

    Raises:
        TooManyElementsError: the request is beyond the limit, which the error names.
        ProtocolError: unknown API or version, or bytes that are not a valid request.
    """
    api_key, version, _, _, position = header
    layout = _request_layout(api_key, version)
    if layout is None:
        info = APIS.get(api_key)
        if info is None:
            raise ProtocolError(f"unknown API key {api_key}")
        raise ProtocolError(f"{info.name} has no version {version}")
    cls, max_elements = layout.kind, max_request_elements(api_key)
    try:
        # Extra bytes after a request are ignored, as in Kafka: when librdkafka requests the
        # metadata of all topics, it leaves three bytes of an array's length there.
        message: Message = layout.decode(frame, position, max_elements, read)[0]
    except TooManyElementsError:
        raise TooManyElementsError(
            f"{cls.__name__} v{version}: more array elements than the limit of {max_elements:,}; "
            "send several smaller requests"
        ) from None
    except _DECODE_ERRORS as error:
        raise ProtocolError(f"{cls.__name__} v{version}: {error}") from None
    return message


def max_request_elements(api_key: int) -> int:
    """The maximum number of array elements in one request, including nested ones."""
    return MORE_REQUEST_ELEMENTS.get(api_key, MAX_REQUEST_ELEMENTS)


def encode_response(
    message: Message, version: int, correlation_id: int, max_structs: int = MAX_RESPONSE_ELEMENTS
) -> list[Buffer | Stored]:
    """Encode a response frame, including its size, as pieces to be sent in order.

    ``Stored`` records are included as they are; the first piece is never one.

    Raises:
        ManyStructsError: the response's arrays have more than about ``max_structs`` structs.
    """
    layout, writer = _layout(type(message), version), Writer(_response_head(correlation_id))
    if layout.has_tags:
        writer.buffer.append(0)  # no tagged fields
    layout.encode(message, writer, max_structs)
    return writer.finish()


def encode_response_stepwise(
    message: Message, version: int, correlation_id: int
) -> tuple[Writer, Iterator[None]]:
    """Begin to encode a response with many structs. After the last step, finish the writer."""
    cls = type(message)
    writer, is_flexible = Writer(_response_head(correlation_id)), version >= cls.flexible_from
    if _layout(cls, version).has_tags:
        writer.buffer.append(0)  # no tagged fields
    return writer, stepwise_encoder(cls, version, is_flexible)(message, writer)


def read_correlation_id(frame: memoryview) -> int:
    """The correlation id of a response frame.

    Raises:
        ProtocolError: the frame has fewer than four bytes.
    """
    if len(frame) < 4:
        raise ProtocolError("a response without a correlation id")
    correlation_id: int = _read_int32(frame)[0]
    return correlation_id


def decode_response(response_type: type[M], version: int, frame: memoryview) -> M:
    """Decode the response in a frame (including correlation id, excluding size).

    Raises:
        ProtocolError: bytes that are not a valid response.
    """
    position, layout = 4, _layout(response_type, version)
    if layout.has_tags:
        try:
            position = skip_tagged_fields(frame, position) if frame[position] else position + 1
        except IndexError:
            raise ProtocolError("a response without its header") from None
    message: M
    try:
        message, position = layout.decode(frame, position, MAX_RESPONSE_ELEMENTS, None)
        if position != len(frame):
            raise ProtocolError(f"{len(frame) - position} bytes after its end")
    except _DECODE_ERRORS as error:
        raise ProtocolError(f"{response_type.__name__} v{version}: {error}") from None
    return message
