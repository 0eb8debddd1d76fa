"""Large responses are built and encoded in several turns of the event loop."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import pytest

from dev.support.calls import counting_turns
from dev.support.node import produce, produce_request, records, unhurried_node
from pegel.protocol.codec import decode_response
from pegel.protocol.messages import describe_producers as dp
from pegel.protocol.messages import list_offsets as lo
from pegel.protocol.messages import offset_commit as oc
from pegel.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pegel.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
)
from pegel.protocol.messages.produce import ProduceResponse
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import BATCH_COST, stepwise
from tests.broker.handlers.classic_group_requests import commit, node_with_coordinator

BATCHES_PER_TURN = ELEMENTS_PER_TURN // BATCH_COST


def _offsets_of(groups: int) -> OffsetFetchRequest:
    topics = [OffsetFetchRequestTopics(name="t", partition_indexes=list(range(500)))]
    return OffsetFetchRequest(
        groups=[OffsetFetchRequestGroup(group_id=f"g{n}", topics=topics) for n in range(groups)]
    )


@pytest.mark.ci
async def test_ten_times_the_offsets_take_more_turns_and_not_longer_ones() -> None:
    async with node_with_coordinator() as (_, client):
        await commit(client, 7, group="g39")
        await client.ask(_offsets_of(1), 8, OffsetFetchResponse)  # compiles the codecs
        busiest = []
        for groups in (4, 40):
            await client.send(_offsets_of(groups), 8)
            with counting_turns() as turns:
                frame = await client.frame()
            busiest.append(turns.most)
    found = decode_response(OffsetFetchResponse, 8, frame).groups
    assert [g.topics[0].partitions[0].committed_offset for g in found] == [-1] * 39 + [7]
    assert busiest[1] < 3 * busiest[0]


async def test_a_response_that_takes_turns_keeps_its_place() -> None:
    async with node_with_coordinator() as (_, client):
        sent = [await client.send(_offsets_of(12), 8), await client.send(ApiVersionsRequest(), 0)]
        first, _ = await client.receive(OffsetFetchResponse, 8)
        second, _ = await client.receive(ApiVersionsResponse, 0)
        assert [first, second] == sent


def _commit_of(offset, topics):
    partitions = [oc.OffsetCommitRequestPartition(partition_index=0, committed_offset=offset)]
    topic = oc.OffsetCommitRequestTopic(name="t", partitions=partitions)
    return oc.OffsetCommitRequest(group_id="g0", topics=[topic] * topics)


async def test_a_commit_that_takes_turns_is_not_overtaken() -> None:
    async with node_with_coordinator() as (_, client):
        await client.send(_commit_of(1, topics=1_500), 8)
        await client.send(_commit_of(2, topics=1), 8)
        for count in (1_500, 1):
            _, response = await client.receive(oc.OffsetCommitResponse, 8)
            assert [t.partitions[0].error_code for t in response.topics] == [0] * count
        (group,) = (await client.ask(_offsets_of(1), 8, OffsetFetchResponse)).groups
        assert group.topics[0].partitions[0].committed_offset == 2


MANY = range(8_000)
_LARGE: dict[str, Callable[[], Message]] = {
    "groups": lambda: DescribeGroupsRequest(groups=list(map(str, MANY))),
    "consumer groups": lambda: ConsumerGroupDescribeRequest(group_ids=list(map(str, MANY))),
    "coordinators": lambda: FindCoordinatorRequest(coordinator_keys=list(map(str, MANY))),
    "producers": lambda: dp.DescribeProducersRequest(
        topics=[dp.TopicRequest(name="t", partition_indexes=list(MANY))]
    ),
    "offsets": lambda: lo.ListOffsetsRequest(
        topics=[
            lo.ListOffsetsTopic(
                name="t",
                partitions=[lo.ListOffsetsPartition(partition_index=n, timestamp=-2) for n in MANY],
            )
        ]
    ),
}


@pytest.mark.ci
@pytest.mark.parametrize("kind", _LARGE)
async def test_no_turn_does_most_of_the_work_for_a_large_request(kind: str) -> None:
    async with node_with_coordinator() as (_, client):
        request = _LARGE[kind]()
        await client.send(request, request.versions[1])
        with counting_turns() as turns:
            await client.frame()
    assert turns.most < turns.total / 3


def _many_batches(count, acks):
    request = produce_request("t", records(b"x"), acks=acks)
    request.topic_data[0].partition_data *= count
    return request


@pytest.mark.interpreted
@pytest.mark.parametrize("acks", [0, pytest.param(1, marks=pytest.mark.ci), -1])
async def test_a_wide_write_takes_turns_and_is_not_overtaken(acks):
    count = 6 * BATCHES_PER_TURN
    async with unhurried_node() as node:
        await node.create("t")
        client = await node.connect()
        await produce(client, "t", records(b"first"))
        await client.send(_many_batches(count, acks), 9)
        await client.send(produce_request("t", records(b"next")), 9)
        with counting_turns() as turns:
            frames = [await client.frame() for _ in range(2 if acks else 1)]
    topics = [decode_response(ProduceResponse, 9, frame).responses[0] for frame in frames]
    offsets = [p.base_offset for topic in topics for p in topic.partition_responses]
    assert offsets == list(range(1 if acks else count + 1, count + 2))
    assert turns.most < turns.total / 2


async def test_a_wide_write_without_acks_closes_its_connection_if_refused():
    async with unhurried_node() as node:
        client = await node.connect()
        await client.send(_many_batches(BATCHES_PER_TURN + 1, 0), 9)
        assert await client.is_closed()


def _driven(message, costs, taken):
    @stepwise
    def handler(_request):
        try:
            for cost in costs:
                taken.append(cost)
                yield cost
        finally:
            taken.append("end")
        return ApiVersionsResponse()

    return handler(Request(None, message, 0, "client", "peer"))


def test_a_small_request_is_answered_without_an_event_loop():
    assert _driven(ApiVersionsRequest(), [1, 1], []) == ApiVersionsResponse()


async def test_the_steps_end_when_nobody_waits_for_their_response_any_more():
    taken = []
    response = asyncio.create_task(_driven(ApiVersionsRequest(), [ELEMENTS_PER_TURN] * 9, taken))
    await asyncio.sleep(0)
    response.cancel()
    await asyncio.wait([response])
    assert taken == [ELEMENTS_PER_TURN, "end"]
