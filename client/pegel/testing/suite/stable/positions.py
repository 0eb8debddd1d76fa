"""Makes kept consumers read each test's partitions from the start, and never an earlier test's."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Any
from uuid import UUID

from pegel.protocol.error_responses import refusal
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import (
    FetchableTopicResponse,
    FetchRequest,
    FetchResponse,
    PartitionData,
)
from pegel.protocol.messages.list_offsets import ListOffsetsRequest
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.protocol.messages.offset_fetch import OffsetFetchRequest
from pegel.protocol.messages.offset_for_leader_epoch import OffsetForLeaderEpochRequest
from pegel.protocol.messages.share_fetch import ShareFetchRequest
from pegel.protocol.schema import Buffer, Message
from pegel.testing.suite.events import Place, headers_in
from pegel.testing.suite.stable.lookups import committed_offsets, list_offsets
from pegel.testing.suite.stable.members import IDLE_SECONDS, Members
from pegel.testing.suite.stable.route import Route

_NO_SESSION = 0, -1


@dataclass(slots=True)
class _Position:
    """A consumer is between the offset of its last fetch and the end of the response."""

    prefix: str
    client_id: str
    low: int
    high: int


class Positions:
    """Where each connection has read to. Consumers can share a client id, but not a connection."""

    def __init__(self, members: Members) -> None:
        self._members = members
        self._positions: dict[Place, dict[object, _Position]] = {}

    def on_closed(self, connection: object, prefix: str, *, by_client: bool) -> None:
        """Forget its positions, except old ones that the client will take to another broker."""
        for positions in self._positions.values():
            if connection in positions and (by_client or positions[connection].prefix == prefix):
                del positions[connection]

    def has_read_before(self, route: Route, topic: str) -> bool:
        """Whether a client with this id still has a position in an earlier test's topic."""
        return any(self._old(route, place) for place in self._positions if place[0] == topic)

    async def ask(self, connection: object, route: Route, request: Message, version: int) -> Any:
        """Return the response to any request, adapted if it is about positions. Raises OSError."""
        match request:
            case FetchRequest():
                return await self._fetch(connection, route, request, version)
            case ShareFetchRequest():
                return await _without_foreign_ids(route, request, version)
            case ListOffsetsRequest():
                return await list_offsets(route, request, version)
            case OffsetFetchRequest():
                return await committed_offsets(route, request, version)
            case OffsetForLeaderEpochRequest():
                return await self._epoch_ends(route, request, version)
            case OffsetCommitRequest() if not request.member_id:
                return await self._commit(route, request, version)
        return await route.ask(request, version)

    async def _fetch(
        self, connection: object, route: Route, request: FetchRequest, version: int
    ) -> FetchResponse:
        turn = route.turn
        request.session_id, request.session_epoch = _NO_SESSION  # so every fetch has its offsets
        own: list[FetchableTopicResponse] = []
        for topic in request.topics:
            name = topic.topic or turn.known.name(topic.topic_id)
            result = FetchableTopicResponse(topic=topic.topic, topic_id=topic.topic_id)
            for part in list(topic.partitions):
                offset = part.fetch_offset
                code = await self._intercept(connection, route, (name, part.partition), offset)
                if code is not None:
                    topic.partitions.remove(part)
                    result.partitions.append(_empty(part.partition, offset, code))
            if result.partitions:
                own.append(result)
        request.topics = [topic for topic in request.topics if topic.partitions]
        if not request.topics:
            await asyncio.sleep(IDLE_SECONDS)
            return FetchResponse(responses=own)
        response: FetchResponse = await _without_foreign_ids(route, request, version)
        self._on_fetched(connection, route, response)
        response.responses += own
        return response

    async def _intercept(
        self, connection: object, route: Route, place: Place, offset: int
    ) -> ErrorCode | None:
        """Return the code of an empty response, or None if the broker may get this fetch."""
        turn, positions = route.turn, self._positions.setdefault(place, {})
        owner = self._owner_of_old(connection, route, place, offset)
        if owner is not None:
            if self._members.is_waiting(route, place[0]) or not await turn.has_records([place[0]]):
                return ErrorCode.NONE
            if offset > 0:
                turn.rewound.append((route.client_id, place))
                turn.rewound_from[route.client_id, place] = offset
                positions.pop(owner, None)
                return ErrorCode.OFFSET_OUT_OF_RANGE
        positions[connection] = _Position(turn.prefix, route.client_id, offset, offset)
        return None

    def _owner_of_old(self, connection: object, route: Route, place: Place, offset: int) -> object:
        """Return the connection that reached this offset in an earlier test, or None."""
        turn = route.turn
        owners = [
            owner for owner, old in self._old(route, place).items() if old.low <= offset <= old.high
        ]
        has_rejoined = any(client_id == route.client_id for client_id, _ in turn.rejoined)
        is_told = (route.client_id, place, offset) in turn.told
        if connection in owners:
            is_current = is_told and has_rejoined and not self._members.is_waiting(route, place[0])
            return None if is_current else connection
        if is_told or offset == 0 or connection in self._positions[place]:
            return None
        return next(iter(owners), None)  # the consumer has found this test's leader by itself

    def _old(self, route: Route, place: Place) -> dict[object, _Position]:
        return {
            owner: position
            for owner, position in self._positions.get(place, {}).items()
            if position.client_id == route.client_id and position.prefix != route.turn.prefix
        }

    def _on_fetched(self, connection: object, route: Route, response: FetchResponse) -> None:
        for topic in response.responses:
            for part in topic.partitions:
                place = topic.topic or route.turn.known.name(topic.topic_id), part.partition_index
                positions = self._positions.get(place, {})
                if part.error_code:
                    positions.pop(connection, None)
                elif isinstance(part.records, Buffer) and connection in positions:
                    for header in headers_in(part.records):
                        positions[connection].high = header.next_offset
                        route.turn.told.add((route.client_id, place, header.next_offset))
                        route.turn.fetched.add((route.client_id, place))
                        route.turn.rewound_from.pop((route.client_id, place), None)

    async def _epoch_ends(self, route: Route, request: Message, version: int) -> Any:
        """Confirm old positions, or their consumers would truncate to the end of this log."""
        response = await route.ask(request, version)
        for topic in response.topics:
            for part in topic.partitions:
                if (end := self._old_end(route, (topic.topic, part.partition))) >= 0:
                    part.error_code, part.leader_epoch, part.end_offset = ErrorCode.NONE, 0, end
        return response

    def _old_end(self, route: Route, place: Place) -> int:
        """Return how far this client id read in earlier tests; -1 once it has begun in this one."""
        if any(told[:2] == (route.client_id, place) for told in route.turn.told):
            return -1
        return max((old.high for old in self._old(route, place).values()), default=-1)

    async def _commit(self, route: Route, request: OffsetCommitRequest, version: int) -> Any:
        """Commit for a consumer without membership, once it has a position in this test.

        Its old positions in other partitions are committed as 0, where it will start to read.
        """
        turn = route.turn
        parts = {
            (topic.name or turn.known.name(topic.topic_id), part.partition_index): part
            for topic in request.topics
            for part in topic.partitions
        }
        old = {
            place
            for place, part in parts.items()
            if self._is_old(route, place, part.committed_offset)
        }
        is_late = all(
            place in old or self._may_be_old(route, place, part.committed_offset)
            for place, part in parts.items()
        )
        # aiokafka commits once more after its dismissal, when a fetch may have been rewound.
        if is_late or (route.client_id, request.group_id) in turn.rejoining:
            return refusal(request, ErrorCode.NONE)
        for place in old:
            parts[place].committed_offset, parts[place].committed_leader_epoch = 0, -1
        response = await route.ask(request, version)
        for result in response.topics:
            for found in result.partitions:
                if (result.name or turn.known.name(result.topic_id), found.partition_index) in old:
                    found.error_code = ErrorCode.NONE  # this test need not have the topic
        return response

    def _is_old(self, route: Route, place: Place, offset: int) -> bool:
        """Whether this is exactly where the client stopped in an earlier test."""
        turn, reader = route.turn, (route.client_id, place)
        if reader in turn.fetched or (*reader, offset) in turn.told:
            return False
        ends = [old.high for old in self._old(route, place).values()]
        return offset in ends or offset == turn.rewound_from.get(reader)

    def _may_be_old(self, route: Route, place: Place, offset: int) -> bool:
        """Whether the client passed this offset in an earlier test, and has not learned it anew."""
        turn, reader = route.turn, (route.client_id, place)
        reached = max(turn.rewound_from.get(reader, -1), self._old_end(route, place))
        return offset <= reached and (*reader, offset) not in turn.told


def _empty(partition: int, offset: int, code: ErrorCode) -> PartitionData:
    end = -1 if code else offset
    return PartitionData(
        partition_index=partition,
        error_code=code,
        high_watermark=end,
        last_stable_offset=end,
        records=b"",
    )


async def _without_foreign_ids(
    route: Route, request: FetchRequest | ShareFetchRequest, version: int
) -> Any:
    """Replace the ids of other tests' topics, which may still exist, with ids that do not."""
    originals: dict[UUID, UUID] = {}
    for topic in request.topics:
        if route.turn.known.is_foreign(topic.topic_id, route.turn.prefix):
            unknown = UUID(int=topic.topic_id.int ^ 1)
            originals[unknown], topic.topic_id = topic.topic_id, unknown
    response = await route.ask(request, version)
    for result in response.responses:
        result.topic_id = originals.get(result.topic_id, result.topic_id)
    return response
