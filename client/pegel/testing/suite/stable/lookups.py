"""Answers kept consumers' requests for offsets, and notes which offsets they have learned."""

from __future__ import annotations

from typing import Any

from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_offsets import ListOffsetsPartitionResponse, ListOffsetsRequest
from pegel.protocol.messages.offset_fetch import OffsetFetchRequest
from pegel.testing.suite.stable.route import Route

_OFFSETS_BY_ID = 10  # the first version of OffsetFetch that has topic ids instead of names


async def list_offsets(route: Route, request: ListOffsetsRequest, version: int) -> Any:
    """A consumer that was reading before the test began must not skip to the log's end."""
    turn = route.turn
    for topic in request.topics:
        for part in topic.partitions:
            reader = route.client_id, (topic.name, part.partition_index)
            if part.timestamp == LATEST and reader in turn.rewound:
                part.timestamp = EARLIEST
    response = await route.ask(request, version)
    for result in response.topics:
        for found in result.partitions:
            reader = route.client_id, (result.name, found.partition_index)
            if found.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER and reader in turn.rewound:
                # aiokafka would ask this broker for ever: only a fetch makes it find the leader.
                found.error_code, found.offset = ErrorCode.NONE, 0
            if (
                found.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
                and route.client_id in turn.kept
            ):
                # kafka-python's end_offsets would ask the last test's leader until it times out.
                await _ask_leader(route, request, version, result.name, found)
            if not found.error_code:
                turn.told.add((*reader, found.offset))
                if reader in turn.rewound:
                    turn.rewound.remove(reader)
    return response


async def _ask_leader(
    route: Route,
    request: ListOffsetsRequest,
    version: int,
    topic: str,
    found: ListOffsetsPartitionResponse,
) -> None:
    """Replace the result for one partition with that of its current leader."""
    described = await route.describe(topic)
    leaders = {part.partition_index: part.leader_id for part in described.partitions}
    response = await route.ask(request, version, leaders.get(found.partition_index, -1))
    for result in response.topics:
        for part in result.partitions:
            if (result.name, part.partition_index) == (topic, found.partition_index):
                found.error_code, found.offset = part.error_code, part.offset
                found.timestamp, found.leader_epoch = part.timestamp, part.leader_epoch


async def committed_offsets(route: Route, request: OffsetFetchRequest, version: int) -> Any:
    """A group that was reading before the test began starts with the test's first record."""
    response = await route.ask(request, version)
    groups = [(group.group_id, group.topics) for group in response.groups]
    for group, topics in groups or [(request.group_id, response.topics)]:
        for topic in topics:
            name = (
                route.turn.known.name(topic.topic_id) if version >= _OFFSETS_BY_ID else topic.name
            )
            for part in topic.partitions:
                if (route.client_id, group) in route.turn.rejoined and not part.error_code:
                    part.committed_offset = max(part.committed_offset, 0)
                place = name, part.partition_index
                route.turn.told.add((route.client_id, place, part.committed_offset))
    return response
