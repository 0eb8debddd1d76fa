"""Hand-written codec for the most frequent message: Produce with one partition, version 9+.

An idempotent client that batches its records sends exactly this kind of request, thousands of times
a second. For anything else (a transaction, a second partition, tagged fields, unusual lengths, an
error with a new leader), these functions return ``None``, and the compiled codec is used; only that
one decides whether bytes are valid.
"""

from __future__ import annotations

import struct
from uuid import UUID

from pegel.protocol.messages.produce import (
    LeaderIdAndEpoch,
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
    TopicProduceResponse,
)
from pegel.protocol.schema import NULL_UUID, Buffer
from pegel.protocol.wire import COPY_BELOW, append_unsigned_varint, read_unsigned_varint, read_uuid

# Frame size, API key, version, correlation id, length of the client id.
_REQUEST = struct.Struct(">ihhih")

# Transactional id (0: null), acks, timeout, number of topics plus one.
_HEAD = struct.Struct(">BhiB")
# Number of partitions plus one, partition index.
_PARTITION = struct.Struct(">Bi")
# No tagged fields in partition, topic and request.
_END = b"\0\0\0"
# Frame size, correlation id, no tagged fields, number of topics plus one.
_RESPONSE = struct.Struct(">iiBB")
# Number of partitions plus one; index, error, base offset, append time, log start; no record
# errors (1), no message (0), no tagged fields in partition and topic; throttle time, no tagged
# fields.
_ANSWER = struct.Struct(">BihqqqIiB")
_ANSWER_MIDDLE = 0x01_00_00_00
# Of that: base offset, append time, and what follows the log start if there is nothing to report.
_WRITTEN = struct.Struct(">qq8x9s")
_NOTHING = b"\1" + bytes(8)

_new = object.__new__


def decode_produce(b: memoryview, p: int, version: int) -> ProduceRequest | None:
    """The request whose body starts at ``p``, or ``None`` if the compiled decoder is needed."""
    try:
        transactional, acks, timeout_ms, topics = _HEAD.unpack_from(b, p)
        p += 8
        if transactional != 0 or topics != 2:
            return None
        topic = _new(TopicProduceData)
        if version >= 13:
            topic.name = ""
            topic.topic_id, p = read_uuid(b, p)
        else:
            end = p + b[p]
            if not 1 <= b[p] < 0x80 or end > len(b):
                return None
            topic.name = str(b[p + 1 : end], "utf-8")
            topic.topic_id = NULL_UUID
            p = end
        partitions, index = _PARTITION.unpack_from(b, p)
        size, p = read_unsigned_varint(b, p + 5)
    except (struct.error, IndexError, ValueError):
        return None
    end = p + size - 1
    if partitions != 2 or size == 0 or len(b) != end + 3 or b[end:] != _END:
        return None
    partition = _new(PartitionProduceData)
    partition.index = index
    partition.records = b[p:end]
    topic.partition_data = [partition]
    request = _new(ProduceRequest)
    request.transactional_id = None
    request.acks = acks
    request.timeout_ms = timeout_ms
    request.topic_data = [topic]
    return request


class ProduceTemplate:
    """A Produce request for one partition, encoded in advance except for its batch.

    It also recognises the response that says that the batch was written.
    """

    __slots__ = ("_answer", "_client_id", "_head", "version")

    def __init__(
        self, message: ProduceRequest, name: bytes, version: int, client_id: bytes
    ) -> None:
        self.version, self._client_id = version, client_id
        partition = _PARTITION.pack(2, message.topic_data[0].partition_data[0].index)
        head = _HEAD.pack(0, message.acks, message.timeout_ms, 2)
        self._head = b"".join((client_id, b"\0", head, name, partition))
        self._answer = b"".join((b"\0\2", name, partition, b"\0\0"))

    def frame(self, correlation_id: int, records: Buffer) -> list[Buffer]:
        """A request, including its size."""
        size, length = len(records), bytearray()
        append_unsigned_varint(length, size + 1)
        rest = 10 + len(self._head) + len(length) + size + len(_END)
        start = _REQUEST.pack(rest, 0, self.version, correlation_id, len(self._client_id))
        if size < COPY_BELOW:
            return [b"".join((start, self._head, length, records, _END))]
        return [b"".join((start, self._head, length)), records, _END]

    def written(self, frame: memoryview) -> tuple[int, int] | None:
        """Base offset and append time; ``None`` if the response says anything else as well."""
        at = 4 + len(self._answer)
        if len(frame) != at + _WRITTEN.size or bytes(frame[4:at]) != self._answer:
            return None
        base_offset, time, rest = _WRITTEN.unpack_from(frame, at)
        return (base_offset, time) if rest == _NOTHING else None


