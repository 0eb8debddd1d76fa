"""Heartbeats of the consumer protocol: how a member joins, learns its partitions, and leaves.

All are sent here, one after the other, so that none overtakes another. Like those of the classic
protocol (``classic_heartbeats``), they go on while the user's code blocks the member's event loop.
"""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass

from pegel.cluster.coordinator import Coordinator
from pegel.consumer.members.classic_heartbeats import PollTimer
from pegel.errors import PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.codec import max_request_elements
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from pegel.protocol.wire import cheap_elements
from pegel.runtime.scheduling.timeouts import time_limit

_JOINS, _LEAVES, _WILL_RETURN = 0, -1, -2  # member epochs with a meaning
# First pause after a new assignment, and how fast it grows to the usual interval: partitions that
# others still have to give back follow soon.
_FIRST_PAUSE, _GROWTH = 0.05, 1.3
_LEAVE_TIMEOUT = 5.0


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberOptions:
    """What a member tells the group when it joins; times in milliseconds, as in the protocol."""

    group: str
    member_id: str
    topics: tuple[str, ...]
    pattern: str | None
    assignor: str | None
    rebalance_timeout_ms: int
    instance_id: str | None = None
    rack: str | None = None


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """The partitions that the member owns; ``attempt`` counts how often it has joined."""

    attempt: int
    owned: Mapping[uuid.UUID, Sequence[int]]


@dataclass(frozen=True, slots=True)
class Left:
    """The member was made to leave, because its reader did not return in time."""


Answer = ConsumerGroupHeartbeatResponse | PegelError | Left


class HeartbeatState:
    """Chooses what the next heartbeat says; pure.

    Everything when the member joins, or if an answer may have been lost: only then does the
    coordinator accept an epoch that it has left behind. Otherwise only what has changed.
    """

    def __init__(self, options: MemberOptions) -> None:
        self._options = options
        self.epoch = _JOINS
        self._attempt = 0
        self._reported_partitions: Mapping[uuid.UUID, Sequence[int]] | None = None

    def heartbeat(
        self, status: MemberStatus
    ) -> tuple[ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatRequest]:
        """The next request, and the one to repeat it with."""
        if status.attempt != self._attempt:
            self._attempt, self.epoch, self._reported_partitions = status.attempt, _JOINS, None
        everything = self._request(self.epoch)
        everything.rack_id = self._options.rack
        everything.rebalance_timeout_ms = self._options.rebalance_timeout_ms
        everything.subscribed_topic_names = list(self._options.topics)
        everything.subscribed_topic_regex = self._options.pattern
        everything.server_assignor = self._options.assignor
        everything.topic_partitions = _listed(status.owned)
        if self._reported_partitions is None:
            return everything, everything
        changes = self._request(self.epoch)
        if status.owned != self._reported_partitions:
            changes.topic_partitions = everything.topic_partitions
        return changes, everything

    @property
    def has_begun(self) -> bool:
        """Whether the coordinator may know this member."""
        return self._attempt != 0

    def on_refused(self) -> None:
        """The coordinator has refused the last heartbeat; if it was to join, it forgets it."""
        self._reported_partitions = None
        if self.epoch == _JOINS:
            self._attempt = 0

    def on_answer(self, status: MemberStatus, epoch: int | None) -> None:
        """The member's new epoch; ``None``: the answer may be lost."""
        if epoch is None:
            self._reported_partitions = None
        else:
            self.epoch, self._reported_partitions = epoch, status.owned

    def leave(self) -> ConsumerGroupHeartbeatRequest:
        """A static member leaves for a moment only, and keeps its partitions."""
        self._attempt = 0
        return self._request(_LEAVES if self._options.instance_id is None else _WILL_RETURN)

    def _request(self, epoch: int) -> ConsumerGroupHeartbeatRequest:
        options = self._options
        return ConsumerGroupHeartbeatRequest(
            group_id=options.group,
            member_id=options.member_id,
            member_epoch=epoch,
            instance_id=options.instance_id,
        )


