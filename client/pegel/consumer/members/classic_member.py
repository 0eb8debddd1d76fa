"""A member in the classic protocol: it joins, and one member assigns the partitions of all."""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from contextlib import suppress

from pegel.cluster.coordinator import Coordinator
from pegel.consumer.members.classic_heartbeats import ClassicHeartbeats, Identity, leave_request
from pegel.consumer.members.group_protocol import NO_GENERATION
from pegel.consumer.members.member import MemberContext
from pegel.consumer.members.member_steps import CommonStep
from pegel.consumer.members.membership import Balance, GroupOptions, Join, Membership, Sync
from pegel.consumer.topics import TopicWatch
from pegel.errors import CommitFailedError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.join_group import JoinGroupResponse
from pegel.protocol.messages.leave_group import LeaveGroupResponse
from pegel.protocol.messages.share_group_describe import (
    ShareGroupDescribeRequest,
    ShareGroupDescribeResponse,
)
from pegel.protocol.messages.sync_group import SyncGroupResponse

_numbers = itertools.count(1)
_LOOK_AGAIN = 1.0  # for a subscribed topic that does not exist yet


class ClassicMember:
    """Sends the requests that ``Membership`` asks for."""

    def __init__(self, context: MemberContext) -> None:
        self._context, self._cluster = context, context.cluster
        options, topics = context.options, context.topics
        self.core = Membership(
            GroupOptions(
                group=context.group,
                topics=tuple(sorted(topics.names)),
                assignors=options.assignors,
                session_timeout_ms=int(options.session_timeout * 1000),
                rebalance_timeout_ms=int(options.max_poll_interval * 1000),
                instance_id=options.instance_id,
                rack=options.rack or None,
            )
        )
        # A JoinGroup waits at the broker for the other members; commits must not queue behind it.
        self._purpose = f"group-{next(_numbers)}"
        self._joining = Coordinator(self._cluster, context.group, self._purpose, needs="read")
        self._heartbeats = ClassicHeartbeats(
            interval=options.heartbeat_interval,
            session_timeout=options.session_timeout,
            reader=context.reader,
            report=self._on_heartbeat,
        )
        self._watch = (
            TopicWatch(self._cluster, topics, self._on_topics, is_waiting=options.wait_for_topic)
            if topics.patterns
            else None
        )
        self._balanced: dict[str, int] = {}
        self._listens = False

    def begin(self) -> None:
        self._context.heartbeat_runner.add(self._context.group, self._heartbeats)
        self._cluster.metadata.listen(self._on_metadata)
        self._listens = True

    @property
    def identity(self) -> Identity:
        core = self.core
        return Identity(
            core.options.group, core.generation, core.member_id, core.options.instance_id
        )

    def publish(self) -> None:
        self._heartbeats.identity = self.identity if self.core.beats else None

    def came_back(self) -> None:
        if self._heartbeats.left is not None:  # its report may still be on the way
            generation, self._heartbeats.left = self._heartbeats.left, None
            self._on_heartbeat(generation, None)

    async def on_commit_refused(
        self, who: Identity, error: CommitFailedError, timeout: float
    ) -> bool:
        self.core.on_member_error(who.generation, error.code)
        self._context.woken()
        if error.code is ErrorCode.ILLEGAL_GENERATION:
            # While it moves to the next generation, it keeps its partitions, and can commit there.
            error.retriable = self.core.generation != NO_GENERATION
        return False

    # -- steps

    def next_step(self) -> CommonStep | None:
        step = self.core.next_step()
        return None if isinstance(step, Join | Balance | Sync) else step

    async def work(self) -> None:
        core, timeout = self.core, self._cluster.options.request_timeout
        wait = self._context.options.max_poll_interval
        match core.next_step():
            case Join(request=request):
                if self._watch is not None and not self._watch.has_begun:
                    await self._watch.begin()
                    return  # the request names the topics
                joined = await self._joining.ask(
                    request, JoinGroupResponse, timeout=timeout, wait=wait
                )
                is_refused = joined.error_code == ErrorCode.INCONSISTENT_GROUP_PROTOCOL
                core.on_join(joined, is_share_group=is_refused and await self._is_share_group())
            case Balance(topics=topics):
                await self._balance(topics, timeout)
            case Sync(request=request):
                synced = await self._joining.ask(
                    request, SyncGroupResponse, timeout=timeout, wait=wait
                )
                core.on_sync(synced)

    async def _is_share_group(self) -> bool:
        """Whether that is known; a JoinGroup is refused there as if the assignors differed."""
        request = ShareGroupDescribeRequest(group_ids=[self._context.group])
        timeout = self._cluster.options.request_timeout
        with suppress(PegelError):
            found = await self._joining.ask(
                request, ShareGroupDescribeResponse, _error_of_described, timeout=timeout
            )
            return _error_of_described(found) == ErrorCode.NONE
        return False

    async def _balance(self, topics: Sequence[str], timeout: float) -> None:
        response = await self._cluster.metadata.fetch(topics, timeout=timeout)
        # The broker that responded may be behind, and not know a topic yet.
        view = self._cluster.metadata.view.topics
        counts = {name: len(view[name].partitions) for name in topics if name in view}
        counts |= {t.name: len(t.partitions) for t in response.topics if t.name and t.partitions}
        self._balanced = {topic: counts.get(topic, 0) for topic in topics}
        self._cluster.metadata.want(topics)
        self.core.on_counts(counts)
        self._look_for_missing()

    # -- leaving

    def fall_silent(self) -> None:
        self._context.heartbeat_runner.remove(self._heartbeats)
        self._heartbeats.identity = None

    async def leave(self, timeout: float) -> None:
        options = self.core.options
        if self.core.member_id and options.instance_id is None:
            request = leave_request(
                options.group, self.core.member_id, None, "the consumer was closed"
            )
            await self._context.coordinator.ask(request, LeaveGroupResponse, timeout=timeout)

    def end(self) -> None:
        self.fall_silent()
        if self._watch is not None:
            self._watch.end()
        if self._listens:
            self._listens = False
            self._cluster.metadata.unlisten(self._on_metadata)
        self._cluster.pool.drop_all(self._purpose)

    # -- news

    def _on_heartbeat(self, generation: int, code: ErrorCode | None) -> None:
        if code is not None:
            self.core.on_member_error(generation, code)
        elif generation == self.core.generation:
            self._context.reader.warn(self._context.group)
            self.core.on_left("its reader did not come back in time")
        self._context.woken()

    def _on_topics(self, names: tuple[str, ...]) -> None:
        self.core.subscribe(names)
        self._context.woken()

    def _on_metadata(self) -> None:
        """The group's leader has to trigger a rebalance when the number of partitions changes."""
        if not self.core.is_leader:
            return
        topics = self._cluster.metadata.view.topics
        for name, count in self._balanced.items():
            if name in topics and len(topics[name].partitions) != count:
                self.core.request_rejoin(f"topic {name!r} has another number of partitions")
                self._context.woken()
                return
        self._look_for_missing()

    def _look_for_missing(self) -> None:
        if not self._balanced.keys() <= self._cluster.metadata.view.topics.keys():
            self._cluster.metadata.refresh_within(_LOOK_AGAIN)


def _error_of_described(response: ShareGroupDescribeResponse) -> int:
    return response.groups[0].error_code if response.groups else ErrorCode.GROUP_ID_NOT_FOUND
