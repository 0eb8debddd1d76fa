"""All consumer groups with the protocol of KIP-848 in one partition of ``__consumer_offsets``."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from random import Random

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
from pegel.protocol.messages.leave_group import MemberIdentity
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.states import join_refused
from pegel_broker.coordinator.group.consumer import classic_members
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.heartbeat import (
    JOINS,
    check_request,
    heartbeat,
    kept_names,
    leave_temporarily,
    leaving_member,
)
from pegel_broker.coordinator.group.consumer.member import AWAY
from pegel_broker.coordinator.group.consumer.migration import (
    check_upgrade,
    from_classic,
    may_downgrade,
    to_classic,
)
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_broker.coordinator.group.consumer.rebalance import (
    GroupOperation,
    preferred_assignor,
    remove_members,
    update_target,
)
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.changes import Changes, CommitOrder, Reply, deletion
from pegel_broker.coordinator.group.modern.errors import (
    GroupRequestError,
    missing_group,
    why_not_committed,
)
from pegel_broker.coordinator.group.modern.group import MemberState, ModernGroup
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.coordinator.group.offsets import OffsetTable
from pegel_broker.coordinator.group.records import group_record
from pegel_broker.coordinator.group.registry import Group, Groups
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment, Record
from pegel_broker.coordinator.runtime.record_codec import is_too_long
from pegel_broker.coordinator.runtime.timers import Timers

# The maximum number of members that are removed in one batch. The limit is needed because the log
# refuses a batch that is too large.
MAX_REMOVED = 1_000


class ConsumerGroups:
    """The consumer groups of one partition.

    The constructor's argument ``options`` is a function that returns the settings of a group, and
    ``order`` is the ``CommitOrder`` that all groups in the partition share.

    ``make_classic`` is a function that returns a new classic group that is not in ``groups`` yet.
    """

    def __init__(
        self,
        groups: Groups,
        order: CommitOrder,
        topics: TopicIndex,
        options: Callable[[str], ConsumerOptions],
        timers: Timers[TimerKey],
        random: Random,
        counters: GroupCounters,
        make_classic: Callable[[str], ClassicGroup],
    ) -> None:
        self._make_classic = make_classic
        self._groups = groups
        self._order = order
        self._topics = topics
        self._options = options
        self._timers = timers
        self._random = random
        self._counters = counters

    def get(self, group_id: str) -> ConsumerGroup | None:
        group = self._groups.get(group_id)
        return group if isinstance(group, ConsumerGroup) and not group.is_deleted else None

    def assignor_of(self, group: ConsumerGroup) -> str:
        return preferred_assignor(group, self._options(group.group_id).assignors)

    # -- the log

    def replay(self, record: Record) -> bool:
        """Apply the record if it belongs to a consumer group, or else return False.

        Raises RecordError.
        """
        return self._groups.replay(record, ConsumerGroup, self._order)

    def on_loaded(self, now: Moment, group: ConsumerGroup) -> None:
        """Restart the session timeouts, and the timeouts for revoking partitions."""
        work = self._work(now, Changes(), group.group_id)
        for member_id, (session_ms, _) in self.timing(group).items():
            work.set_timer(TimerKind.MEMBER, group.group_id, member_id, session_ms)
            member = group.members[member_id]
            if member.classic is None and member.state is MemberState.UNREVOKED_PARTITIONS:
                timeout_ms = member.rebalance_timeout_ms
                work.set_timer(TimerKind.REVOCATION, group.group_id, member_id, timeout_ms)

    def timing(self, group: ConsumerGroup) -> dict[str, tuple[int, int]]:
        """Return each member's session timeout and heartbeat interval in ms, keyed by member id.

        A member that uses the classic protocol chooses both values itself. Such a member does not
        report its heartbeat interval, so the interval is returned as 0.
        """
        options = self._options(group.group_id)
        own = options.session_timeout_ms, options.heartbeat_interval_ms
        return {
            member_id: own if member.classic is None else (member.classic.session_timeout_ms, 0)
            for member_id, member in group.members.items()
        }

    # -- requests

    def heartbeat(
        self,
        now: Moment,
        request: ConsumerGroupHeartbeatRequest,
        caller: Caller,
        handle: Handle,
        may_describe: Callable[[str], bool] = lambda _topic: True,
    ) -> Effects:
        """Handle a ConsumerGroupHeartbeat request, and respond through the returned effects."""
        effects, changes, group_id = Effects(), Changes(), request.group_id
        work = self._work(now, changes, group_id, caller, may_describe)
        try:
            check_request(request, caller.version, work.options.assignors)
            if any(map(is_too_long, kept_names(request))):
                raise GroupRequestError(ErrorCode.INVALID_REQUEST, "A name is too long.")
            with changes:
                if request.member_epoch < JOINS:
                    answer = self._leave(work, request, effects)
                else:
                    answer = heartbeat(work, self._group_to_join(work, request, effects), request)
        except GroupRequestError as refusal:
            answer = ConsumerGroupHeartbeatResponse(
                error_code=refusal.code, error_message=refusal.message
            )
        self._order.finish(effects, group_id, changes, Reply(handle, answer, _heartbeat_failed))
        return effects

    def _work(
        self,
        now: Moment,
        changes: Changes,
        group_id: str,
        caller: Caller | None = None,
        may_describe: Callable[[str], bool] = lambda _topic: True,
    ) -> GroupOperation:
        return GroupOperation(
            now=now,
            changes=changes,
            options=self._options(group_id),
            topics=self._topics,
            timers=self._timers,
            random=self._random,
            counters=self._counters,
            caller=caller,
            may_describe=may_describe,
        )

    def _group_to_join(
        self, work: GroupOperation, request: ConsumerGroupHeartbeatRequest, effects: Effects
    ) -> ConsumerGroup:
        """Return the request's consumer group. Raises GroupRequestError.

        If the member is joining, a missing group is created, and a classic group is migrated.
        """
        group_id = request.group_id
        group = self.get(group_id)
        if group is not None:
            return group
        old = self._groups.get(group_id)
        classic = isinstance(old, ClassicGroup)
        if request.member_epoch != JOINS or (_exists(old) and not classic):
            raise self._missing(group_id)
        if old is None and self._groups.is_full:
            why = "This broker has too many groups."
            raise GroupRequestError(ErrorCode.GROUP_MAX_SIZE_REACHED, why)
        group = ConsumerGroup(group_id, OffsetTable() if old is None else old.offsets)
        if isinstance(old, ClassicGroup) and old.members:
            check_upgrade(work, old)
            from_classic(work, old, group)
            old.fail_waiting(effects, ErrorCode.REBALANCE_IN_PROGRESS)
        elif classic:
            work.changes.add(group_record(group_id, None))
        self._replace(work, group)
        return group

    def _replace(self, work: GroupOperation, group: ConsumerGroup | ClassicGroup) -> None:
        old = self._groups.replace(group.group_id, group)
        work.changes.also(partial(self._groups.replace, group.group_id, old))

    def _missing(self, group_id: str) -> GroupRequestError:
        exists = self._groups.get(group_id) is not None
        return missing_group(group_id, ConsumerGroup.group_type, exists=exists)

    def _leave(
        self, work: GroupOperation, request: ConsumerGroupHeartbeatRequest, effects: Effects
    ) -> ConsumerGroupHeartbeatResponse:
        group = self.get(request.group_id)
        if group is None:
            raise self._missing(request.group_id)
        member = leaving_member(group, request)
        if request.member_epoch == AWAY:
            leave_temporarily(work, group, member)
        else:
            self._remove(work, group, [member.member_id], effects)
        return ConsumerGroupHeartbeatResponse(
            member_id=request.member_id, member_epoch=request.member_epoch
        )

    def _remove(
        self, work: GroupOperation, group: ConsumerGroup, member_ids: list[str], effects: Effects
    ) -> None:
        if may_downgrade(work, group, member_ids):
            self._downgrade(work, group, member_ids, effects).prepare_rebalance(work.now, effects)
        else:
            remove_members(work, group, member_ids)

    def _downgrade(
        self, work: GroupOperation, group: ConsumerGroup, leaving: list[str], effects: Effects
    ) -> ClassicGroup:
        new = self._make_classic(group.group_id)
        new.offsets = group.offsets
        self._replace(work, new)
        to_classic(work, group, new, leaving, effects)
        return new

    # -- members with the classic protocol

    def join(
        self, now: Moment, request: JoinGroupRequest, caller: Caller, handle: Handle
    ) -> Effects:
        """Handle a classic member's JoinGroup request; respond with a JoinGroupResponse."""

        def failed(error: ErrorCode) -> JoinGroupResponse:
            return join_refused(error, request.member_id, caller.version)

        return self._classic_request(
            now,
            request.group_id,
            handle,
            failed,
            lambda work, group, effects: self._join(work, group, request, effects),
            caller,
        )

    def _join(
        self,
        work: GroupOperation,
        group: ConsumerGroup,
        request: JoinGroupRequest,
        effects: Effects,
    ) -> JoinGroupResponse:
        refused = classic_members.check_join(work, group, request)
        if refused is not None:
            return refused
        known, updated = classic_members.joining_member(work, group, request)
        response = classic_members.join(work, group, request, known, updated)
        if may_downgrade(work, group, ()):
            # This classic member has taken the place of the only remaining member that used the
            # consumer protocol. So the group now becomes a classic group.
            rebalances = group.assignment_epoch < group.epoch
            new = self._downgrade(work, group, [], effects)
            if rebalances:
                new.prepare_rebalance(work.now, effects)
        return response

    def sync(self, now: Moment, request: SyncGroupRequest, handle: Handle) -> Effects:
        """Handle a classic member's SyncGroup request; respond with a SyncGroupResponse."""
        return self._classic_request(
            now,
            request.group_id,
            handle,
            lambda error: SyncGroupResponse(error_code=error),
            lambda work, group, _: classic_members.sync(work, group, request),
        )

    def classic_heartbeat(self, now: Moment, request: HeartbeatRequest, handle: Handle) -> Effects:
        """Handle a classic member's Heartbeat request; respond with an ErrorCode."""
        return self._classic_request(
            now,
            request.group_id,
            handle,
            lambda error: error,
            lambda work, group, _: classic_members.heartbeat(work, group, request),
        )

    def leave(
        self, now: Moment, group_id: str, identities: list[MemberIdentity], handle: Handle
    ) -> Effects:
        """Handle a LeaveGroup request; respond with a list of one ErrorCode per member."""

        def decide(work: GroupOperation, group: ConsumerGroup, effects: Effects) -> list[ErrorCode]:
            member_ids, errors = classic_members.leaving(group, identities)
            if member_ids:
                self._remove(work, group, member_ids, effects)
            return errors

        return self._classic_request(
            now, group_id, handle, lambda error: [error] * len(identities), decide
        )

    def _classic_request(
        self,
        now: Moment,
        group_id: str,
        handle: Handle,
        failed: Callable[[ErrorCode], object],
        decide: Callable[[GroupOperation, ConsumerGroup, Effects], object],
        caller: Caller | None = None,
    ) -> Effects:
        effects, changes = Effects(), Changes()
        group = self.get(group_id)
        assert group is not None
        try:
            with changes:
                answer = decide(self._work(now, changes, group_id, caller), group, effects)
        except GroupRequestError as refusal:
            answer = failed(refusal.code)
        self._order.finish(effects, group_id, changes, Reply(handle, answer, failed))
        return effects

    def give_up_empty(self, group_id: str, effects: Effects) -> None:
        """Turn an empty consumer group into a classic group, for a classic member to join.

        This writes tombstones for the consumer group. Nothing has to be undone if the log refuses
        them, because the classic group's next record supersedes the consumer group anyway.
        """
        group = self.get(group_id)
        if group is not None and not group.members:
            new = self._make_classic(group_id)
            new.offsets = group.offsets
            self._order.finish(effects, group_id, deletion(group, ()))
            self._groups.replace(group_id, new)

    # -- time

    def on_due(
        self, now: Moment, group_id: str, due: list[tuple[TimerKind, str]], effects: Effects
    ) -> None:
        """Handle the group's expired timers. ``due`` lists each timer's kind and member id."""
        group = self.get(group_id)
        if group is None:
            return
        changes = Changes()
        work = self._work(now, changes, group.group_id)
        late = dict.fromkeys(member_id for _, member_id in due if member_id in group.members)
        # One batch can remove at most ``MAX_REMOVED`` members. The other members get a timer that
        # is due at once, so that the next batch removes them.
        for member_id in list(late)[MAX_REMOVED:]:
            work.set_timer(TimerKind.MEMBER, group_id, member_id, 0)
            del late[member_id]
        for kind, member_id in due:
            if member_id in late and kind is TimerKind.MEMBER:
                self._counters.heartbeat_expirations += 1
            elif member_id in late:
                self._counters.evicted += 1
        with changes:
            if late:
                self._remove(work, group, list(late), effects)
            if self.get(group_id) is group and group.members:
                update_target(work, group)
        self._order.finish(effects, group.group_id, changes)


def _exists(group: Group | None) -> bool:
    return group is not None and not (isinstance(group, ModernGroup) and group.is_deleted)


def _heartbeat_failed(error: ErrorCode) -> ConsumerGroupHeartbeatResponse:
    return ConsumerGroupHeartbeatResponse(error_code=error, error_message=why_not_committed(error))
