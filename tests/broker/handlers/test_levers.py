"""Small requests that cause much work: limits on what one request can cost a broker."""

from __future__ import annotations

import asyncio
import itertools
from random import Random
from types import SimpleNamespace

import pytest

from dev.support.node import running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.describe_acls import DescribeAclsRequest
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.protocol.messages.describe_groups import (
    DescribeGroupsRequest,
    DescribeGroupsResponse,
)
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
)
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchResponse,
)
from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN
from pegel.security.acl.rules import Rule
from pegel_broker.handlers import acls, configs, metadata, topics
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import CONFIGS_COST
from pegel_controller.control.controller import Controller
from pegel_controller.metadata.image import RESOURCE_TOPIC, MetadataImage
from pegel_controller.metadata.rights import key_of, record_of
from pegel_controller.rpc import messages as m

RESOURCES_PER_TURN = ELEMENTS_PER_TURN // CONFIGS_COST


async def test_a_topic_requested_repeatedly_is_described_once() -> None:
    """Describing a topic with many partitions 10,000 times blocks the event loop for half a
    minute."""
    async with running_node() as node:
        await node.create("t", 3)
        client = await node.connect()
        for asked in (
            MetadataRequestTopic(name="t"),
            MetadataRequestTopic(name=None, topic_id=node.topic_id("t")),
        ):
            request = MetadataRequest(topics=[asked] * 50, allow_auto_topic_creation=False)
            (topic,) = (await client.ask(request, 12, MetadataResponse)).topics
            assert len(topic.partitions) == 3


async def test_the_topics_created_by_one_request_are_limited(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(metadata, "AUTO_CREATED_TOPICS_MAX", 2)
    async with running_node() as node:
        client = await node.connect()
        names = [MetadataRequestTopic(name=f"new-{n}") for n in (0, 0, 1, 2, 3)]
        request = MetadataRequest(topics=names, allow_auto_topic_creation=True)
        missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        for known in (2, 4):  # repeating the request creates the rest
            answer = await client.ask(request, 12, MetadataResponse)
            errors = [t.error_code for t in answer.topics]
            assert errors == [0] * known + [missing] * (4 - known)


async def test_a_group_requested_repeatedly_is_described_once() -> None:
    async with running_node() as node:
        client = await node.connect()
        wanted = DescribeGroupsRequest(groups=["g", "h", "g"])
        described = await client.ask(wanted, 5, DescribeGroupsResponse)
        assert [g.group_id for g in described.groups] == ["g", "h"]
        groups = [OffsetFetchRequestGroup(group_id=g, topics=None) for g in ("g", "h", "g")]
        fetched = await client.ask(OffsetFetchRequest(groups=groups), 9, OffsetFetchResponse)
        assert [g.group_id for g in fetched.groups] == ["g", "h"]


async def test_describing_many_resources_does_not_block_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    count = 3 * RESOURCES_PER_TURN
    described: list[str] = []
    turns: list[int] = []
    honest = configs._describe

    def describe(broker: object, resource: DescribeConfigsResource, message: object) -> object:
        if len(described) % RESOURCES_PER_TURN == 0:
            asyncio.get_running_loop().call_soon(lambda: turns.append(len(described)))
        described.append(resource.resource_name)
        return honest(broker, resource, message)  # type: ignore[arg-type]

    monkeypatch.setattr(configs, "_describe", describe)

    async with running_node() as node:
        client = await node.connect()
        names = [f"t{n}" for n in range(count)] * 2
        resources = [
            DescribeConfigsResource(resource_type=RESOURCE_TOPIC, resource_name=name)
            for name in names
        ]
        answer = await client.ask(
            DescribeConfigsRequest(resources=resources), 4, DescribeConfigsResponse
        )
        assert [r.resource_name for r in answer.results] == described == names[:count]
    assert turns == [RESOURCES_PER_TURN * n for n in (1, 2, 3)]


async def test_reporting_many_new_topics_does_not_block_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each result contains thirty settings."""
    count = 3 * RESOURCES_PER_TURN - 1
    told: list[str] = []
    turns: list[int] = []
    honest = topics._configs

    def configs_of(broker, topic):
        if len(told) % RESOURCES_PER_TURN == 0:
            asyncio.get_running_loop().call_soon(lambda: turns.append(len(told)))
        told.append(topic.name)
        return honest(broker, topic)

    monkeypatch.setattr(topics, "_configs", configs_of)

    async with running_node() as node:
        client = await node.connect()
        names = [f"t{n}" for n in range(count)]
        wanted = [CreatableTopic(name=n, num_partitions=1, replication_factor=1) for n in names]
        answer = await client.ask(CreateTopicsRequest(topics=wanted), 7, CreateTopicsResponse)
        assert [t.name for t in answer.topics] == told == names
    assert max(b - a for a, b in itertools.pairwise([0, *turns])) <= RESOURCES_PER_TURN


async def test_listing_many_acls_does_not_block_the_event_loop(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Writing the longest list takes longer than a broker may go without a heartbeat."""
    monkeypatch.setattr("pegel.runtime.scheduling.turns.ELEMENTS_PER_TURN", 2)
    rules = [Rule(2, 3, f"t{n // 2}", "User:a", f"10.0.0.{n}", 3, 3) for n in range(9)]
    image = MetadataImage().apply([record_of(key_of(rule)) for rule in reversed(rules)], 1)
    broker = SimpleNamespace(authorizer=object(), image=image)
    asked = DescribeAclsRequest(
        resource_type_filter=1,
        pattern_type_filter=1,
        operation=1,
        permission_type=1,
        resource_name_filter=None,
        principal_filter=None,
        host_filter=None,
    )

    listing = acls.describe_acls(Request(broker, asked, 3, None, "?", run_alone=lambda rest: rest))
    turns = 0
    while True:
        try:
            listing.send(None)
        except StopIteration as end:
            told = [(r.resource_name, a.host) for r in end.value.resources for a in r.acls]
            break
        turns += 1
    assert told == [(rule.name, rule.host) for rule in rules]
    assert turns == 9  # two passes over nine rules


class _Counted(str):
    """A name that counts how often it is compared."""

    __slots__ = ()
    compared = 0

    def __eq__(self, other: object) -> bool:
        _Counted.compared += 1
        return str.__eq__(self, other)

    __hash__ = str.__hash__


def test_checking_new_topics_for_conflicts_takes_linear_time() -> None:
    """Comparing each of 100,000 topics with all others would block the controller for minutes."""
    controller = Controller(Random(1))
    controller.on_leadership(0.0, MetadataImage())
    count = 300
    asked = m.CreateTopicsRequest(tuple(m.CreatableTopic(_Counted(f"t_{n}")) for n in range(count)))
    _Counted.compared = 0
    response = controller.create_topics(0.0, asked).response
    assert isinstance(response, m.CreateTopicsResponse)
    assert len(response.topics) == count
    assert _Counted.compared < 10 * count