def produce_template(
    message: ProduceRequest, version: int, client_id: bytes
) -> ProduceTemplate | None:
    """For requests like this one; ``None`` if they need the compiled encoder."""
    topics = message.topic_data
    if not topics or len(topics) != 1 or message.transactional_id is not None:
        return None
    topic = topics[0]
    if not topic.partition_data or len(topic.partition_data) != 1:
        return None
    name = _topic_name(topic, version) if version >= message.flexible_from else None
    return None if name is None else ProduceTemplate(message, name, version, client_id)


def encode_produce(
    message: ProduceRequest, version: int, correlation_id: int, client_id: bytes
) -> list[Buffer] | None:
    """The frame of a request, or ``None`` if the compiled encoder is needed."""
    template = produce_template(message, version, client_id)
    if template is None:
        return None
    records = message.topic_data[0].partition_data[0].records
    if type(records) is not bytearray and type(records) is not bytes:
        return None
    return template.frame(correlation_id, records)


def _topic_name(topic: TopicProduceData | TopicProduceResponse, version: int) -> bytes | None:
    """The encoded topic id, from version 13 on, or name; None if its length needs two bytes."""
    if version >= 13:
        return topic.topic_id.bytes
    name = topic.name.encode()
    return bytes((len(name) + 1,)) + name if len(name) <= 0x7E else None


def encode_produce_response(
    message: ProduceResponse, version: int, correlation_id: int
) -> list[Buffer] | None:
    """The frame of a response, or ``None`` if the compiled encoder is needed."""
    topics = message.responses
    if not topics or len(topics) != 1 or message.node_endpoints:
        return None
    topic = topics[0]
    if not topic.partition_responses or len(topic.partition_responses) != 1:
        return None
    answer = topic.partition_responses[0]
    leader = answer.current_leader
    if (
        answer.record_errors
        or answer.error_message is not None
        or leader.leader_id != -1
        or leader.leader_epoch != -1
    ):
        return None
    name = _topic_name(topic, version)
    if name is None:
        return None
    body = _ANSWER.pack(
        2,
        answer.index,
        answer.error_code,
        answer.base_offset,
        answer.log_append_time_ms,
        answer.log_start_offset,
        _ANSWER_MIDDLE,
        message.throttle_time_ms,
        0,
    )
    head = _RESPONSE.pack(6 + len(name) + len(body), correlation_id, 0, 2)
    return [b"".join((head, name, body))]


def decode_produce_response(b: memoryview, version: int) -> ProduceResponse | None:
    """The response in a frame, or ``None`` if the compiled decoder is needed."""
    try:
        if b[4] != 0 or b[5] != 2:
            return None
        name, topic_id = "", NULL_UUID
        if version >= 13:
            topic_id, p = read_uuid(b, 6)
        else:
            p = 6 + b[6]
            if not 1 <= b[6] < 0x80:
                return None
            name = str(b[7:p], "utf-8")
        if len(b) != p + _ANSWER.size:
            return None
        partitions, index, error, base, time, start, middle, throttle, end = _ANSWER.unpack_from(
            b, p
        )
    except (struct.error, IndexError, ValueError):
        return None
    if partitions != 2 or middle != _ANSWER_MIDDLE or end != 0:
        return None
    response = produced(name, topic_id, index, base, time, start)
    response.responses[0].partition_responses[0].error_code = error
    response.throttle_time_ms = throttle
    return response


def produced(
    name: str,
    topic_id: UUID,
    index: int,
    base_offset: int,
    log_append_time_ms: int,
    log_start_offset: int,
) -> ProduceResponse:
    """The response for one batch that was appended."""
    answer = _new(PartitionProduceResponse)
    answer.index, answer.error_code, answer.base_offset = index, 0, base_offset
    answer.log_append_time_ms, answer.log_start_offset = log_append_time_ms, log_start_offset
    answer.record_errors = []
    answer.error_message = None
    answer.current_leader = leader = _new(LeaderIdAndEpoch)
    leader.leader_id = leader.leader_epoch = -1
    topic = _new(TopicProduceResponse)
    topic.name, topic.topic_id, topic.partition_responses = name, topic_id, [answer]
    response = _new(ProduceResponse)
    response.responses = [topic]
    response.throttle_time_ms = 0
    response.node_endpoints = []
    return response
