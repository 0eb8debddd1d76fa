"""Repeats a request for one partition with other records or another offset, without its codecs.

Such requests differ only in that part, and their acknowledgements in three numbers at most. So the
codecs encode an example of each once, and a template keeps the bytes around what changes.
"""

from __future__ import annotations

import struct
from typing import Any, Final

from pegel.protocol.codec import decode_response, encode_request, encode_response
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from pegel.protocol.messages.produce import (
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pegel.protocol.schema import Buffer, Message
from pegel.protocol.wire import COPY_BELOW, unsigned_varint

# From these versions on, the messages have all numbers and names that a template expects.
PRODUCE_FROM: Final = 5
COMMIT_FROM: Final = 7

_HEAD: Final = struct.Struct(">ihhi")  # size, API key, version and correlation id
_HEAD_BYTES: Final = 12
_pack_head: Final = _HEAD.pack
_OFFSETS: Final = struct.Struct(">qqq")  # base offset, log append time and log start offset
_OFFSETS_BYTES: Final = 24
_unpack_offsets: Final = _OFFSETS.unpack_from
_pack_position: Final = struct.Struct(">qi").pack  # offset and leader epoch
_pack_int32: Final = struct.Struct(">i").pack
_SMALL_LENGTHS: Final = [bytes(unsigned_varint(size + 1)) for size in range(COPY_BELOW)]
# So large that the encoder leaves it in a buffer of its own.
_EXAMPLE_RECORDS: Final = bytes(COPY_BELOW)
_EXAMPLE_NUMBER: Final = -2  # shows where in a frame its field is


class Template:
    """Stands in for ``encode_request`` and ``decode_response``, for one request."""

    def __init__(self, request: Message, version: int) -> None:
        self.api_key, self.version = request.api_key, version

    def encode(self, content: Any, correlation_id: int) -> list[Buffer]:
        raise NotImplementedError

    def decode(self, frame: memoryview) -> Message:
        """The result may be an object that the next call returns again, with other values."""
        raise NotImplementedError


class ProduceTemplate(Template):
    """For a request with one partition. The content is that partition's records.

    Attributes:
        acknowledgement: what ``decode`` returns for a response without an error or a pause.
        answer: the partition's part of that response.
    """

    def __init__(self, request: ProduceRequest, version: int, client_id: str | None) -> None:
        assert version >= PRODUCE_FROM
        super().__init__(request, version)
        self._is_flexible = version >= request.flexible_from
        (topic,) = request.topic_data
        (partition,) = topic.partition_data
        partition.records = _EXAMPLE_RECORDS
        before, _, *after = encode_request(request, version, 0, client_id)
        self._before_records = bytes(before[_HEAD_BYTES : -len(self._length(COPY_BELOW))])
        self._after_records = b"".join(after)

        self.answer = PartitionProduceResponse(
            index=partition.index, log_start_offset=_EXAMPLE_NUMBER
        )
        answers = TopicProduceResponse(
            name=topic.name, topic_id=topic.topic_id, partition_responses=[self.answer]
        )
        self.acknowledgement = ProduceResponse(responses=[answers])
        body = _body_of(self.acknowledgement, version)
        self._before_offsets, _, self._after_offsets = body.rpartition(
            _OFFSETS.pack(0, -1, _EXAMPLE_NUMBER)
        )

    def _length(self, size: int) -> Buffer:
        if not self._is_flexible:
            return _pack_int32(size)
        return _SMALL_LENGTHS[size] if size < COPY_BELOW else unsigned_varint(size + 1)

    def encode(self, content: Any, correlation_id: int) -> list[Buffer]:
        before, after, count = self._before_records, self._after_records, len(content)
        length = self._length(count)
        size = _HEAD_BYTES - 4 + len(before) + len(length) + count + len(after)
        head = _pack_head(size, self.api_key, self.version, correlation_id)
        if count < COPY_BELOW:
            return [b"".join((head, before, length, content, after))]
        return [b"".join((head, before, length)), content, after]

    def decode(self, frame: memoryview) -> Message:
        data, before, after = frame.tobytes(), self._before_offsets, self._after_offsets
        at = 4 + len(before)
        if not (
            len(data) == at + _OFFSETS_BYTES + len(after)
            and data.startswith(before, 4)
            and data.endswith(after)
        ):
            return decode_response(ProduceResponse, self.version, frame)
        answer = self.answer
        answer.base_offset, answer.log_append_time_ms, answer.log_start_offset = _unpack_offsets(
            data, at
        )
        return self.acknowledgement


class CommitTemplate(Template):
    """For a request with one partition. The content begins with its offset and leader epoch."""

    def __init__(self, request: OffsetCommitRequest, version: int, client_id: str | None) -> None:
        assert version >= COMMIT_FROM
        super().__init__(request, version)
        (topic,) = request.topics
        (partition,) = topic.partitions
        partition.committed_offset = partition.committed_leader_epoch = _EXAMPLE_NUMBER
        frame = b"".join(encode_request(request, version, 0, client_id))
        self._size = len(frame) - 4
        self._before_position, _, self._after_position = frame[_HEAD_BYTES:].rpartition(
            _pack_position(_EXAMPLE_NUMBER, _EXAMPLE_NUMBER)
        )

        answer = OffsetCommitResponsePartition(partition_index=partition.partition_index)
        answers = OffsetCommitResponseTopic(
            name=topic.name, topic_id=topic.topic_id, partitions=[answer]
        )
        self._response = OffsetCommitResponse(topics=[answers])
        self._body = _body_of(self._response, version)

    def encode(self, content: Any, correlation_id: int) -> list[Buffer]:
        head = _pack_head(self._size, self.api_key, self.version, correlation_id)
        position = _pack_position(content[0], content[1])
        return [b"".join((head, self._before_position, position, self._after_position))]

    def decode(self, frame: memoryview) -> Message:
        if frame[4:].tobytes() == self._body:
            return self._response
        return decode_response(OffsetCommitResponse, self.version, frame)


def _body_of(response: Message, version: int) -> bytes:
    """Return what follows the correlation id in the response's frame."""
    (frame,) = encode_response(response, version, 0)
    assert isinstance(frame, bytearray)
    return bytes(frame[8:])
