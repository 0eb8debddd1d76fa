"""A member in the consumer protocol (KIP-848): the coordinator assigns the partitions."""

from __future__ import annotations

import asyncio
import logging
import uuid
from contextlib import suppress

from pegel.consumer.members.classic_heartbeats import Identity
from pegel.consumer.members.group_protocol import NO_GENERATION
from pegel.consumer.members.member import MemberContext
from pegel.consumer.members.member_steps import CommonStep, Take, UseClassic
from pegel.consumer.members.modern_heartbeats import (
    Answer,
    Left,
    MemberOptions,
    MemberStatus,
    ModernHeartbeats,
    fits,
)
from pegel.consumer.members.modern_membership import Find, ModernMembership
from pegel.errors import ClosedError, CommitFailedError, GroupError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    Assignment,
    ConsumerGroupHeartbeatResponse,
)
from pegel.runtime.scheduling.timeouts import time_limit

_log = logging.getLogger("pegel.consumer")
_TAKEOVER_SESSIONS = 1.5  # sessions, for another consumer with the same instance id to end
_LOOK_AGAIN = 1.0  # for a topic that this client's brokers do not know yet
# The group has moved on to an epoch that this member has not heard of yet. In a transaction, the
# coordinator says it with the older code.
_BEHIND = {ErrorCode.STALE_MEMBER_EPOCH, ErrorCode.ILLEGAL_GENERATION}


