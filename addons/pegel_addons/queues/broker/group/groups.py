"""All share groups in one partition of ``__consumer_offsets``: heartbeats, and the assignment.

Members need not give up a partition before others get it. So a new target applies at once: each
member has it after its next heartbeat. The exception are partitions that are newer than the group
(``added_partitions``): members get them once the persister knows that they begin at offset 0.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.share_group_heartbeat import (
    Assignment,
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
    TopicPartitions,
)
from pegel_addons.queues.broker.group import records as r
from pegel_addons.queues.broker.group.assignor import assign_shared, place_for_one_more
from pegel_addons.queues.broker.group.group import ShareGroup, ShareMember, States
from pegel_addons.queues.broker.group.options import ShareGroupOptions
from pegel_broker.coordinator.group.addon_groups import ShardState
from pegel_broker.coordinator.group.assignors.spec import Partitions
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.modern.changes import Changes, Reply
from pegel_broker.coordinator.group.modern.errors import (
    GroupRequestError,
    missing_group,
    why_not_committed,
)
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.modern.records import target_value
from pegel_broker.coordinator.group.modern.target import changed_parts, next_target
from pegel_broker.coordinator.group.offsets import OffsetTable
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment, Record
from pegel_broker.coordinator.runtime.record_codec import is_too_long

JOINS, LEAVES = 0, -1


class ShareGroupMembers:
    """The share groups of one partition. ``options`` returns the settings of a group."""

    group_class = ShareGroup

    def __init__(self, shard: ShardState, options: Callable[[str], ShareGroupOptions]) -> None:
        self._groups = shard.groups
        self._order = shard.order
        self._topics = shard.topics
        self._options = options
        self._timers = shard.timers
        self._counters = shard.counters
        # Groups that nobody may join now, and who has closed each.
        self._closed: dict[str, Handle] = {}

    def get(self, group_id: str) -> ShareGroup | None:
        group = self._groups.get(group_id)
        return group if isinstance(group, ShareGroup) and not group.is_deleted else None

    def added_partitions(self, group: ShareGroup) -> list[tuple[UUID, int]]:
        """Partitions without a state, of topics that the group has worked on.

        They were added since then, or the topic was deleted and created again. If the group began
        at their end, it would skip the jobs that were written before a member first fetched.
        """
        found: list[tuple[UUID, int]] = []
        for topic in self._topics.sorted({name for name, _ in group.state_partitions.values()}):
            _, known = group.state_partitions.get(topic.topic_id, ("", frozenset[int]()))
            if len(known) < len(topic.partitions):
                found += [
                    (topic.topic_id, n) for n in range(len(topic.partitions)) if n not in known
                ]
        return found

    # -- the log

    def replay(self, record: Record) -> bool:
        """Returns whether it is a record of such a group. Raises RecordError."""
        return self._groups.replay(record, ShareGroup, self._order)

    def on_loaded(self, now: Moment, group: ShareGroup) -> None:
        """Members get their full session timeout."""
        for member_id in group.members:
            self._keep(now, group.group_id, member_id)

    # -- requests

    def heartbeat(
        self,
        now: Moment,
        request: ShareGroupHeartbeatRequest,
        caller: Caller,
        handle: Handle,
        initialized: Sequence[tuple[UUID, int]] = (),
    ) -> Effects:
        """Responds with a ShareGroupHeartbeatResponse.

        ``initialized``: those of ``added_partitions`` for which the persister has a state now.
        """
        effects, changes = Effects(), Changes()
        try:
            _check(request)
            with changes:
                if request.member_epoch == LEAVES:
                    answer = self._leave(now, changes, request)
                else:
                    answer = self._stay(now, changes, request, caller, initialized)
        except GroupRequestError as refusal:
            answer = ShareGroupHeartbeatResponse(
                error_code=refusal.code, error_message=refusal.message
            )
        reply = Reply(handle, answer, _failed)
        self._order.finish(effects, request.group_id, changes, reply)
        return effects

    def close(self, group_id: str, handle: Handle) -> Effects:
        """Until ``reopen``, nobody joins: what the persister has of the group is about to change.

        A member that came too early would get its place from what is deleted next. Responds with an
        ErrorCode; on failure, nothing is closed.
        """
        effects = Effects()
        group = self.get(group_id)
        if group_id in self._closed:
            effects.reply(handle, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        elif group is not None and group.members:
            effects.reply(handle, ErrorCode.NON_EMPTY_GROUP)
        else:
            self._closed[group_id] = handle
            # The last member may have left in a write that is not committed yet.
            reply = Reply(handle, ErrorCode.NONE, partial(self._not_closed, group_id, handle))
            self._order.finish(effects, group_id, Changes(), reply)
        return effects

    def _not_closed(self, group_id: str, handle: Handle, error: ErrorCode) -> ErrorCode:
        self.reopen(group_id, handle)
        return error

    def reopen(self, group_id: str, handle: Handle) -> None:
        """``handle`` is the one that has closed the group."""
        if self._closed.get(group_id) is handle:
            del self._closed[group_id]

    def change_states(
        self,
        group_id: str,
        handle: Handle,
        *,
        added: Iterable[tuple[UUID, int]] = (),
        removed: Iterable[UUID] = (),
    ) -> Effects:
        """Where the persister has states of the group, by a tool's request.

        A group that gets some need not exist. Responds with an ErrorCode.
        """
        effects, changes = Effects(), Changes()
        added = list(added)
        group = self.get(group_id)
        if group is None and added:
            try:
                group = self._create(changes, group_id)
            except GroupRequestError as refusal:
                effects.reply(handle, refusal.code)
                return effects
            value = r.GroupValue(epoch=group.epoch, metadata_hash=group.metadata_hash)
            changes.write(group, r.GROUP, value)
        if group is None or group.members:
            missing = group is None
            error = ErrorCode.GROUP_ID_NOT_FOUND if missing else ErrorCode.NON_EMPTY_GROUP
            effects.reply(handle, error)
            return effects
        states = dict(group.state_partitions)
        for topic_id in removed:
            states.pop(topic_id, None)
        for topic_id, partition in added:
            self._add_state(states, topic_id, frozenset({partition}))
        self._write_states(changes, group, states)
        reply = Reply(handle, ErrorCode.NONE, lambda error: error)
        self._order.finish(effects, group_id, changes, reply)
        return effects

    def _stay(
        self,
        now: Moment,
        changes: Changes,
        request: ShareGroupHeartbeatRequest,
        caller: Caller,
        initialized: Sequence[tuple[UUID, int]],
    ) -> ShareGroupHeartbeatResponse:
        """A member joins, or tells that it is still there."""
        group = self._joined(changes, request)
        options = self._options(group.group_id)
        known = self._member(group, request, options.max_size)
        names = request.subscribed_topic_names
        updated = replace(
            known,
            rack_id=request.rack_id or known.rack_id,
            client_id=caller.client_id,
            client_host=caller.host,
            topics=known.topics if names is None else frozenset(names),
        )
        if updated != known or known.member_id not in group.members:
            changes.write(group, r.MEMBER, updated.metadata_value(), known.member_id)
        is_new = known.member_id not in group.target
        before = group.epoch, group.metadata_hash
        has_grown = self._on_initialized(changes, group, initialized)
        changed = is_new or has_grown or updated.topics != known.topics
        self._follow_topics(changes, group, changed=changed)
        only_joins = is_new and before == (group.assignment_epoch, group.metadata_hash)
        self._assign(now, changes, group, updated if only_joins else None)
        member = self._advance(changes, group, group.members[known.member_id])
        self._keep(now, group.group_id, member.member_id)
        response = ShareGroupHeartbeatResponse(
            member_id=member.member_id,
            member_epoch=member.epoch,
            heartbeat_interval_ms=options.heartbeat_interval_ms,
        )
        if request.member_epoch == JOINS or names is not None or member.assigned != known.assigned:
            response.assignment = Assignment(
                topic_partitions=[
                    TopicPartitions(topic_id=topic_id, partitions=sorted(partitions))
                    for topic_id, partitions in sorted(member.assigned.items())
                ]
            )
        return response

    def _joined(self, changes: Changes, request: ShareGroupHeartbeatRequest) -> ShareGroup:
        """The member's group, created if it joins. Raises GroupRequestError."""
        if request.group_id in self._closed:
            raise GroupRequestError(
                ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
                "The offsets of the share group are being changed or deleted.",
            )
        group = self.get(request.group_id)
        if group is None and request.member_epoch != JOINS:
            raise missing_group(
                request.group_id, ShareGroup.group_type, exists=self._is_taken(request.group_id)
            )
        return group or self._create(changes, request.group_id)

    def _is_taken(self, group_id: str) -> bool:
        """Whether there is a group of another kind."""
        old = self._groups.get(group_id)
        if isinstance(old, ModernGroup):
            return not old.is_deleted
        return isinstance(old, ClassicGroup) and not old.is_vacant

    def _create(self, changes: Changes, group_id: str) -> ShareGroup:
        """Raises GroupRequestError."""
        if is_too_long(group_id):
            raise GroupRequestError(ErrorCode.INVALID_GROUP_ID)
        if self._is_taken(group_id):
            raise missing_group(group_id, ShareGroup.group_type, exists=True)
        old = self._groups.get(group_id)
        if old is None and self._groups.is_full:
            why = "This broker has too many groups."
            raise GroupRequestError(ErrorCode.GROUP_MAX_SIZE_REACHED, why)
        group = ShareGroup(group_id, OffsetTable() if old is None else old.offsets)
        before = self._groups.replace(group_id, group)
        changes.also(lambda: self._groups.replace(group_id, before))
        return group

    def _member(
        self, group: ShareGroup, request: ShareGroupHeartbeatRequest, max_size: int
    ) -> ShareMember:
        """Raises GroupRequestError."""
        member = group.members.get(request.member_id)
        epoch = request.member_epoch
        if member is None:
            if epoch != JOINS:
                raise _unknown(request)
            if len(group.members) >= max_size:
                raise GroupRequestError(
                    ErrorCode.GROUP_MAX_SIZE_REACHED,
                    f"The group is full with {max_size} members: stop one, or raise "
                    "group.share.max.size.",
                )
            return ShareMember(request.member_id)
        if epoch not in (JOINS, member.epoch, member.previous_epoch):
            raise GroupRequestError(
                ErrorCode.FENCED_MEMBER_EPOCH,
                f"The member sent epoch {epoch}, but is at epoch {member.epoch}: join again.",
            )
        return member

    def _leave(
        self, now: Moment, changes: Changes, request: ShareGroupHeartbeatRequest
    ) -> ShareGroupHeartbeatResponse:
        group = self.get(request.group_id)
        if group is None:
            raise missing_group(
                request.group_id, ShareGroup.group_type, exists=request.group_id in self._groups
            )
        if request.member_id not in group.members:
            raise _unknown(request)
        self._remove(now, changes, group, [request.member_id])
        return ShareGroupHeartbeatResponse(member_id=request.member_id, member_epoch=LEAVES)

    # -- the assignment

    def _follow_topics(self, changes: Changes, group: ShareGroup, *, changed: bool) -> None:
        """Begin a new group epoch if subscriptions have ``changed``, or their topics have."""
        if not changed and group.checked_at == self._topics.index:
            return
        metadata_hash = self._topics.hash_of(group.topic_names)
        if changed or metadata_hash != group.metadata_hash:
            value = r.GroupValue(epoch=group.epoch + 1, metadata_hash=metadata_hash)
            changes.write(group, r.GROUP, value)
        group.checked_at = self._topics.index

    def _assign(
        self, now: Moment, changes: Changes, group: ShareGroup, newcomer: ShareMember | None
    ) -> None:
        """``newcomer`` is the only reason for a new target, if there is just one."""
        if group.assignment_epoch >= group.epoch:
            return
        target = self._one_more(group, newcomer) or next_target(
            group, self._topics, assign_shared, lambda member: member.topics
        )
        for member_id, partitions in changed_parts(group, target).items():
            changes.write(group, r.TARGET, target_value(partitions), member_id)
        value = r.TargetMetadataValue(
            assignment_epoch=group.epoch, assignment_timestamp=now.wall_ms
        )
        changes.write(group, r.TARGET_METADATA, value)
        self._remember(changes, group)

    def _one_more(
        self, group: ShareGroup, newcomer: ShareMember | None
    ) -> dict[str, Partitions] | None:
        """Its part, if the others keep theirs: a thousand workers may join at the same time."""
        if newcomer is None:
            return None
        places = [
            (topic.topic_id, number)
            for topic in self._topics.sorted(newcomer.topics)
            for number in range(len(topic.partitions))
        ]
        place = place_for_one_more(group.target.values(), places)
        return None if place is None else {newcomer.member_id: {place[0]: frozenset({place[1]})}}

    def _remember(self, changes: Changes, group: ShareGroup) -> None:
        """In topics that are new to the group, leaders create its states, as its settings say."""
        states = dict(group.state_partitions)
        for topic in self._topics.sorted(group.topic_names - {name for name, _ in states.values()}):
            self._add_state(states, topic.topic_id, frozenset(range(len(topic.partitions))))
        self._write_states(changes, group, states)

    def _on_initialized(
        self, changes: Changes, group: ShareGroup, places: Sequence[tuple[UUID, int]]
    ) -> bool:
        """Returns whether members can get more partitions now."""
        if not places:
            return False
        before = group.state_partitions
        states = dict(before)
        for topic_id, partition in places:
            self._add_state(states, topic_id, frozenset({partition}))
        self._write_states(changes, group, states)
        return states != before

    def _add_state(self, states: States, topic_id: UUID, numbers: frozenset[int]) -> None:
        topic = self._topics.with_id(topic_id)
        had = states[topic_id][1] if topic_id in states else frozenset[int]()
        if topic is not None and not numbers <= had:
            states[topic_id] = topic.name, had | numbers

    def _write_states(self, changes: Changes, group: ShareGroup, states: States) -> None:
        """A deleted topic stays listed while members wait for one of its name."""
        if states != group.state_partitions:
            awaited = {
                name
                for name in group.topic_names
                if states.keys().isdisjoint(self._topics.ids([name]))
            }
            listed = [
                r.StateTopic(topic_id=topic_id, topic_name=name, partitions=sorted(numbers))
                for topic_id, (name, numbers) in sorted(states.items())
                if self._topics.with_id(topic_id) is not None or name in awaited
            ]
            value = r.StatePartitionsValue(initialized_topics=listed)
            changes.write(group, r.STATE_PARTITIONS, value)

    def _advance(self, changes: Changes, group: ShareGroup, member: ShareMember) -> ShareMember:
        """The member gets its part of the target, without partitions that have no state yet."""
        states = group.state_partitions
        target = {
            topic_id: ready
            for topic_id, numbers in group.target_of(member.member_id).items()
            if topic_id in states and (ready := numbers & states[topic_id][1])
        }
        if member.epoch != group.assignment_epoch or member.assigned != target:
            member = replace(
                member, epoch=group.assignment_epoch, previous_epoch=member.epoch, assigned=target
            )
            value = member.assignment_value()
            changes.write(group, r.CURRENT_ASSIGNMENT, value, member.member_id)
        return member

    def _remove(
        self, now: Moment, changes: Changes, group: ShareGroup, member_ids: Iterable[str]
    ) -> None:
        """The members are gone. If the log refuses that, their sessions begin again."""
        for member_id in member_ids:
            for kind in (r.CURRENT_ASSIGNMENT, r.TARGET, r.MEMBER):
                changes.write(group, kind, None, member_id)
            self._timers.cancel(TimerKey(TimerKind.MEMBER, group.group_id, member_id))
            changes.also(partial(self._keep, now, group.group_id, member_id))
        self._follow_topics(changes, group, changed=True)
        if not group.members:  # nothing is left to assign
            value = r.TargetMetadataValue(
                assignment_epoch=group.epoch, assignment_timestamp=now.wall_ms
            )
            changes.write(group, r.TARGET_METADATA, value)

    # -- time

    def timing(self, group: ShareGroup) -> dict[str, tuple[int, int]]:
        """By member id: its session timeout and heartbeat interval, in ms."""
        options = self._options(group.group_id)
        return dict.fromkeys(
            group.members, (options.session_timeout_ms, options.heartbeat_interval_ms)
        )

    def _keep(self, now: Moment, group_id: str, member_id: str) -> None:
        timeout = self._options(group_id).session_timeout_ms / 1000
        self._timers.set(TimerKey(TimerKind.MEMBER, group_id, member_id), now.seconds + timeout)

    def on_due(
        self, now: Moment, group_id: str, member_ids: Iterable[str], effects: Effects
    ) -> None:
        """The sessions of these members have expired."""
        group = self.get(group_id)
        late = [] if group is None else [m for m in member_ids if m in group.members]
        if group is not None and late:
            changes = Changes()
            self._counters.heartbeat_expirations += len(late)
            self._remove(now, changes, group, late)
            self._order.finish(effects, group_id, changes)


def _check(request: ShareGroupHeartbeatRequest) -> None:
    """Raises GroupRequestError."""
    problem = None
    if not request.member_id.strip():
        problem = "MemberId can't be empty."
    elif not request.group_id.strip():
        problem = "GroupId can't be empty."
    elif request.rack_id is not None and not request.rack_id.strip():
        problem = "RackId can't be empty."
    elif request.member_epoch == JOINS and not request.subscribed_topic_names:
        problem = "A member that joins must name its topics."
    elif request.member_epoch < LEAVES:
        problem = "MemberEpoch is invalid."
    elif is_too_long(request.group_id) or is_too_long(request.member_id):
        problem = "A name is too long."
    if problem is not None:
        raise GroupRequestError(ErrorCode.INVALID_REQUEST, problem)


def _unknown(request: ShareGroupHeartbeatRequest) -> GroupRequestError:
    return GroupRequestError(
        ErrorCode.UNKNOWN_MEMBER_ID,
        f"Group {request.group_id} has no member {request.member_id}: join again.",
    )


def _failed(error: ErrorCode) -> ShareGroupHeartbeatResponse:
    return ShareGroupHeartbeatResponse(error_code=error, error_message=why_not_committed(error))
