"""Committed offsets come back as they were, pass the check for lost ends, and go one by one."""

from contextlib import asynccontextmanager
from unittest.mock import ANY, AsyncMock, Mock

from dev.support.node import running_node
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import REQUESTS, RESPONSES
from tests.addons.queues.broker.share_group_requests import coordinator
from tests.broker.handlers.structs import build, column, each

STORED = {"committed_offset": 5, "committed_leader_epoch": 3, "committed_metadata": "note"}
LOADING, UNKNOWN = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


class Offsets:
    """Requests about the two partitions of the topic ``t``."""

    def __init__(self, node, client) -> None:
        self._client, self._topic_id = client, node.topic_id("t")
        self.coordinators = node.node.broker.coordinators

    async def ask(self, api: ApiKey, version: int, **fields):
        return await self._client.ask(build(REQUESTS[api], fields), version, RESPONSES[api])

    async def commit(self, group: str) -> list[int]:
        topics = each("name", "t", partitions=each("partition_index", 0, 2, 1, **STORED))
        response = await self.ask(ApiKey.OFFSET_COMMIT, 8, group_id=group, topics=topics)
        return column(response.topics[0].partitions, "error_code")

    async def fetch(self, group: str, version: int = 8):
        """Returns the group's error, or else the values of each partition."""
        field, value = ("name", "t") if version < 10 else ("topic_id", self._topic_id)
        asked = {"group_id": group, "topics": each(field, value, partition_indexes=[0, 1])}
        if version < 8:
            found = await self.ask(ApiKey.OFFSET_FETCH, version, require_stable=True, **asked)
        else:
            (found,) = (
                await self.ask(ApiKey.OFFSET_FETCH, version, require_stable=True, groups=[asked])
            ).groups
            assert found.group_id == group
        if found.error_code:
            return found.error_code
        assert column(found.topics, field) == [value]
        return column(
            found.topics[0].partitions,
            "partition_index",
            "committed_offset",
            "committed_leader_epoch",
            "metadata",
        )


@asynccontextmanager
async def committed():
    async with running_node(offsets_topic_num_partitions=1) as node:
        await node.create("t", partitions=2)
        offsets = Offsets(node, await coordinator(node))
        for group in "g", "bystander":
            assert await offsets.commit(group) == [0, UNKNOWN, 0]
        yield offsets


async def test_only_the_named_offsets_and_groups_are_deleted():
    async with committed() as offsets:
        topics = each("name", "t", partitions=each("partition_index", 0, 2))
        response = await offsets.ask(ApiKey.OFFSET_DELETE, 0, group_id="g", topics=topics)
        assert column(response.topics[0].partitions, "error_code") == [0, UNKNOWN]
        for version in 7, 8, 10:
            assert await offsets.fetch("g", version) == [(0, -1, -1, ""), (1, 5, 3, "note")]
        response = await offsets.ask(ApiKey.DELETE_GROUPS, 2, groups_names=["missing", "g"])
        assert column(response.results, "group_id", "error_code") == [
            ("missing", ErrorCode.GROUP_ID_NOT_FOUND),
            ("g", 0),
        ]
        response = await offsets.ask(ApiKey.DESCRIBE_GROUPS, 5, groups=["g", "bystander"])
        assert column(response.groups, "group_id", "group_state") == [
            ("g", "Dead"),
            ("bystander", "Empty"),
        ]
        assert await offsets.fetch("bystander") == [(0, 5, 3, "note"), (1, 5, 3, "note")]


async def test_the_check_for_lost_ends_sees_each_commit_and_fetch():
    async with committed() as offsets:
        check, shard = offsets.coordinators.offset_check, offsets.coordinators.groups.machine(0)
        check.admit = Mock(return_value=LOADING)
        assert await offsets.commit("g") == [LOADING, UNKNOWN, LOADING]
        group, asked = check.admit.call_args.args
        assert (group, column(asked, "partition", "value.log_epoch")) == ("g", [(0, 0), (1, 0)])
        stored = shard.offset("g", "t", 1)
        for version in 7, 8, 10:
            check.must_wait = Mock(side_effect=[True, False])
            check.with_epoch = Mock(return_value=stored._replace(leader_epoch=9))
            assert await offsets.fetch("g", version) == LOADING
            assert (await offsets.fetch("g", version))[1] == (1, 5, 9, "note")
            check.must_wait.assert_called_with(shard, "g", [ANY, ("t", 1, stored)], is_tool=False)
            check.with_epoch.assert_called_with(shard, "g", "t", 1, stored)


async def test_a_coordinator_that_may_lack_commits_returns_errors():
    async with committed() as offsets:
        groups = offsets.coordinators.groups
        groups.is_settled = lambda partition: partition != 0
        groups.settle = AsyncMock(return_value=ErrorCode.REQUEST_TIMED_OUT)
        for version in 7, 8, 10:
            assert await offsets.fetch("g", version) == ErrorCode.NOT_COORDINATOR
        groups.check = {0: LOADING}.get
        assert (await offsets.ask(ApiKey.LIST_GROUPS, 4)).error_code == LOADING
        response = await offsets.ask(ApiKey.DESCRIBE_GROUPS, 5, groups=["g"])
        assert column(response.groups, "group_id", "error_code") == [("g", LOADING)]
