"""ConsumerGroupHeartbeat and ConsumerGroupDescribe, and how other requests see such groups."""

from __future__ import annotations

from dev.support.node import RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_describe import (
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
    DescribedGroup,
)
from pegel.protocol.messages.delete_groups import DeleteGroupsRequest, DeleteGroupsResponse
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.update_features import (
    FeatureUpdateKey,
    UpdateFeaturesRequest,
    UpdateFeaturesResponse,
)
from tests.broker.handlers.consumer_group_requests import beat, join


async def find(client: RawClient) -> None:
    """The first request for a coordinator creates its topic."""
    request = FindCoordinatorRequest(key_type=0, coordinator_keys=["g"])
    while (await client.ask(request, 4, FindCoordinatorResponse)).coordinators[0].error_code:
        pass


async def describe(client: RawClient, group_id: str = "g") -> DescribedGroup:
    request = ConsumerGroupDescribeRequest(group_ids=[group_id], include_authorized_operations=True)
    return (await client.ask(request, 1, ConsumerGroupDescribeResponse)).groups[0]


async def test_the_life_of_a_group() -> None:
    async with running_node() as node:
        client = await node.connect()
        await node.create("t", 3)
        await find(client)
        joined = await join(client)
        assert (joined.error_code, joined.member_epoch) == (0, 2)
        assert joined.assignment.topic_partitions[0].partitions == [0, 1, 2]

        group = await describe(client)
        assert (group.error_code, group.group_state, group.assignor_name) == (
            0,
            "Stable",
            "uniform",
        )
        assert (group.group_epoch, group.assignment_epoch) == (2, 2)
        (member,) = group.members
        assert (member.member_id, member.client_host, member.member_type) == ("a", "/127.0.0.1", 1)
        (topic,) = member.assignment.topic_partitions
        assert (topic.topic_name, topic.partitions) == ("t", [0, 1, 2])
        assert member.assignment == member.target_assignment

        listed = await client.ask(
            ListGroupsRequest(types_filter=["Consumer"]), 5, ListGroupsResponse
        )
        (found,) = listed.groups
        assert (found.group_id, found.group_type, found.group_state) == ("g", "consumer", "Stable")
        listed = await client.ask(
            ListGroupsRequest(types_filter=["classic"]), 5, ListGroupsResponse
        )
        assert not listed.groups
        old = await client.ask(DescribeGroupsRequest(groups=["g"]), 6, DescribeGroupsResponse)
        assert old.groups[0].error_code == ErrorCode.GROUP_ID_NOT_FOUND
        assert old.groups[0].error_message == "Group g is not a classic group."

        delete = DeleteGroupsRequest(groups_names=["g"])
        refused = await client.ask(delete, 2, DeleteGroupsResponse)
        assert refused.results[0].error_code == ErrorCode.NON_EMPTY_GROUP
        assert (await beat(client, member_epoch=-1)).error_code == 0
        assert (await describe(client)).group_state == "Empty"
        deleted = await client.ask(delete, 2, DeleteGroupsResponse)
        assert deleted.results[0].error_code == 0
        gone = await describe(client)
        assert (gone.error_code, gone.error_message) == (
            ErrorCode.GROUP_ID_NOT_FOUND,
            "Group g not found.",
        )


async def test_the_protocol_can_be_disabled_by_feature_level() -> None:
    async with running_node() as node:
        client = await node.connect()
        off = FeatureUpdateKey(feature="group.version", max_version_level=0, upgrade_type=2)
        request = UpdateFeaturesRequest(timeout_ms=10_000, feature_updates=[off])
        assert not (await client.ask(request, 2, UpdateFeaturesResponse)).error_code
        refused = await join(client)
        assert refused.error_code == ErrorCode.UNSUPPORTED_VERSION
        assert "group.protocol=classic" in (refused.error_message or "")
        assert (await describe(client)).error_code == ErrorCode.UNSUPPORTED_VERSION
