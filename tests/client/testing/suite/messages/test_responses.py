"""Requests that fail on purpose get an answer that their client can read."""

from __future__ import annotations

import random

import pytest

from dev.support.messages import make, versions_of
from pegel.protocol.api_keys import APIS, ApiKey
from pegel.protocol.codec import decode_response, encode_response
from pegel.protocol.error_responses import refusal
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS, RESPONSES
from pegel.protocol.messages.create_topics import CreatableTopic, CreateTopicsRequest
from pegel.protocol.messages.delete_topics import DeleteTopicsRequest
from pegel.protocol.messages.fetch import FetchableTopicResponse, FetchResponse, PartitionData
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from pegel.protocol.record_batch import encode_batch
from pegel.testing.suite.messages.plan import Plan, RequestAction, Rule
from pegel.testing.suite.messages.responses import api_named, error_named, is_question, spoil
from pegel.testing.suite.proxy.sequence_gaps import Gaps

CODE = ErrorCode.NOT_LEADER_OR_FOLLOWER


def test_a_refused_write_names_each_partition() -> None:
    data = [PartitionProduceData(index=0), PartitionProduceData(index=3)]
    topic = TopicProduceData(name="orders", partition_data=data)
    answer = refusal(ProduceRequest(topic_data=[topic]), CODE)
    (found,) = answer.responses
    assert found.name == "orders"
    assert [(p.index, p.error_code) for p in found.partition_responses] == [(0, CODE), (3, CODE)]


def test_a_refusal_can_say_why() -> None:
    topic = CreatableTopic(name="a")
    (found,) = refusal(CreateTopicsRequest(topics=[topic]), CODE, "because").topics
    assert (found.name, found.error_code, found.error_message) == ("a", CODE, "because")
    (deleted,) = refusal(DeleteTopicsRequest(topic_names=["a"]), CODE).responses
    assert (deleted.name, deleted.error_code) == ("a", CODE)
    assert refusal(HeartbeatRequest(group_id="g"), CODE).error_code == CODE


def test_a_question_is_answered_with_an_error() -> None:
    partition = PartitionData(partition_index=1, records=b"some")
    answer = FetchResponse(responses=[FetchableTopicResponse(topic="a", partitions=[partition])])
    spoil(answer, CODE)
    assert (answer.error_code, partition.error_code, partition.records) == (0, CODE, b"")
    nothing = FetchResponse()
    spoil(nothing, CODE)
    assert nothing.error_code == CODE


@pytest.mark.ci
@pytest.mark.parametrize("key", [key for key in APIS if key != ApiKey.API_VERSIONS])
def test_every_request_can_fail(key: int) -> None:
    """The answer can be sent, in the oldest version and in the newest."""
    rng = random.Random(key)
    versions = versions_of(RESPONSES[key])
    for version in {versions[0], versions[-1]}:
        if is_question(key):
            answer = make(RESPONSES[key], version, rng)
            spoil(answer, CODE)
        else:
            answer = refusal(make(REQUESTS[key], version, rng), CODE, "because")
        frame = memoryview(b"".join(encode_response(answer, version, 1)))[4:]
        decode_response(RESPONSES[key], version, frame)


def test_requests_and_errors_have_kafkas_names() -> None:
    assert api_named("offset commit") == ApiKey.OFFSET_COMMIT
    assert error_named("not-leader-or-follower") == CODE
    assert error_named(6) == CODE
    with pytest.raises(ValueError, match=r"there are .*Produce"):
        api_named("write")
    with pytest.raises(ValueError, match="is it Fetch or "):
        api_named("Fetchh")
    with pytest.raises(ValueError, match="is it NOT_LEADER_OR_FOLLOWER"):
        error_named("not_leader")


def test_the_next_requests_of_an_api_meet_a_fault_and_no_more() -> None:
    plan = Plan()
    rule = Rule(ApiKey.PRODUCE, RequestAction.FAIL, 2, CODE)
    plan.add(rule)
    assert plan.meet(ApiKey.FETCH) is None
    assert [plan.meet(ApiKey.PRODUCE) for _ in range(3)] == [rule, rule, None]
    plan.remove(rule)
    with pytest.raises(ValueError, match="at least one"):
        plan.add(Rule(ApiKey.PRODUCE, RequestAction.LATE, 0))


def test_what_follows_a_refused_batch_is_refused_until_that_comes_again() -> None:
    """As the leader would, who misses it; a producer without sequence numbers may go on."""

    def write(sequence: int, producer_id: int = 7) -> ProduceRequest:
        batch = encode_batch(
            [b"1"], timestamps=0, producer_id=producer_id, producer_epoch=0, base_sequence=sequence
        )
        data = [PartitionProduceData(index=0, records=batch)]
        return ProduceRequest(topic_data=[TopicProduceData(name="a", partition_data=data)])

    gaps = Gaps()
    gaps.open(write(0))
    gaps.open(write(-1, -1))
    assert gaps.blocks(write(1))
    assert not gaps.blocks(write(1, 8))
    assert not gaps.blocks(write(-1, -1))
    assert not gaps.blocks(write(0))
    assert not gaps.blocks(write(1))
