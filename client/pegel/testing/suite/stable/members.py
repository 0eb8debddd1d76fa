"""Moves the members of groups from the test in which they joined to the current one.

A kept member is left in its old assignment until the test has records for it, and is then made to
join again. If it joined before the test has created its topics, it would wait for minutes.
A member stays out while the test has a new one in its place, because it was probably forgotten.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from pegel.consumer.group_protocol import GroupProtocolError, decode_subscription
from pegel.protocol.error_responses import refusal
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.leave_group import LeaveGroupRequest
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.protocol.messages.share_acknowledge import ShareAcknowledgeRequest
from pegel.protocol.messages.share_fetch import ShareFetchRequest
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel.protocol.schema import Message
from pegel.testing.suite import real_time
from pegel.testing.suite.stable.route import Route

# How long an idle fetch of a kept consumer takes, and how often such a member sends heartbeats.
IDLE_SECONDS = 0.1
_GONE_SECONDS = 15.0  # without a heartbeat
_NewHeartbeat = ConsumerGroupHeartbeatRequest | ShareGroupHeartbeatRequest


@dataclass(slots=True)
class _Member:
    prefix: str  # of the test in which it joined
    client_id: str
    topics: Sequence[str]
    heard_at: float
    is_new: bool  # its client was not in the group before that test
    is_dismissed: bool = False


class Members:
    """All members that have joined through the stable address, by group and member id."""

    def __init__(self) -> None:
        self._members: dict[tuple[str, str], _Member] = {}

    def is_waiting(self, route: Route, topic: str) -> bool:
        """Whether a reader of the topic with this client id has yet to join this test's group."""
        return any(
            member.client_id == route.client_id
            and member.prefix != route.turn.prefix
            and (topic in member.topics or not member.topics)
            and not member.is_dismissed
            and real_time.monotonic() - member.heard_at < _GONE_SECONDS
            for member in self._members.values()
        )

    async def answer(self, route: Route, request: Message) -> Message | None:
        """Respond to a member of an earlier test; return None for requests that brokers get."""
        group = getattr(request, "group_id", "")
        member = self._members.get((group, getattr(request, "member_id", "")))
        if member is None:
            return None
        member.heard_at = real_time.monotonic()
        if member.prefix == route.turn.prefix:
            return None
        if isinstance(request, ShareFetchRequest):
            await asyncio.sleep(IDLE_SECONDS)
        if isinstance(request, OffsetCommitRequest | ShareFetchRequest | ShareAcknowledgeRequest):
            return refusal(request, ErrorCode.NONE)
        if isinstance(request, JoinGroupRequest):
            if self._is_replaced(route, group, member):
                await asyncio.sleep(IDLE_SECONDS)
                return refusal(request, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
            await self._dismiss(route, group, member)
        elif isinstance(request, HeartbeatRequest) or (
            isinstance(request, _NewHeartbeat) and request.member_epoch > 0
        ):
            has_records = await route.turn.has_records(member.topics)
            if not has_records or self._is_replaced(route, group, member):
                return _unchanged(request)
            if isinstance(request, ShareGroupHeartbeatRequest):  # it was there before these jobs
                earliest = {"share.auto.offset.reset": "earliest"}
                admin = route.turn.client.admin
                await admin.alter_config("group", route.turn.prefix + group, earliest)
            await self._dismiss(route, group, member)
            return refusal(request, ErrorCode.UNKNOWN_MEMBER_ID)
        return None

    def _is_replaced(self, route: Route, group: str, member: _Member) -> bool:
        """Whether this test has started a member of the group that reads the same topics."""
        return any(
            other_group == group
            and other.is_new
            and other.prefix == route.turn.prefix
            and set(member.topics) <= set(other.topics)
            for (other_group, _), other in self._members.items()
        )

    async def _dismiss(self, route: Route, group: str, member: _Member) -> None:
        for topic in member.topics:
            await route.turn.provide(topic)
        member.is_dismissed = True
        route.turn.rejoined.add((route.client_id, group))
        route.turn.rejoining.add((route.client_id, group))

    def on_response(self, route: Route, request: Message, response: Any) -> None:
        """Notice members that join, change their subscriptions, or leave."""
        if isinstance(request, LeaveGroupRequest):
            for member_id in [request.member_id, *(one.member_id for one in request.members)]:
                self._members.pop((request.group_id, member_id), None)
        elif isinstance(request, JoinGroupRequest) and not response.error_code:
            with suppress(GroupProtocolError):  # not a group of consumers
                topics = decode_subscription(request.protocols[0].metadata).topics
                self._add(route, (request.group_id, response.member_id), topics)
        elif isinstance(request, _NewHeartbeat):
            key = request.group_id, response.member_id or request.member_id or ""
            names = request.subscribed_topic_names
            if request.member_epoch < 0:
                self._members.pop(key, None)
            elif not response.error_code and (names or request.member_epoch == 0):
                self._add(route, key, names or ())

    def _add(self, route: Route, key: tuple[str, str], topics: Sequence[str]) -> None:
        turn, now = route.turn, real_time.monotonic()
        if (before := self._members.get(key)) is not None:
            is_new = before.is_new and before.prefix == turn.prefix
        else:
            is_new = (route.client_id, key[0]) not in turn.rejoined
        self._members[key] = _Member(turn.prefix, route.client_id, topics, now, is_new)
        turn.rejoining.discard((route.client_id, key[0]))


def _unchanged(heartbeat: Message) -> Message:
    response = refusal(heartbeat, ErrorCode.NONE)
    if isinstance(response, ConsumerGroupHeartbeatResponse | ShareGroupHeartbeatResponse):
        response.heartbeat_interval_ms = int(IDLE_SECONDS * 1000)
    return response