class ModernMember:
    """Sends the requests that ``ModernMembership`` asks for."""

    def __init__(self, context: MemberContext, *, may_use_classic: bool) -> None:
        self._context, self._cluster = context, context.cluster
        self._may_use_classic = may_use_classic
        options = context.options
        self.core = ModernMembership(context.group, may_use_classic=may_use_classic)
        random = self._cluster.random
        self._options = MemberOptions(
            group=context.group,
            member_id=str(uuid.UUID(int=random.getrandbits(128), version=4)),
            topics=tuple(sorted(context.topics.names)),
            pattern=context.topics.for_brokers,
            assignor=options.server_assignor,
            rebalance_timeout_ms=int(options.max_poll_interval * 1000),
            instance_id=options.instance_id,
            rack=options.rack or None,
        )
        self._heartbeats = ModernHeartbeats(
            self._options,
            interval=options.heartbeat_interval,
            timeout=self._cluster.options.request_timeout,
            reader=context.reader,
            report=self._on_answer,
        )
        self._heard = asyncio.Event()
        self._left = asyncio.Event()
        self._refused_since: float | None = None

    def begin(self) -> None:
        self.publish()
        self._context.heartbeat_runner.add(self._context.group, self._heartbeats)

    @property
    def identity(self) -> Identity:
        epoch = self._heartbeats.epoch
        if epoch is None or self.core.generation == NO_GENERATION:
            epoch = NO_GENERATION
        options = self._options
        return Identity(options.group, epoch, options.member_id, options.instance_id)

    def publish(self) -> None:
        core = self.core
        self._heartbeats.publish(MemberStatus(core.attempt, core.owned_ids) if core.beats else None)

    def came_back(self) -> None:
        if self._heartbeats.left == self.core.attempt:  # the report may still be on its way
            self._on_answer(self.core.attempt, Left())

    async def on_commit_refused(
        self, who: Identity, error: CommitFailedError, timeout: float
    ) -> bool:
        if error.code not in _BEHIND:
            if who == self.identity:  # otherwise it has joined again since
                self.core.on_refused(self.core.attempt, error.code, None)
                self._context.woken()
            return False
        self._heartbeats.hasten()
        with suppress(TimeoutError):
            async with time_limit(timeout):
                while self.identity.generation == who.generation:
                    self._heard.clear()
                    await self._heard.wait()
        error.retriable = self.identity.generation != NO_GENERATION
        return error.retriable and self.identity.generation != who.generation

    # -- steps

    def next_step(self) -> CommonStep | UseClassic | None:
        step = self.core.next_step()
        if isinstance(step, Take):
            self.core.on_taking(step)
            self.publish()
        return None if isinstance(step, Find) else step

    async def work(self) -> None:
        step = self.core.next_step()
        assert isinstance(step, Find)
        metadata = self._cluster.metadata
        known = metadata.view.names_by_id
        if any(topic not in known for topic in step.topic_ids):
            await metadata.learn(step.topic_ids, timeout=self._cluster.options.request_timeout)
        found: dict[uuid.UUID, str | None] = {}
        for topic in step.topic_ids:
            if name := known.get(topic):
                # Brokers match patterns with internal topics, too.
                wanted = name in self._options.topics or not metadata.view.topics[name].is_internal
                found[topic] = name if wanted else None
        metadata.want(name for name in found.values() if name)
        self.core.on_names(found)
        if len(found) < len(step.topic_ids):
            self._heard.clear()
            with suppress(TimeoutError):
                async with time_limit(_LOOK_AGAIN):
                    await self._heard.wait()

    # -- leaving

    def fall_silent(self) -> None:
        """It stays a member until it has given its partitions back."""

    async def leave(self, timeout: float) -> None:
        self._heartbeats.leave()
        async with time_limit(timeout):
            await self._left.wait()
        if not self._heartbeats.has_left:
            raise ClosedError("no coordinator confirmed the request to leave")

    def end(self) -> None:
        self._context.heartbeat_runner.remove(self._heartbeats)

    # -- news

    def _on_answer(self, attempt: int, answer: Answer | None) -> None:
        core = self.core
        match answer:
            case None:
                self._left.set()
            case Left() if attempt == core.attempt and core.beats:
                self._context.reader.warn(self._context.group)
                core.on_left("its reader did not come back in time")
            case PegelError(code=ErrorCode.UNSUPPORTED_VERSION):
                core.on_refused(attempt, ErrorCode.UNSUPPORTED_VERSION, str(answer))
            case PegelError() if not (
                self._may_use_classic or fits(len(self._options.topics), core.owned_ids)
            ):
                self._context.fail(_too_many(self._context.group, answer))
            case PegelError() if core.generation == NO_GENERATION:
                self._context.fail(answer)  # otherwise a later answer tells whether it is a member
            case ConsumerGroupHeartbeatResponse(error_code=ErrorCode.UNRELEASED_INSTANCE_ID):
                self._on_unreleased(attempt)
            case ConsumerGroupHeartbeatResponse(error_code=0, assignment=assignment):
                assigned = None if assignment is None else _by_topic(assignment)
                core.on_heartbeat(attempt, answer.member_epoch, assigned)
                if self._may_use_classic and not fits(len(self._options.topics), assigned or {}):
                    reason = "it has more partitions than Pegel accepts in a heartbeat"
                    core.on_refused(attempt, ErrorCode.UNSUPPORTED_VERSION, reason)
            case ConsumerGroupHeartbeatResponse():
                core.on_refused(attempt, answer.error_code, answer.error_message)
        self._heard.set()
        self._context.woken()

    def _on_unreleased(self, attempt: int) -> None:
        """The last consumer with this instance id has not left; if it crashed, its session ends."""
        now = self._cluster.clock.monotonic()
        if self._refused_since is None:
            self._refused_since = now
            _log.warning(
                "group %r: the previous consumer with instance_id %r did not leave the group; "
                "waiting for its session to time out",
                self._context.group,
                self._options.instance_id,
            )
        elif now - self._refused_since > _TAKEOVER_SESSIONS * self._context.options.session_timeout:
            self.core.on_refused(attempt, ErrorCode.UNRELEASED_INSTANCE_ID, None)


def _too_many(group: str, error: PegelError) -> GroupError:
    return GroupError(
        f"group {group!r}: no coordinator accepts the heartbeats of this consumer, which list "
        'more topics and partitions than Pegel accepts; leave out group_protocol="consumer": '
        f"{error}"
    )


def _by_topic(assignment: Assignment) -> dict[uuid.UUID, tuple[int, ...]]:
    return {topic.topic_id: tuple(topic.partitions) for topic in assignment.topic_partitions}
