"""A template gives the same bytes and the same responses as the codecs."""

import random
import uuid
from copy import deepcopy

import pytest

from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import decode_response, encode_request, encode_response
from pegel.protocol.errors import ErrorCode, ProtocolError
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
    TopicProduceResponse,
)
from pegel.protocol.templates import COMMIT_FROM, PRODUCE_FROM, CommitTemplate, ProduceTemplate
from pegel.protocol.wire import COPY_BELOW
from pegel.types import CommittedOffset

produce_versions = pytest.mark.parametrize(
    "version", range(PRODUCE_FROM, APIS[ApiKey.PRODUCE].max_version + 1)
)


def some_request(rng, version):
    name = "t" * rng.choice([1, 126, 127, 249])
    topic_id = uuid.UUID(int=rng.choice([rng.getrandbits(128), 2**128 - 2]))
    return ProduceRequest(
        transactional_id=rng.choice([None, "bücher"]),
        acks=rng.choice([1, -1]),
        timeout_ms=rng.randrange(2**31),
        topic_data=[
            TopicProduceData(
                **({"topic_id": topic_id} if version >= 13 else {"name": name}),
                partition_data=[PartitionProduceData(index=rng.choice([0, 7, 2**31 - 1]))],
            )
        ],
    )


def some_response(rng, request):
    (topic,) = request.topic_data
    answer = PartitionProduceResponse(
        index=rng.choice([topic.partition_data[0].index] * 4 + [3]),
        error_code=rng.choice([0, 0, 0, ErrorCode.NOT_LEADER_OR_FOLLOWER]),
        base_offset=rng.getrandbits(63),
        log_append_time_ms=rng.choice([-1, rng.getrandbits(40)]),
        log_start_offset=rng.getrandbits(20),
    )
    answers = TopicProduceResponse(
        name=topic.name, topic_id=topic.topic_id, partition_responses=[answer]
    )
    return ProduceResponse(responses=[answers], throttle_time_ms=rng.choice([0, 0, 0, 500]))


def perhaps_damaged(rng, response, version):
    frame = bytearray(b"".join(encode_response(response, version, 9)))[4:]
    match rng.randrange(6):
        case 0:
            frame[rng.randrange(len(frame))] ^= 1 << rng.randrange(8)
        case 1:
            del frame[rng.randrange(4, len(frame)) :]
        case 2:
            frame.append(0)
    return memoryview(frame)


def outcome(decode, *arguments):
    try:
        return decode(*arguments)
    except ProtocolError as error:
        return str(error)


@produce_versions
def test_requests_have_the_bytes_of_the_codec(version):
    rng = random.Random(version)
    for _ in range(10):
        request, client_id = some_request(rng, version), rng.choice([None, "", "pegel"])
        template = ProduceTemplate(deepcopy(request), version, client_id)
        for size in (61, 126, 127, 128, COPY_BELOW - 1, COPY_BELOW, 16_383, 100_000):
            records, number = bytearray(rng.randbytes(size)), rng.randrange(2**31)
            request.topic_data[0].partition_data[0].records = records
            expected = encode_request(request, version, number, client_id)
            assert b"".join(template.encode(records, number)) == b"".join(expected)


@produce_versions
def test_responses_are_read_as_by_the_codec_even_if_they_are_damaged(version):
    rng = random.Random(version)
    for _ in range(10):
        request = some_request(rng, version)
        template = ProduceTemplate(request, version, "pegel")
        for _ in range(40):
            frame = perhaps_damaged(rng, some_response(rng, request), version)
            expected = outcome(decode_response, ProduceResponse, version, frame)
            assert outcome(template.decode, frame) == expected


@pytest.mark.parametrize("version", range(COMMIT_FROM, APIS[ApiKey.OFFSET_COMMIT].max_version + 1))
def test_commits_and_their_responses_are_those_of_the_codec(version):
    rng = random.Random(version)
    for _ in range(10):
        name = {"topic_id": uuid.UUID(int=2**128 - 2)} if version >= 10 else {"name": "bücher"}
        partition = OffsetCommitRequestPartition(partition_index=rng.randrange(1000))
        request = OffsetCommitRequest(
            group_id="g" * rng.choice([1, 200]),
            generation_id_or_member_epoch=rng.choice([-1, 7]),
            member_id=rng.choice(["", "member"]),
            group_instance_id=rng.choice([None, "instance"]),
            topics=[OffsetCommitRequestTopic(**name, partitions=[partition])],
        )
        template = CommitTemplate(deepcopy(request), version, "pegel")
        for number in range(40):
            position = CommittedOffset(rng.getrandbits(63), rng.choice([-1, 0, 2**31 - 1]))
            partition.committed_offset, partition.committed_leader_epoch, _ = position
            expected = encode_request(request, version, number, "pegel")
            assert b"".join(template.encode(position, number)) == b"".join(expected)

            answer = OffsetCommitResponsePartition(
                partition_index=partition.partition_index,
                error_code=rng.choice([0, 0, ErrorCode.NOT_COORDINATOR]),
            )
            topics = [OffsetCommitResponseTopic(**name, partitions=[answer])]
            frame = perhaps_damaged(rng, OffsetCommitResponse(topics=topics), version)
            expected = outcome(decode_response, OffsetCommitResponse, version, frame)
            assert outcome(template.decode, frame) == expected
