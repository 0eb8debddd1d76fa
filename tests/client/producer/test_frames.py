"""The producer's own writer and reader of frames agree with the generated codecs."""

import asyncio
from contextlib import suppress
from random import Random
from uuid import UUID

import pytest

from dev.support.node import unhurried_node
from pegel import AsyncClient, ClientOptions
from pegel.producer.batch import BatchResult, ProducerBatch
from pegel.producer.frames import read_response, write_request
from pegel.protocol.codec import decode_response, encode_request, encode_response
from pegel.protocol.errors import ProtocolError
from pegel.protocol.messages import produce as p

VERSIONS = range(p.ProduceRequest.versions[0], p.ProduceRequest.versions[1] + 1)


def naming(version, number):
    if version >= 13:
        return {"topic_id": UUID(int=2**127 + number)}
    return {"name": "tö" * (1 + 50 * number)}


def form_of(topic, version):
    return topic.topic_id.bytes if version >= 13 else topic.name.encode()


def batch_of(partition):
    batch = ProducerBatch("t", partition.index, asyncio.get_running_loop(), 0.0, 0.0)
    batch.encoded = partition.records
    return batch


@pytest.mark.parametrize("version", VERSIONS)
async def test_requests_have_the_same_bytes(version):
    rng = Random(version)
    for _ in range(10):
        request = p.ProduceRequest(
            transactional_id=rng.choice([None, "", "ü" * 70]),
            acks=rng.choice([-1, 0, 1]),
            timeout_ms=rng.getrandbits(31),
        )
        for number in range(rng.randint(1, 3)):
            sizes = rng.choice([[70], [100_000, 126, 127], [1] * 130])
            data = [
                p.PartitionProduceData(index=3 * n, records=bytearray(rng.randbytes(size)))
                for n, size in enumerate(sizes)
            ]
            request.topic_data.append(
                p.TopicProduceData(**naming(version, number), partition_data=data)
            )
        topics = {
            form_of(t, version): [*map(batch_of, t.partition_data)] for t in request.topic_data
        }
        header = version, rng.getrandbits(31), rng.choice([None, "çlient"])
        frame = write_request(
            topics, *header, request.transactional_id, request.acks, request.timeout_ms
        )
        assert b"".join(frame) == b"".join(encode_request(request, *header))


def random_frame(rng, version):
    def partition(index):
        one = p.PartitionProduceResponse(
            index=index,
            error_code=rng.choice([0, 0, 6, -1]),
            base_offset=rng.choice([-1, rng.getrandbits(63)]),
            log_append_time_ms=rng.choice([-1, 5]),
        )
        if version >= 8 and rng.random() < 0.3:
            one.error_message = text = rng.choice([None, "", "é" * 70])
            one.record_errors.append(p.BatchIndexAndErrorMessage(batch_index_error_message=text))
        if version >= 10 and rng.random() < 0.3:
            one.current_leader = p.LeaderIdAndEpoch(leader_id=2, leader_epoch=3)
        return one

    response = p.ProduceResponse(throttle_time_ms=rng.choice([0, 700]))
    for number in range(rng.randrange(3)):
        partitions = [*map(partition, range(rng.choice([0, 1, 3])))]
        response.responses.append(
            p.TopicProduceResponse(**naming(version, number), partition_responses=partitions)
        )
    if version >= 10:
        response.node_endpoints = [p.NodeEndpoint(node_id=2, host="h", port=9)] * rng.randrange(3)
    return bytearray(b"".join(encode_response(response, version, 1))[4:])


def check_agreement(frame, version):
    expected = decode_response(p.ProduceResponse, version, frame)
    names = {form_of(topic, version): str(n) for n, topic in enumerate(expected.responses)}
    found = read_response(frame, version, names)
    assert found.throttle_time_ms == expected.throttle_time_ms
    assert found.endpoints == expected.node_endpoints
    assert {
        place: (one.base_offset, one.log_append_time) if isinstance(one, BatchResult) else one
        for place, one in found.results.items()
    } == {
        (names[form_of(topic, version)], one.index): (
            one if one.error_code else (one.base_offset, one.log_append_time_ms)
        )
        for topic in expected.responses
        for one in topic.partition_responses
    }


@pytest.mark.parametrize("version", VERSIONS)
def test_responses_have_the_same_meaning(version):
    rng = Random(version)
    for _ in range(50):
        frame = random_frame(rng, version)
        check_agreement(memoryview(frame), version)
        for wrong in (frame[: rng.randrange(len(frame))], frame + b"\0"):
            with pytest.raises(ProtocolError):
                read_response(memoryview(wrong), version, {})


@pytest.mark.parametrize("version", VERSIONS)
def test_a_damaged_response_is_read_alike_or_raises_only_a_protocol_error(version):
    rng = Random(version)
    for _ in range(200):
        frame = memoryview(random_frame(rng, version))
        frame[rng.randrange(len(frame))] = rng.choice([0, 1, 2, 127, 128, 255])
        try:
            decode_response(p.ProduceResponse, version, frame)
        except ProtocolError:
            with suppress(ProtocolError):  # The damage may be in a text that nobody reads.
                read_response(frame, version, {})
        else:
            check_agreement(frame, version)


async def test_a_client_without_an_id_can_send():
    """The options accept None, so the annotations that compiled code enforces must allow it."""
    async with unhurried_node() as node:
        await node.create("t")
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}", options=ClientOptions(client_id=None)) as client:
            assert (await client.send("t", b"v")).offset == 0
