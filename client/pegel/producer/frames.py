"""Writes the producer's requests and reads their responses, without a struct for each partition.

The generated codecs cannot be compiled, and would take a fifth of the time of a waiting ``send``.
The layouts are those of ``ProduceRequest`` and ``ProduceResponse``; a test compares both ways in
every version. A topic is given as the request has it: its id from ``TOPIC_IDS_FROM`` on, and its
encoded name before.
"""

from __future__ import annotations

import struct
from typing import Any, Final

from pegel.producer.batch import BatchResult, ProducerBatch
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import DECODE_ERRORS, MAX_RESPONSE_ELEMENTS, request_head
from pegel.protocol.compiler import struct_codec
from pegel.protocol.errors import ProtocolError
from pegel.protocol.messages.produce import NodeEndpoint, PartitionProduceResponse
from pegel.protocol.schema import Buffer, StructType
from pegel.protocol.wire import Writer, read_unsigned_varint

PRODUCE_KEY: Final = int(ApiKey.PRODUCE)
TOPIC_IDS_FROM: Final = 13
_LOG_START_FROM: Final = 5
_ERROR_DETAILS_FROM: Final = 8
_FLEXIBLE_FROM: Final = 9
_ENDPOINTS_FROM: Final = 10
_ENDPOINTS_TAG: Final = 0

_int16: Final = struct.Struct(">h").pack
_int32: Final = struct.Struct(">i").pack
_acks_and_timeout: Final = struct.Struct(">hi").pack
_read_int32: Final = struct.Struct(">i").unpack_from
# A partition's index, error code, base offset and log append time.
_read_result: Final = struct.Struct(">ihqq").unpack_from
_RESULT_BYTES: Final = 22


def write_request(
    topics: dict[bytes, list[ProducerBatch]],
    version: int,
    correlation_id: int,
    client_id: str | None,
    transactional_id: str | None,
    acks: int,
    timeout_ms: int,
) -> list[Buffer]:
    """Return the frame of a request for encoded batches.

    Raises:
        ValueError: a number does not fit into its field.
    """
    is_flexible = version >= _FLEXIBLE_FROM
    no_tags = b"\0" if is_flexible else b""
    try:
        writer = Writer(request_head(PRODUCE_KEY, version, correlation_id, client_id) + no_tags)
        _put_string(
            writer, None if transactional_id is None else transactional_id.encode(), is_flexible
        )
        writer.buffer += _acks_and_timeout(acks, timeout_ms)
        writer.put_length(len(topics), is_flexible)
        for topic, batches in topics.items():
            if version >= TOPIC_IDS_FROM:
                writer.buffer += topic
            else:
                _put_string(writer, topic, is_flexible)
            writer.put_length(len(batches), is_flexible)
            for batch in batches:
                writer.buffer += _int32(batch.partition)
                writer.put_records(batch.encoded, is_flexible)
                writer.buffer += no_tags
            writer.buffer += no_tags
        writer.buffer += no_tags
    except struct.error as error:
        raise ValueError(f"a number does not fit into ProduceRequest: {error}") from None
    return writer.finish()  # type: ignore[return-value]  # the batches are in memory


def _put_string(writer: Writer, text: bytes | None, is_flexible: bool) -> None:
    length = -1 if text is None else len(text)
    if is_flexible:
        writer.put_length(length, compact=True)
    else:
        writer.buffer += _int16(length)
    if text:
        writer.buffer += text


class Answers:
    """A response. ``results`` has each partition's position or refusal, by topic and partition."""

    __slots__ = ("endpoints", "results", "throttle_time_ms")

    def __init__(self) -> None:
        self.results: dict[tuple[str, int], BatchResult | PartitionProduceResponse] = {}
        self.throttle_time_ms = 0
        self.endpoints: list[NodeEndpoint] = []


def read_response(frame: memoryview, version: int, names: dict[bytes, str]) -> Answers:
    """Decode a response. ``names`` has the name of each topic in the request.

    Raises:
        ProtocolError: bytes that are not a valid response.
    """
    try:
        return _Reader(frame.tobytes(), version).response(names)
    except DECODE_ERRORS as error:
        raise ProtocolError(f"ProduceResponse v{version}: {error}") from None


class _Reader:
    __slots__ = ("_at", "_data", "_is_flexible", "_version")

    def __init__(self, data: bytes, version: int) -> None:
        self._data = data
        self._at = 4  # after the correlation id
        self._version = version
        self._is_flexible = version >= _FLEXIBLE_FROM

    def response(self, names: dict[bytes, str]) -> Answers:
        answers = Answers()
        self._tags()
        for _ in range(self._count()):
            topic = self._take(16 if self._version >= TOPIC_IDS_FROM else self._string_size())
            name = names.get(topic, "")
            for _partition in range(self._count()):
                index, error_code, offset, time = _read_result(self._data, self._at)
                if error_code:
                    answers.results[name, index] = self._struct(PartitionProduceResponse)
                else:
                    answers.results[name, index] = BatchResult(offset, time)
                    self._skip_partition()
            self._tags()
        answers.throttle_time_ms = _read_int32(self._data, self._at)[0]
        self._at += 4
        self._tags(answers.endpoints if self._version >= _ENDPOINTS_FROM else None)
        if self._at != len(self._data):
            raise ProtocolError(f"{len(self._data)} bytes instead of {self._at}")
        return answers

    def _skip_partition(self) -> None:
        self._at += _RESULT_BYTES + (8 if self._version >= _LOG_START_FROM else 0)
        if self._version >= _ERROR_DETAILS_FROM:
            for _ in range(self._count()):  # the errors of records, with index and message
                self._at += 4
                self._skip_string()
                self._tags()
            self._skip_string()
        self._tags()

    def _tags(self, endpoints: list[NodeEndpoint] | None = None) -> None:
        """Skip tagged fields, except for the ``endpoints`` of new leaders."""
        if not self._is_flexible:
            return
        for _ in range(self._varint()):
            tag, size = self._varint(), self._varint()
            end = self._at + size
            if endpoints is not None and tag == _ENDPOINTS_TAG:
                endpoints += [self._struct(NodeEndpoint) for _node in range(self._count())]
                if self._at > end:
                    raise ProtocolError("a tagged field is larger than its size")
            self._at = end

    def _struct(self, cls: StructType) -> Any:
        decode = struct_codec(cls, self._version, self._is_flexible).decode
        found, self._at = decode(memoryview(self._data), self._at, MAX_RESPONSE_ELEMENTS)
        return found

    def _skip_string(self) -> None:
        size = self._string_size()
        self._at += max(size, 0)

    def _count(self) -> int:
        count = self._varint() - 1 if self._is_flexible else self._fixed(4)
        if not 0 <= count <= MAX_RESPONSE_ELEMENTS:
            raise ProtocolError(f"an array of {count} elements")
        return count

    def _string_size(self) -> int:
        """Return -1 for null."""
        return self._varint() - 1 if self._is_flexible else self._fixed(2)

    def _fixed(self, size: int) -> int:
        return int.from_bytes(self._take(size), signed=True)

    def _varint(self) -> int:
        value = self._data[self._at]
        if value < 0x80:
            self._at += 1
        else:
            value, self._at = read_unsigned_varint(memoryview(self._data), self._at)
        return value

    def _take(self, size: int) -> bytes:
        if not 0 <= size <= len(self._data) - self._at:
            raise ProtocolError(f"a field of {size} bytes at position {self._at}")
        self._at += size
        return self._data[self._at - size : self._at]
