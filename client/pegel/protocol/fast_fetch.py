"""Hand-written codec for Fetch with one partition and topic ids, version 15 or later.

A follower sends such a request after each record that its leader appends, and the acknowledgement
of the record waits for it. As in ``fast``, these functions return ``None`` for anything else, and
the compiled codec is used; only that one decides whether bytes are valid.
"""

from __future__ import annotations

import struct

from pegel.protocol.messages.fetch import (
    EpochEndOffset,
    FetchableTopicResponse,
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    LeaderIdAndEpoch,
    PartitionData,
    ReplicaState,
    SnapshotId,
)
from pegel.protocol.schema import NULL_UUID, Buffer
from pegel.protocol.wire import COPY_BELOW, append_unsigned_varint, read_unsigned_varint, uuid_of

# Topics are identified by id from version 13 on, followers by a tagged field from 15 on.
FETCH_FROM = 15

# Frame size, API key, version, correlation id, length of the client id.
_HEAD = struct.Struct(">ihhih")
# Max wait, min and max bytes, isolation level, session id and epoch; number of topics plus one, id,
# number of partitions plus one; partition, leader epoch, offset, last fetched epoch, log start
# offset, max bytes; no tagged fields in partition and topic, no forgotten topics (1), no rack (1).
_REQUEST = struct.Struct(">iiibiiB16sBiiqiqiI")
_REQUEST_END = 0x00_00_01_01
# One tagged field: number 1, 13 bytes; id and epoch of the replica, no tagged fields in it.
_REPLICA = struct.Struct(">BBBiqB")
_REPLICA_HEAD = (1, 1, 13)
# Response: frame size, correlation id.
_ANSWER_HEAD = struct.Struct(">ii")
# Throttle time, error, session; number of topics plus one, id, number of partitions plus one;
# partition, error, high watermark, last stable offset, log start offset, aborted transactions (0:
# null, 1: none), preferred replica. The records follow.
_ANSWER = struct.Struct(">ihiB16sBihqqqBi")
# No tagged fields in partition, topic and response.
_END = b"\0\0\0"
_NO_HIGH_WATERMARK = 2**63 - 1

_new = object.__new__


def encode_fetch(
    message: FetchRequest, version: int, correlation_id: int, client_id: bytes
) -> list[Buffer] | None:
    """The frame of a request, or ``None`` if the compiled encoder is needed."""
    topics, replica = message.topics, message.replica_state
    if (
        len(topics) != 1
        or len(topics[0].partitions) != 1
        or message.forgotten_topics_data
        or message.rack_id
        or message.cluster_id is not None
    ):
        return None
    asked = topics[0].partitions[0]
    if asked.high_watermark != _NO_HIGH_WATERMARK or asked.replica_directory_id != NULL_UUID:
        return None
    body = _REQUEST.pack(
        message.max_wait_ms,
        message.min_bytes,
        message.max_bytes,
        message.isolation_level,
        message.session_id,
        message.session_epoch,
        2,
        topics[0].topic_id.bytes,
        2,
        asked.partition,
        asked.current_leader_epoch,
        asked.fetch_offset,
        asked.last_fetched_epoch,
        asked.log_start_offset,
        asked.partition_max_bytes,
        _REQUEST_END,
    )
    if replica.replica_id == -1 and replica.replica_epoch == -1:
        end = b"\0"
    else:
        end = _REPLICA.pack(*_REPLICA_HEAD, replica.replica_id, replica.replica_epoch, 0)
    size = 11 + len(client_id) + len(body) + len(end)
    head = _HEAD.pack(size, 1, version, correlation_id, len(client_id))
    return [b"".join((head, client_id, b"\0", body, end))]