class ModernHeartbeats:
    """Sends the heartbeats of one member with the consumer protocol.

    The member and the heartbeat thread share this object; each attribute is written by one of them.

    Args:
        interval: seconds between heartbeats, unless the coordinator wants them more often.
        timeout: seconds after which a coordinator that does not respond is reported.
        report: called on the member's loop with the attempt and its result; with attempt 0 when the
            last heartbeat has been sent.

    Attributes:
        epoch: the member's newest epoch, written by the heartbeat thread; ``None`` if it is not a
            member.
        left: the attempt in which the heartbeat thread made the member leave.
        has_left: whether the coordinator knows that the member is gone for good.
    """

    def __init__(
        self,
        options: MemberOptions,
        *,
        interval: float,
        timeout: float,
        reader: PollTimer,
        report: Callable[[int, Answer | None], None],
    ) -> None:
        self._talk = HeartbeatState(options)
        self._interval, self._timeout = interval, timeout
        self._reader, self._report = reader, report
        self._loop = asyncio.get_running_loop()
        self._standing: MemberStatus | None = None
        self._leaving = False
        self._heart: asyncio.AbstractEventLoop | None = None
        self._news = asyncio.Event()  # used on the heartbeat thread's loop
        self._quick = _FIRST_PAUSE
        self._fenced_in = 0  # the attempt that ended with a fenced epoch
        self.epoch: int | None = None
        self.left: int | None = None
        self.has_left = False

    # -- called by the member

    def publish(self, status: MemberStatus | None) -> None:
        """Send this from now on, at once if it is new; ``None``: no heartbeats."""
        if status != self._standing:
            self._standing = status
            self.hasten()

    def leave(self) -> None:
        """Leave the group after the heartbeat that is on its way, and send no more."""
        self._leaving = True
        self.hasten()

    def hasten(self) -> None:
        """Send the next heartbeat now."""
        if self._heart is not None:
            with suppress(RuntimeError):  # that loop is closed
                self._heart.call_soon_threadsafe(self._news.set)

    # -- the heartbeat thread's side

    async def keep_alive(self, coordinator: Coordinator) -> None:
        self._heart = asyncio.get_running_loop()
        try:
            while not self._leaving:
                await self._pause(await self._beat(coordinator))
            has_joined = coordinator.was_asked and self._talk.has_begun
            self.has_left = not has_joined or await self._ask_to_leave(coordinator)
        finally:
            self._tell(0, None)

    async def _beat(self, coordinator: Coordinator) -> float | None:
        """Send one heartbeat; returns the seconds until the next, ``None``: when there is news."""
        self._news.clear()
        status = self._standing
        if status is None or status.attempt == self.left:
            return None
        if self._reader.is_overdue():
            self.left = status.attempt
            await self._ask_to_leave(coordinator)
            self._tell(status.attempt, Left())
            return None
        if 0 < self._fenced_in < status.attempt:
            # Some coordinators keep a fenced member, and would fence it again when it joins.
            await self._ask_to_leave(coordinator)
            self._fenced_in = 0
        request, again = self._talk.heartbeat(status)
        try:
            answer = await coordinator.ask(
                request,
                ConsumerGroupHeartbeatResponse,
                timeout=self._timeout,
                every=True,
                again=again,
            )
        except PegelError as error:
            self._talk.on_answer(status, None)
            self._tell(status.attempt, error)
            return self._interval
        if answer.error_code:
            self._talk.on_refused()
            self.epoch = None
            if answer.error_code == ErrorCode.FENCED_MEMBER_EPOCH:
                self._fenced_in = status.attempt
            self._tell(status.attempt, answer)
            return self._interval
        self._talk.on_answer(status, answer.member_epoch)
        self.epoch = answer.member_epoch
        self._tell(status.attempt, answer)
        pause = _FIRST_PAUSE if answer.assignment is not None else _GROWTH * self._quick
        wanted = answer.heartbeat_interval_ms / 1000 or self._interval
        self._quick = min(pause, self._interval, wanted)
        return self._quick

    async def _pause(self, seconds: float | None) -> None:
        with suppress(TimeoutError):
            async with time_limit(seconds):
                await self._news.wait()

    async def _ask_to_leave(self, coordinator: Coordinator) -> bool:
        """Whether the coordinator has answered; otherwise the session expires."""
        self.epoch = None
        try:
            await coordinator.ask(
                self._talk.leave(), ConsumerGroupHeartbeatResponse, timeout=_LEAVE_TIMEOUT
            )
        except PegelError:
            return False
        return True

    def _tell(self, attempt: int, answer: Answer | None) -> None:
        with suppress(RuntimeError):  # the member's loop is closed
            self._loop.call_soon_threadsafe(self._report, attempt, answer)


def fits(topics: int, assigned: Mapping[uuid.UUID, Sequence[int]]) -> bool:
    """Whether Pegel accepts a heartbeat with this many topic names, and with these partitions."""
    partitions = sum(cheap_elements(len(numbers)) for numbers in assigned.values())
    elements = topics + len(assigned) + partitions
    return elements <= max_request_elements(ApiKey.CONSUMER_GROUP_HEARTBEAT)


def _listed(partitions: Mapping[uuid.UUID, Sequence[int]]) -> list[TopicPartitions]:
    return [
        TopicPartitions(topic_id=topic, partitions=list(indexes))
        for topic, indexes in partitions.items()
    ]
