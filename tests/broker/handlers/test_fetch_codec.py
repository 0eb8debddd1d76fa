"""The broker's own reader and writer of a fetch's topics agree with the generated codecs."""

from random import Random
from uuid import UUID

import pytest

from pegel.protocol.codec import (
    decode_request,
    encode_request,
    encode_response,
    max_request_elements,
    read_request_header,
)
from pegel.protocol.errors import ErrorCode, ProtocolError
from pegel.protocol.messages import fetch as f
from pegel_broker.handlers.fetch_items import FetchItems
from pegel_broker.handlers.fetched_topics import FetchedTopics
from pegel_broker.replication.results import FetchItem, PartitionFetchResult

VERSIONS = range(f.FetchRequest.versions[0], f.FetchRequest.versions[1] + 1)
FIELDS = (
    "partition",
    "fetch_offset",
    "current_leader_epoch",
    "last_fetched_epoch",
    "log_start_offset",
)


# What the hand-written codecs have been checked against.
NEWEST_KNOWN_VERSION = 18
KNOWN_FIELDS = {
    f.FetchTopic: "topic topic_id partitions",
    f.FetchPartition: "partition current_leader_epoch fetch_offset last_fetched_epoch "
    "log_start_offset partition_max_bytes replica_directory_id high_watermark stored_offset",
    f.FetchableTopicResponse: "topic topic_id partitions",
    f.PartitionData: "partition_index error_code high_watermark last_stable_offset "
    "log_start_offset diverging_epoch current_leader snapshot_id aborted_transactions "
    "preferred_read_replica records is_unchecked is_unawaited",
    f.EpochEndOffset: "epoch end_offset",
    f.LeaderIdAndEpoch: "leader_id leader_epoch",
    f.AbortedTransaction: "producer_id first_offset",
}


def test_the_codecs_know_every_version_and_field():
    """The comparisons below would miss a new tagged field, because they never set it."""
    advice = "Fetch has changed: adapt handlers/fetch_items.py, fetched_topics.py and these tests"
    assert VERSIONS[-1] == NEWEST_KNOWN_VERSION, advice
    for struct, names in KNOWN_FIELDS.items():
        assert [field.name for field in struct.fields] == names.split(), advice


def naming(version, number):
    return (
        {"topic_id": UUID(int=number + 1)} if version >= 13 else {"topic": "tö" * (1 + 50 * number)}
    )


def random_request(rng, version):
    def partition():
        values = {name: rng.choice([-1, 0, 300]) for name in FIELDS}
        if version < 12:
            del values["last_fetched_epoch"]
        if version >= 17 and rng.random() < 0.3:
            values["replica_directory_id"] = UUID(int=5)
        return f.FetchPartition(**values, partition_max_bytes=1 << 20)

    topics = [
        f.FetchTopic(
            **naming(version, rng.randrange(2)),
            partitions=[partition() for _ in range(rng.choice([0, 1, 3, 130]))],
        )
        for _ in range(rng.randrange(4))
    ]
    return f.FetchRequest(topics=topics, rack_id="rack" if version >= 11 else "")


def frame_of(request, version):
    return bytearray(b"".join(encode_request(request, version, 1, "c"))[4:])


def decoded(frame, reader=None):
    """The request's items and its last field, or None if the request is invalid."""
    view = memoryview(frame)
    try:
        request = decode_request(read_request_header(view), view, reader and reader.read)
    except ProtocolError:
        return None
    if reader:
        found = [(item, item, item.max_bytes) for item in request.topics]
    else:
        found = [(t, p, p.partition_max_bytes) for t in request.topics for p in t.partitions]
    rows = [
        (t.topic, t.topic_id, most, *(getattr(p, name) for name in FIELDS)) for t, p, most in found
    ]
    return rows, request.rack_id


@pytest.mark.parametrize("version", VERSIONS)
def test_requests_are_read_alike_also_when_damaged(version):
    rng, reader = Random(version), FetchItems()
    for _ in range(25):
        frame = frame_of(random_request(rng, version), version)
        assert decoded(frame, reader) == decoded(frame) is not None
        assert decoded(frame[: rng.randrange(len(frame))], reader) is None
        frame[rng.randrange(12, min(len(frame), 80))] = rng.choice([0, 1, 0x7F, 0x80, 0xFF])
        assert decoded(frame, reader) == decoded(frame)


def test_too_many_partitions_are_refused():
    most = max_request_elements(f.FetchRequest.api_key)
    for count in (most - 1, most):
        topic = f.FetchTopic(topic="t", partitions=[f.FetchPartition()] * count)
        found = decoded(frame_of(f.FetchRequest(topics=[topic]), 12), FetchItems())
        assert (found is None) == (count == most)


def test_the_items_of_earlier_requests_do_not_pile_up():
    reader = FetchItems()
    for offset in range(100):
        topic = f.FetchTopic(topic="t", partitions=[f.FetchPartition(fetch_offset=offset)])
        decoded(frame_of(f.FetchRequest(topics=[topic]), 12), reader)
        assert sum(map(len, reader._known.values())) <= 2


def random_partition(rng, number, version, committed):
    """A result, and the struct that says the same."""
    offsets = {
        name: rng.randrange(-1, 2**40)
        for name in ("high_watermark", "last_stable_offset", "log_start_offset")
    }
    result = PartitionFetchResult(**offsets)
    data = f.PartitionData(
        partition_index=number,
        records=b"",
        aborted_transactions=[] if committed else None,
        **offsets,
    )
    match rng.randrange(6):
        case 0 | 1:
            data.records = result.records = [rng.randbytes(rng.choice([1, 2000])) for _ in "ab"]
            result.size = sum(map(len, result.records))
            data.is_unchecked = result.is_unchecked = version >= 12 and rng.random() < 0.5
            data.is_unawaited = result.is_unawaited = version >= 12 and rng.random() < 0.5
            if committed and rng.random() < 0.5:
                result.aborted = [(7, 8)] * 2
                data.aborted_transactions = [
                    f.AbortedTransaction(producer_id=7, first_offset=8)
                ] * 2
        case 2:
            data.error_code = result.error = ErrorCode.NOT_LEADER_OR_FOLLOWER
            result.leader_id, result.leader_epoch = 2, 9
            if version >= 16:
                data.current_leader = f.LeaderIdAndEpoch(leader_id=2, leader_epoch=9)
        case 3 if version >= 12:
            result.diverging, data.diverging_epoch = (
                (3, 40),
                f.EpochEndOffset(epoch=3, end_offset=40),
            )
        case 4 if version >= 11:
            data.preferred_read_replica = result.preferred_read_replica = 3
    return result, data


@pytest.mark.parametrize("committed", [False, True])
@pytest.mark.parametrize("version", VERSIONS)
def test_responses_are_written_alike(version, committed):
    rng, found = Random(version), []
    topics = [f.FetchableTopicResponse(**naming(version, number)) for number in range(2)]
    for number, topic in enumerate(topics + rng.choices(topics, [1, 9], k=160)):
        result, data = random_partition(rng, number, version, committed)
        found.append((FetchItem(topic.topic, topic.topic_id, number, 0, 0), result))
        topic.partitions.append(data)
    FetchedTopics(found, version, not committed)  # leaves bytes that must not be reused
    expected = b"".join(encode_response(f.FetchResponse(responses=topics), version, 1))
    for _ in range(2):
        response = f.FetchResponse(responses=FetchedTopics(found, version, committed))
        assert b"".join(encode_response(response, version, 1)) == expected