def decode_fetch(b: memoryview, p: int) -> FetchRequest | None:
    """The request whose body starts at ``p``, or ``None`` if the compiled decoder is needed."""
    end = p + _REQUEST.size
    replica = _new(ReplicaState)
    if len(b) == end + _REPLICA.size:
        count, tag, size, replica.replica_id, replica.replica_epoch, tags = _REPLICA.unpack_from(
            b, end
        )
        if (count, tag, size) != _REPLICA_HEAD or tags:
            return None
    elif len(b) == end + 1 and not b[end]:
        replica.replica_id = replica.replica_epoch = -1
    else:
        return None
    request, topic, asked = _new(FetchRequest), _new(FetchTopic), _new(FetchPartition)
    (
        request.max_wait_ms,
        request.min_bytes,
        request.max_bytes,
        request.isolation_level,
        request.session_id,
        request.session_epoch,
        topics,
        topic_id,
        partitions,
        asked.partition,
        asked.current_leader_epoch,
        asked.fetch_offset,
        asked.last_fetched_epoch,
        asked.log_start_offset,
        asked.partition_max_bytes,
        request_end,
    ) = _REQUEST.unpack_from(b, p)
    if topics != 2 or partitions != 2 or request_end != _REQUEST_END:
        return None
    asked.replica_directory_id = NULL_UUID
    asked.high_watermark = _NO_HIGH_WATERMARK
    topic.topic, topic.topic_id, topic.partitions = "", uuid_of(topic_id), [asked]
    request.cluster_id = None
    request.replica_id = -1
    request.replica_state = replica
    request.topics = [topic]
    request.forgotten_topics_data = []
    request.rack_id = ""
    return request


def encode_fetch_response(message: FetchResponse, correlation_id: int) -> list[Buffer] | None:
    """The frame of a response, or ``None`` if the compiled encoder is needed."""
    topics = message.responses
    if len(topics) != 1 or len(topics[0].partitions) != 1 or message.node_endpoints:
        return None
    data = topics[0].partitions[0]
    records, diverging, leader = data.records, data.diverging_epoch, data.current_leader
    if type(records) is list and len(records) == 1:
        records = records[0]
    if (
        not isinstance(records, bytes | bytearray | memoryview)
        or data.aborted_transactions
        or diverging.epoch != -1
        or diverging.end_offset != -1
        or leader.leader_id != -1
        or leader.leader_epoch != -1
        or data.snapshot_id.end_offset != -1
        or data.snapshot_id.epoch != -1
    ):
        return None
    frame = bytearray(9)
    frame += _ANSWER.pack(
        message.throttle_time_ms,
        message.error_code,
        message.session_id,
        2,
        topics[0].topic_id.bytes,
        2,
        data.partition_index,
        data.error_code,
        data.high_watermark,
        data.last_stable_offset,
        data.log_start_offset,
        data.aborted_transactions is not None,
        data.preferred_read_replica,
    )
    size = len(records)
    append_unsigned_varint(frame, size + 1)
    _ANSWER_HEAD.pack_into(frame, 0, len(frame) + size - 1, correlation_id)
    if size >= COPY_BELOW:
        return [frame, records, _END]
    frame += records
    frame += _END
    return [frame]


def decode_fetch_response(b: memoryview) -> FetchResponse | None:
    """The response in a frame, or ``None`` if the compiled decoder is needed."""
    p = 5 + _ANSWER.size
    if len(b) <= p or b[4]:
        return None
    response, topic, data = _new(FetchResponse), _new(FetchableTopicResponse), _new(PartitionData)
    (
        response.throttle_time_ms,
        response.error_code,
        response.session_id,
        topics,
        topic_id,
        partitions,
        data.partition_index,
        data.error_code,
        data.high_watermark,
        data.last_stable_offset,
        data.log_start_offset,
        aborted,
        data.preferred_read_replica,
    ) = _ANSWER.unpack_from(b, 5)
    if topics != 2 or partitions != 2 or aborted > 1:
        return None
    try:
        size, p = read_unsigned_varint(b, p)
    except (IndexError, ValueError):
        return None
    end = p + size - 1
    if size == 0 or len(b) != end + 3 or b[end:] != _END:
        return None
    data.records = b[p:end]
    data.aborted_transactions = [] if aborted else None
    data.diverging_epoch = diverging = _new(EpochEndOffset)
    diverging.epoch = diverging.end_offset = -1
    data.current_leader = leader = _new(LeaderIdAndEpoch)
    leader.leader_id = leader.leader_epoch = -1
    data.snapshot_id = snapshot = _new(SnapshotId)
    snapshot.end_offset = snapshot.epoch = -1
    topic.topic, topic.topic_id, topic.partitions = "", uuid_of(topic_id), [data]
    response.responses = [topic]
    response.node_endpoints = []
    return response
