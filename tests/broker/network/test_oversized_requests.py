"""A request with too many array elements gets an error, if its response has room for one."""

from __future__ import annotations

import tracemalloc

import pytest

from dev.support.node import unhurried_node
from pegel.protocol.api_keys import APIS
from pegel.protocol.codec import (
    decode_request,
    decode_response,
    encode_request,
    encode_response,
    read_request_header,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import list_partition_reassignments as reassignments
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest
from pegel.protocol.messages.list_transactions import ListTransactionsRequest
from pegel.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pegel_broker.handlers.oversized import refusal
from pegel_broker.handlers.registry import advertised


def _request(partitions: int) -> reassignments.ListPartitionReassignmentsRequest:
    kind = reassignments.ListPartitionReassignmentsRequest
    (topics,) = (field for field in kind.fields if field.name == "topics")
    return kind(topics=[topics.element(name="t", partition_indexes=[0] * partitions)])


async def test_the_error_names_the_limit_and_the_connection_stays(caplog) -> None:
    kind = reassignments.ListPartitionReassignmentsResponse
    async with unhurried_node() as node:
        client = await node.connect()
        sent = [await client.send(_request(count), 0) for count in (1, 10_000, 9_999)]
        answers = dict([await client.receive(kind, 0) for _ in sent])
    assert list(answers) == sent
    assert [one.error_code for one in answers.values()] == [0, ErrorCode.INVALID_REQUEST, 0]
    assert "the limit of 10,000" in answers[sent[1]].error_message
    assert "the limit of 10,000" in caplog.text


@pytest.mark.parametrize(
    ("message", "version", "limit"),
    [
        (DescribeGroupsRequest(groups=["g"] * 10_001), 5, "10,000"),
        (MetadataRequest(topics=[MetadataRequestTopic(name="t")] * 30_001), 13, "30,000"),
    ],
    ids=["DescribeGroups", "Metadata"],
)
async def test_without_room_for_an_error_the_log_names_the_limit(caplog, message, version, limit):
    async with unhurried_node() as node:
        client = await node.connect()
        await client.send(message, version)
        assert await client.is_closed()
    assert f"the limit of {limit}" in caplog.text


def test_every_refusal_arrives_as_an_error() -> None:
    for api_key in advertised():
        for version in range(APIS[api_key].min_version, APIS[api_key].max_version + 1):
            if (response := refusal(api_key, version, "why")) is not None:
                frame = memoryview(b"".join(encode_response(response, version, 1)))[4:]
                found = decode_response(type(response), version, frame)
                assert found.error_code == ErrorCode.INVALID_REQUEST


def test_many_producer_ids_take_no_more_memory_than_their_request() -> None:
    ids = range(2**40, 2**40 + 200_000)
    request = ListTransactionsRequest(producer_id_filters=ids)
    frame = memoryview(b"".join(encode_request(request, 1, 1, None)))[4:]
    tracemalloc.start()
    try:
        decoded = decode_request(read_request_header(frame), frame)
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert list(decoded.producer_id_filters) == list(ids)
    assert peak < 2 * len(frame)
