"""Hand-written encoding of Fetch, compared with the compiled codec."""

from __future__ import annotations

import uuid
from typing import Any

import pytest

from pegel.protocol import fast_fetch
from pegel.protocol.codec import (
    decode_request,
    decode_response,
    encode_request,
    encode_response,
    read_request_header,
)
from pegel.protocol.compiler import struct_codec
from pegel.protocol.messages.fetch import (
    AbortedTransaction,
    EpochEndOffset,
    FetchableTopicResponse,
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    ForgottenTopic,
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionData,
    ReplicaState,
    SnapshotId,
)
from pegel.protocol.schema import Records
from pegel.protocol.wire import Budget, Writer

TOPIC_ID = uuid.UUID(int=7)
VERSIONS = range(fast_fetch.FETCH_FROM, 19)
BYTES = (0, 1, 2, 0x7F, 0x80, 0xFF)
FOLLOWER = ReplicaState(replica_id=2, replica_epoch=77)


def asking(partition: dict[str, Any] | None = None, **fields: Any) -> FetchRequest:
    asked = FetchPartition(
        partition=3,
        current_leader_epoch=4,
        fetch_offset=1 << 40,
        last_fetched_epoch=2,
        log_start_offset=5,
        partition_max_bytes=1 << 20,
        **(partition or {}),
    )
    given: dict[str, Any] = {
        "max_wait_ms": 500,
        "min_bytes": 1,
        "max_bytes": 9,
        "session_id": 6,
        "session_epoch": 8,
        "topics": [FetchTopic(topic_id=TOPIC_ID, partitions=[asked])],
        **fields,
    }
    return FetchRequest(**given)


def fetched(records: Records = b"batch", topics: int = 1, **fields: Any) -> FetchResponse:
    data = PartitionData(
        partition_index=3,
        error_code=1,
        high_watermark=9,
        last_stable_offset=8,
        log_start_offset=7,
        preferred_read_replica=2,
        records=records,
        **{"aborted_transactions": None, **fields},
    )
    topic = FetchableTopicResponse(topic_id=TOPIC_ID, partitions=[data])
    return FetchResponse(throttle_time_ms=5, session_id=6, responses=[topic] * topics)


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("replica", [ReplicaState(), FOLLOWER])
def test_a_request_is_decoded_like_the_compiled_codec(version: int, replica: ReplicaState) -> None:
    """For every one-byte change as well: the result is the same, or it declines."""
    message = asking(replica_state=replica)
    codec = struct_codec(FetchRequest, version)
    writer = Writer()
    writer.buffer += b"\0\0\0\0\0\1" + version.to_bytes(2, "big") + b"\0\0\0\5\0\1c\0"
    codec.encode(message, writer)
    whole = b"".join(writer.finish())  # type: ignore[arg-type]
    assert fast_fetch.encode_fetch(message, version, 5, b"c") == [whole]
    assert encode_request(message, version, 5, "c") == [whole]
    frame = bytearray(whole[4:])
    header = read_request_header(memoryview(frame))
    offset = header.body_offset
    assert fast_fetch.decode_fetch(memoryview(frame), offset) == message
    assert decode_request(header, memoryview(frame)) == message
    for position in range(offset, len(frame)):
        for byte in BYTES:
            broken = memoryview(bytearray(frame))
            broken[position] = byte
            read = fast_fetch.decode_fetch(broken, offset)
            if read is not None:
                assert codec.decode(broken, offset, Budget(10)) == (read, len(broken))
    for end in range(offset, len(frame)):
        cut = memoryview(frame)[:end]
        read = fast_fetch.decode_fetch(cut, offset)
        assert read is None or codec.decode(cut, offset, Budget(10)) == (read, end)


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("size", [0, 1, 126, 127, 1000, 1024, 70_000])
@pytest.mark.parametrize("aborted", [None, []])
def test_a_response_is_encoded_like_the_compiled_codec(
    version: int, size: int, aborted: list[AbortedTransaction] | None
) -> None:
    message = fetched([b"x" * size], aborted_transactions=aborted)
    codec = struct_codec(FetchResponse, version)
    writer = Writer()
    writer.buffer += bytes(4) + (5).to_bytes(4, "big") + b"\0"
    codec.encode(message, writer)
    whole = b"".join(writer.finish())  # type: ignore[arg-type]
    by_hand = fast_fetch.encode_fetch_response(message, 5)
    assert by_hand is not None
    assert b"".join(by_hand) == whole
    assert b"".join(encode_response(message, version, 5)) == whole  # type: ignore[arg-type]
    message.responses[0].partitions[0].records = b"x" * size
    frame = memoryview(bytearray(whole[4:]))
    assert fast_fetch.decode_fetch_response(frame) == message
    assert decode_response(FetchResponse, version, frame) == message


def test_a_corrupt_response_is_decoded_like_the_compiled_codec_or_declined() -> None:
    frame = b"".join(encode_response(fetched(b"x" * 200), 18, 5))[4:]  # type: ignore[arg-type]
    codec = struct_codec(FetchResponse, 18)
    for position in range(4, len(frame)):
        for byte in BYTES:
            broken = memoryview(bytearray(frame))
            broken[position] = byte
            read = fast_fetch.decode_fetch_response(broken)
            if read is not None:
                assert codec.decode(broken, 5, Budget(10)) == (read, len(broken))
    for end in range(len(frame)):
        assert fast_fetch.decode_fetch_response(memoryview(frame)[:end]) is None


@pytest.mark.parametrize(
    "message",
    [
        asking(topics=[]),
        asking(topics=asking().topics * 2),
        asking(topics=[FetchTopic(topic_id=TOPIC_ID)]),
        asking(forgotten_topics_data=[ForgottenTopic(topic_id=TOPIC_ID, partitions=[1])]),
        asking(rack_id="r"),
        asking(cluster_id="c"),
        asking({"high_watermark": 7}),
        asking({"replica_directory_id": TOPIC_ID}),
    ],
)
def test_other_requests_are_left_to_the_compiled_codec(message: FetchRequest) -> None:
    assert fast_fetch.encode_fetch(message, 18, 5, b"c") is None
    frame = memoryview(b"".join(encode_request(message, 18, 5, "c")))[4:]
    header = read_request_header(frame)
    assert fast_fetch.decode_fetch(frame, header.body_offset) is None
    assert decode_request(header, frame) == message


@pytest.mark.parametrize(
    "message",
    [
        FetchResponse(),
        fetched(topics=2),
        fetched(None),
        fetched([b"a", b"b"]),
        fetched(aborted_transactions=[AbortedTransaction(producer_id=1)]),
        fetched(diverging_epoch=EpochEndOffset(epoch=1, end_offset=-1)),
        fetched(diverging_epoch=EpochEndOffset(epoch=-1, end_offset=1)),
        fetched(current_leader=LeaderIdAndEpoch(leader_id=1)),
        fetched(current_leader=LeaderIdAndEpoch(leader_epoch=1)),
        fetched(snapshot_id=SnapshotId(epoch=1)),
        fetched(snapshot_id=SnapshotId(end_offset=1)),
        FetchResponse(responses=fetched().responses, node_endpoints=[NodeEndpoint(host="h")]),
    ],
)
def test_other_responses_are_left_to_the_compiled_codec(message: FetchResponse) -> None:
    assert fast_fetch.encode_fetch_response(message, 5) is None
