"""The group coordinator's state machine: all groups of one partition of ``__consumer_offsets``."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from itertools import islice
from random import Random
from typing import NamedTuple, TypeVar
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.leave_group import MemberIdentity
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest
from pegel_broker.coordinator.group.addon_groups import AddOnGroups, ShardState
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.classic import requests
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.member import CONSUMER_PROTOCOL_TYPE
from pegel_broker.coordinator.group.classic.states import (
    GroupAssignment,
    State,
    StaticRejoin,
    join_refused,
)
from pegel_broker.coordinator.group.cleanup import Cleanup, CleanupStep
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.groups import ConsumerGroups
from pegel_broker.coordinator.group.consumer.offsets import may_commit, may_commit_in_transaction
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.changes import (
    CommitOrder,
    GroupWrite,
    Reply,
    deletion,
)
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.coordinator.group.offsets import CommittedOffset, LogStart
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.records import (
    GroupMetadataValue,
    GroupRecord,
    OffsetCommitValue,
    OffsetRecord,
    group_id_of,
    group_record,
    is_offset,
    offset_record,
    read_record,
)
from pegel_broker.coordinator.group.registry import Group, Groups, exists, is_empty, is_of_addon
from pegel_broker.coordinator.group.sessions import Session
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind
from pegel_broker.coordinator.group.unused import unused_since_ms
from pegel_broker.coordinator.group.vacancies import Vacancies
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.effects import (
    TOO_LARGE,
    WRITE_MAX_BYTES,
    Effects,
    Handle,
    Moment,
    Record,
    Transaction,
    Write,
)
from pegel_broker.coordinator.runtime.record_codec import is_too_long
from pegel_broker.coordinator.runtime.timers import Timers

# The maximum number of tombstones in one batch.
MAX_TOMBSTONES = 1_000

Kind = TypeVar("Kind", bound=AddOnGroups)


class OffsetToCommit(NamedTuple):
    """The offset that a commit request contains for one partition."""

    topic: str
    partition: int
    value: OffsetCommitValue


class _Answer(NamedTuple):
    """The response to send once a write is committed. This object is the write's context.

    If the write fails, each NONE in the response is replaced by the write's error.
    """

    handle: Handle
    errors: tuple[ErrorCode, ...]


class GroupShard:
    """The ``StateMachine`` of the groups in one partition of ``__consumer_offsets``.

    Methods that take a request's ``handle`` put their response into the effects that they return.

    If ``is_standby`` is true, another broker may coordinate these groups until ``on_loaded`` is
    called. The groups are left out of this broker's metrics until then.
    """

    def __init__(
        self,
        options: GroupOptions,
        random: Random,
        counters: GroupCounters,
        *,
        topics: TopicIndex | None = None,
        consumer_options: Callable[[str], ConsumerOptions] = lambda _group_id: ConsumerOptions(),
        offset_metadata_max_bytes: Callable[[], int] = lambda: 4_096,
        initial_rebalance_delay: Callable[[], float] = lambda: 3.0,
        addon_kinds: Sequence[Callable[[ShardState], AddOnGroups]] = (),
        log_start: LogStart = lambda _topic, _partition: 0,
        is_standby: bool = False,
    ) -> None:
        self.options = options
        self._offset_metadata_max_bytes = offset_metadata_max_bytes
        self._is_standby = is_standby
        self.groups = Groups(GroupCounters() if is_standby else counters, options.max_groups)
        self._counters = counters
        self._timers: Timers[TimerKey] = Timers()
        self._order = CommitOrder()
        topics = topics or TopicIndex()
        shared = ShardState(self.groups, self._order, topics, self._timers, counters)
        self._addons = {kind.group_class: kind for kind in (new(shared) for new in addon_kinds)}

        def new_classic(group_id: str) -> ClassicGroup:
            return ClassicGroup(
                group_id, options, initial_rebalance_delay, shared.timers, random, counters
            )

        self._vacancies = Vacancies(self.groups, self._order, new_classic)
        self.consumers = ConsumerGroups(
            groups=self.groups,
            order=self._order,
            topics=topics,
            options=consumer_options,
            timers=self._timers,
            random=random,
            counters=counters,
            make_classic=new_classic,
        )
        self._cleanup = Cleanup(
            self.groups,
            self._order,
            self._timers,
            options,
            counters,
            self._vacancies.forget_if_vacant,
            log_start,
        )
        # This maps each producer with an open transaction to the groups for which that transaction
        # has offsets.
        self._open: dict[int, dict[str, None]] = {}
        # The next two attributes are used while this broker takes over the partition.
        # ``_unrestored`` has the groups that are still to be restored, in reverse order.
        # ``_restore_effects`` collects the effects of the groups restored so far.
        self._unrestored: list[Group] | None = None
        self._restore_effects = Effects()

    # -- groups

    def of_kind(self, kind: type[Kind]) -> Kind:
        """Return an add-on's groups in this partition, for the add-on's request handlers."""
        return next(found for found in self._addons.values() if isinstance(found, kind))

    def _get_or_create(self, group_id: str) -> Group:
        """Return the group with this id, creating a classic group if there is none."""
        return self.groups.get(group_id) or self._vacancies.make_classic(group_id)

    def _classic(self, group_id: str) -> ClassicGroup | None:
        group = self.groups.get(group_id)
        return group if isinstance(group, ClassicGroup) else None

    # -- StateMachine

    def replay(self, record: Record) -> None:
        """Apply a committed record. Raises RecordError."""
        found = read_record(record)
        if found is None:
            if not self.consumers.replay(record):
                for kind in self._addons.values():
                    kind.replay(record)
        elif isinstance(found, OffsetRecord):
            if found.value is not None:
                self._cleanup.on_commit_ended(record)
            self._replay_offset(found)
        else:
            self._replay_classic(found.key.group, found.value)
        if record.value is None and self._is_standby:
            self._drop_if_vacant(group_id_of(record))

    def _drop_if_vacant(self, group_id: str | None) -> None:
        """Forget the group right away if it has no members, offsets or other state.

        A broker needs this while it only replays the log and is not the coordinator. Such a broker
        has no timers to expire groups, and it may run for years.
        """
        group = None if group_id is None else self.groups.get(group_id)
        if group is None or len(group.offsets) or group.offsets.has_open:
            return
        if group.is_deleted if isinstance(group, ModernGroup) else group.is_vacant:
            self.groups.replace(group.group_id, None)

    def _replay_classic(self, group_id: str, value: GroupMetadataValue | None) -> None:
        group = self._classic(group_id)
        if value is None:
            if group is not None:
                group.persisted = None
        elif group_id not in self._order:
            # Apply the record only if the group has no uncommitted writes as a consumer or share
            # group. If there are such writes, the record is outdated: the group changed its
            # protocol after the record was written.
            (group or self._vacancies.make_classic(group_id)).persisted = value

    def _replay_offset(self, record: OffsetRecord) -> None:
        group_id, topic, partition, offset = record
        if offset is not None:
            self._get_or_create(group_id).offsets.put(topic, partition, offset)
            self._cleanup.on_offset_added(group_id, topic, offset.topic_id)
        elif (group := self.groups.get(group_id)) is not None:
            removed = group.offsets.all_of(topic, partition)
            group.offsets.remove(topic, partition)
            for each in removed:
                self._cleanup.on_offset_removed(group, topic, each.topic_id)

    # -- InTransactions

    def replay_open(self, producer_id: int, record: Record) -> None:
        """Apply a record of an open transaction. Raises RecordError.

        Only offset commits wait for the transaction to end. Any other record is applied at once.
        """
        found = read_record(record)
        if not isinstance(found, OffsetRecord) or found.value is None:
            self.replay(record)
            return
        group_id, topic, partition, offset = found.group, found.topic, found.partition, found.value
        self._get_or_create(group_id).offsets.put_open(producer_id, topic, partition, offset)
        self._cleanup.on_commit_ended(record)
        self._cleanup.on_offset_added(group_id, topic, offset.topic_id)
        self._open.setdefault(producer_id, {})[group_id] = None

    def replay_end(self, producer_id: int, *, committed: bool) -> None:
        for group_id in self._open.pop(producer_id, {}):
            group = self.groups.get(group_id)
            if group is None:
                continue
            for topic, offset in group.offsets.end(producer_id, committed=committed):
                self._cleanup.on_offset_removed(group, topic, offset.topic_id)
            if self._is_standby:
                self._drop_if_vacant(group_id)

    # -- Large

    def restore_some(self, now: Moment) -> bool:
        left = self.groups if self._unrestored is None else self._unrestored
        if len(left) <= steps.GROUPS_PER_STEP:
            return False
        self._restore(now, steps.GROUPS_PER_STEP)
        return True

    def _restore(self, now: Moment, most: int) -> None:
        if self._is_standby:
            self._is_standby = False
            self.groups.count_in(self._counters)
        if self._unrestored is None:
            self._unrestored = list(reversed(self.groups.values()))
        for _ in range(min(most, len(self._unrestored))):
            group = self._unrestored.pop()
            if isinstance(group, ClassicGroup):
                group.restore(now, self._restore_effects)
            elif isinstance(group, ConsumerGroup):
                self.consumers.on_loaded(now, group)
            else:
                self._addons[type(group)].on_loaded(now, group)
            self._vacancies.forget_if_vacant(now, group)

    def release_some(self, effects: Effects) -> bool:
        if len(self.groups) <= steps.GROUPS_PER_STEP:
            return False
        self._release(effects, steps.GROUPS_PER_STEP)
        return True

    def _release(self, effects: Effects, most: int) -> None:
        for group_id in list(islice(self.groups, most)):
            group = self.groups.replace(group_id, None)
            if isinstance(group, ClassicGroup):
                group.fail_waiting(effects, ErrorCode.NOT_COORDINATOR)

    # -- StateMachine

    def on_loaded(self, now: Moment) -> Effects:
        self._restore(now, len(self.groups))
        self._cleanup.schedule_retention(now)
        effects, self._restore_effects, self._unrestored = self._restore_effects, Effects(), None
        return effects

    def on_committed(self, now: Moment, write: Write) -> Effects:
        effects = Effects()
        context = write.context
        if isinstance(context, _Answer):
            effects.reply(context.handle, context.errors)
        elif isinstance(context, GroupWrite):
            self._order.committed(effects, context)
        elif isinstance(context, CleanupStep):
            self._cleanup.on_written(now, context, effects)
        elif isinstance(context, GroupAssignment | StaticRejoin):
            group = self._classic(context.group_id)
            if group is not None and isinstance(context, GroupAssignment):
                group.on_assignment_committed(now, context.generation, effects)
            elif group is not None and isinstance(context, StaticRejoin):
                requests.static_rejoin_committed(group, now, context, effects)
        self._forget_vacant_of(now, write)
        self._cleanup.schedule_retention(now)
        return effects

    def _forget_vacant_of(self, now: Moment, write: Write) -> None:
        """Forget the groups that the tombstones in ``write`` have deleted.

        As in Kafka, a group that has merely lost its only remaining offset stays until the next
        check for expiration.
        """
        names = dict.fromkeys(
            found.key.group
            for record in write.records
            if record.value is None
            and not is_offset(record)
            and isinstance(found := read_record(record), GroupRecord)
        )
        if isinstance(write.context, GroupWrite):
            names[write.context.group_id] = None
        for name in names:
            if name in self.groups:
                self._vacancies.forget_if_vacant(now, self.groups[name])

    def on_failed(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        for record in write.records:
            if record.value is not None:
                self._cleanup.on_commit_ended(record)
        return self._fail(now, write, error)

    def _fail(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        effects = Effects()
        context = write.context
        if error in TOO_LARGE and isinstance(context, _Answer):
            error = ErrorCode.INVALID_COMMIT_OFFSET_SIZE
        elif error in TOO_LARGE and isinstance(context, GroupWrite):
            error = ErrorCode.GROUP_MAX_SIZE_REACHED
        elif error in TOO_LARGE:
            error = ErrorCode.UNKNOWN_SERVER_ERROR
        if isinstance(context, _Answer):
            effects.reply(context.handle, tuple(e or error for e in context.errors))
        elif isinstance(context, GroupWrite):
            self._order.refused(effects, context, error)
        elif isinstance(context, CleanupStep):
            self._cleanup.on_not_written(now)
        elif isinstance(context, GroupAssignment | StaticRejoin):
            group = self._classic(context.group_id)
            if group is not None and isinstance(context, GroupAssignment):
                group.on_assignment_failed(now, context.generation, error, effects)
                self._vacancies.forget_if_vacant(now, group)
            elif group is not None and isinstance(context, StaticRejoin):
                requests.static_rejoin_failed(group, now, context, error, effects)
        return effects

    def on_late(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        if not isinstance(write.context, GroupWrite):
            return self._fail(now, write, error)
        effects = Effects()
        self._order.delayed(effects, write.context, error)
        return effects

    def next_deadline(self) -> float | None:
        return self._timers.next_deadline()

    def on_time(self, now: Moment) -> Effects:
        effects = Effects()
        ahead: dict[str, list[tuple[TimerKind, str]]] = {}
        for kind, group_id, member_id in self._timers.due(now.seconds):
            if kind is TimerKind.RETENTION:
                self._cleanup.on_retention_timer(now)
                continue
            if kind is TimerKind.CLEANUP:
                self._cleanup.on_step_timer(now, effects)
                continue
            group = self._classic(group_id)
            if group is None:
                ahead.setdefault(group_id, []).append((kind, member_id))
            elif kind is TimerKind.MEMBER:
                group.on_member_timer(now, member_id, effects)
            elif kind is TimerKind.JOIN:
                group.on_join_timer(now, effects)
            elif kind is TimerKind.SYNC:
                group.on_sync_timer(now, effects)
            if group is not None:
                self._vacancies.forget_if_vacant(now, group)
        for group_id, due in ahead.items():
            self.consumers.on_due(now, group_id, due, effects)
            for addon in self._addons.values():
                addon.on_due(now, group_id, [member_id for _, member_id in due], effects)
        return effects

    def on_unload(self) -> Effects:
        effects = Effects()
        self._release(effects, len(self.groups))
        return effects

    # -- members

    def join(
        self, now: Moment, request: JoinGroupRequest, caller: Caller, handle: Handle
    ) -> Effects:
        """Handle a JoinGroup request; respond with a JoinGroupResponse."""
        effects = Effects()
        timeout, options = request.session_timeout_ms, self.options
        group = self.groups.get(request.group_id)
        error = ErrorCode.NONE
        if not request.group_id or is_too_long(request.group_id):
            error = ErrorCode.INVALID_GROUP_ID
        elif any(map(is_too_long, requests.kept_texts(request))):
            error = ErrorCode.INVALID_REQUEST
        elif not options.session_timeout_min_ms <= timeout <= options.session_timeout_max_ms:
            error = ErrorCode.INVALID_SESSION_TIMEOUT
        elif group is None and request.member_id:
            error = ErrorCode.UNKNOWN_MEMBER_ID
        elif group is None and self.groups.is_full:
            error = ErrorCode.GROUP_MAX_SIZE_REACHED
        elif is_of_addon(group):
            error = ErrorCode.INCONSISTENT_GROUP_PROTOCOL
        if error:
            effects.reply(handle, join_refused(error, request.member_id, caller.version))
            return effects
        is_new = self._classic(request.group_id) is None
        self.consumers.give_up_empty(request.group_id, effects)
        if self.consumers.get(request.group_id) is not None:
            return self.consumers.join(now, request, caller, handle)
        group = self._classic(request.group_id) or self._vacancies.make_classic(request.group_id)
        requests.join(group, now, request, caller, handle, effects)
        self._vacancies.forget_if_vacant(now, group)
        if is_new and request.group_id in self.groups:
            # As in Kafka, write a record for the new group, so that the next coordinator knows
            # about the group.
            value = GroupMetadataValue(
                protocol=None, leader=None, current_state_timestamp=now.wall_ms
            )
            effects.write([group_record(request.group_id, value)])
        return effects

    def sync(
        self, now: Moment, request: SyncGroupRequest, caller: Caller, handle: Handle
    ) -> Effects:
        """Handle a SyncGroup request; respond with a SyncGroupResponse."""
        if self.consumers.get(request.group_id) is not None:
            return self.consumers.sync(now, request, handle)
        effects = Effects()
        group = self._classic(request.group_id)
        if group is None:
            error = ErrorCode.UNKNOWN_MEMBER_ID if request.group_id else ErrorCode.INVALID_GROUP_ID
            effects.reply(handle, SyncGroupResponse(error_code=error))
        else:
            requests.sync(group, now, request, caller, handle, effects)
        return effects

    def heartbeat(self, now: Moment, request: HeartbeatRequest, handle: Handle) -> Effects:
        """Handle a Heartbeat request; respond with an ErrorCode."""
        if self.consumers.get(request.group_id) is not None:
            return self.consumers.classic_heartbeat(now, request, handle)
        effects = Effects()
        group = self._classic(request.group_id)
        if group is not None:
            error = requests.heartbeat(group, now, request)
        else:
            error = ErrorCode.UNKNOWN_MEMBER_ID if request.group_id else ErrorCode.INVALID_GROUP_ID
        effects.reply(handle, error)
        return effects

    def leave(
        self, now: Moment, group_id: str, leaving: list[MemberIdentity], handle: Handle
    ) -> Effects:
        """Handle a LeaveGroup request; respond with a list of one ErrorCode per member."""
        if self.consumers.get(group_id) is not None:
            return self.consumers.leave(now, group_id, leaving, handle)
        effects = Effects()
        group = self._classic(group_id)
        if group is None:
            effects.reply(handle, [ErrorCode.UNKNOWN_MEMBER_ID] * len(leaving))
            return effects
        effects.reply(handle, requests.leave(group, now, leaving, effects))
        self._vacancies.forget_if_vacant(now, group)
        return effects

    def rebalance(self, now: Moment, group_id: str) -> Effects:
        """Ask the members of a classic group to join again, unless they have been asked."""
        effects, group = Effects(), self._classic(group_id)
        if group is not None and group.members:
            group.rebalance_or_complete(now, effects)
        return effects

    def sessions(self, now: float, group: Group) -> dict[str, Session]:
        """Return the members' sessions, keyed by member id; ``now`` is in seconds."""
        if isinstance(group, ClassicGroup):
            timing = {m.member_id: (m.session_timeout_ms, 0) for m in group.members.values()}
        elif isinstance(group, ConsumerGroup):
            timing = self.consumers.timing(group)
        else:
            timing = dict(self._addons[type(group)].timing(group))
        found = {}
        for member_id, of_member in timing.items():
            key = TimerKey(TimerKind.MEMBER, group.group_id, member_id)
            is_waiting = isinstance(group, ClassicGroup) and group.members[member_id].is_waiting
            deadline = None if is_waiting else self._timers.deadline(key)
            found[member_id] = Session.of(now, deadline, *of_member)
        return found

    # -- offsets

    def commit_offsets(
        self,
        now: Moment,
        request: OffsetCommitRequest,
        offsets: Sequence[OffsetToCommit],
        version: int,
        handle: Handle,
    ) -> Effects:
        """Commit offsets; respond with a tuple of one ErrorCode for each of ``offsets``.

        As in Kafka, the group whose id is the empty string can have offsets, although it cannot
        have members. Groups of add-ons have no offsets.
        """
        group = self.groups.get(request.group_id)
        if is_too_long(request.group_id):
            error = ErrorCode.INVALID_GROUP_ID
        elif is_of_addon(group):
            error = ErrorCode.GROUP_ID_NOT_FOUND
        elif isinstance(group, ConsumerGroup):
            error = may_commit(
                group,
                request.member_id,
                request.generation_id_or_member_epoch,
                _partitions(offsets),
                version,
            )
        elif isinstance(group, ClassicGroup):
            error = requests.may_commit(group, now, request)
        elif request.generation_id_or_member_epoch >= 0:
            error = ErrorCode.GROUP_ID_NOT_FOUND if version >= 9 else ErrorCode.ILLEGAL_GENERATION
        elif self.groups.is_full:
            error = ErrorCode.INVALID_COMMIT_OFFSET_SIZE
        else:
            error = ErrorCode.NONE
        return self._commit(request.group_id, offsets, error, handle)

    def commit_in_transaction(
        self,
        request: TxnOffsetCommitRequest,
        offsets: Sequence[OffsetToCommit],
        version: int,
        handle: Handle,
    ) -> Effects:
        """Like ``commit_offsets``, but the offsets take effect when the transaction commits."""
        group = self.groups.get(request.group_id)
        if not request.group_id or is_too_long(request.group_id):
            error = ErrorCode.INVALID_GROUP_ID
        elif is_of_addon(group):
            error = ErrorCode.GROUP_ID_NOT_FOUND
        elif isinstance(group, ConsumerGroup):
            error = may_commit_in_transaction(
                group,
                request.member_id,
                request.group_instance_id,
                request.generation_id,
                _partitions(offsets),
                version,
            )
        elif isinstance(group, ClassicGroup):
            error = requests.may_commit_in_transaction(group, request)
        elif request.generation_id >= 0:
            error = ErrorCode.GROUP_ID_NOT_FOUND if version >= 6 else ErrorCode.ILLEGAL_GENERATION
        elif self.groups.is_full:
            error = ErrorCode.INVALID_COMMIT_OFFSET_SIZE
        else:
            error = ErrorCode.NONE
        transaction = Transaction(request.producer_id, request.producer_epoch)
        return self._commit(request.group_id, offsets, error, handle, transaction)

    def _commit(
        self,
        group_id: str,
        offsets: Sequence[OffsetToCommit],
        refusal: ErrorCode,
        handle: Handle,
        transaction: Transaction | None = None,
    ) -> Effects:
        """Write the offsets. If ``refusal`` is an error, respond with that error instead.

        The response has one error code for every offset.
        """
        effects = Effects()
        if not refusal and len(group_id) * len(offsets) > WRITE_MAX_BYTES:
            # Each record repeats the group id, so a small request could produce gigabytes of
            # records. Refuse such a request before the records are built.
            refusal = ErrorCode.INVALID_COMMIT_OFFSET_SIZE
        if refusal:
            effects.reply(handle, (refusal,) * len(offsets))
            return effects
        limit = self._offset_metadata_max_bytes()
        errors: list[ErrorCode] = []
        records: list[Record] = []
        for wanted in offsets:
            if len(wanted.value.metadata) > limit:
                errors.append(ErrorCode.OFFSET_METADATA_TOO_LARGE)
                continue
            errors.append(ErrorCode.NONE)
            records.append(offset_record(group_id, wanted.topic, wanted.partition, wanted.value))
        if records:
            self._counters.offset_commits += len(records)
            self._cleanup.on_commit_begun(records)
            effects.write(records, _Answer(handle, tuple(errors)), transaction)
        else:
            effects.reply(handle, tuple(errors))
        return effects

    def may_replace_offset(self, group_id: str, old: CommittedOffset, new: OffsetToCommit) -> bool:
        """Whether no client's commit has replaced ``old``, or is about to."""
        return (
            self.offset(group_id, new.topic, new.partition) == old
            and not self.is_open(group_id, new.topic, new.partition)
            and not self._cleanup.is_committing(offset_record(group_id, *new))
        )

    def replace_offset(self, group_id: str, new: OffsetToCommit, handle: Handle) -> Effects:
        """Commit for the coordinator itself; respond with a tuple of one ErrorCode."""
        effects, record = Effects(), offset_record(group_id, *new)
        self._cleanup.on_commit_begun([record])
        effects.write([record], _Answer(handle, (ErrorCode.NONE,)))
        return effects

    def offset(self, group_id: str, topic: str, partition: int) -> CommittedOffset | None:
        """Return the committed offset. A deleted topic has none, even if its name is reused."""
        group = self.groups.get(group_id)
        found = None if group is None else group.offsets.get(topic, partition)
        return None if found is None or self._cleanup.is_of_deleted_topic(topic, found) else found

    def is_open(self, group_id: str, topic: str, partition: int) -> bool:
        """Whether an open transaction has an offset for this partition."""
        group = self.groups.get(group_id)
        return group is not None and group.offsets.is_open(topic, partition)

    def all_offsets(self, group_id: str) -> list[tuple[str, int, CommittedOffset]]:
        """Return the offsets of existing topics, sorted by topic and partition."""
        group = self.groups.get(group_id)
        return [
            (topic, partition, offset)
            for topic, partition, offset in (() if group is None else group.offsets)
            if not self._cleanup.is_of_deleted_topic(topic, offset)
        ]

    def delete_offsets(
        self, group_id: str, wanted: Sequence[tuple[str, int]], handle: Handle
    ) -> Effects:
        """Delete the group's offsets for the partitions that are listed in ``wanted``.

        The response is a tuple with one ErrorCode per partition, or a single ErrorCode if the error
        concerns the whole group.
        """
        effects = Effects()
        group = self.groups.get(group_id)
        if not exists(group) or is_of_addon(group):
            effects.reply(handle, ErrorCode.GROUP_ID_NOT_FOUND)
            return effects
        assert group is not None
        subscribed: Collection[str] = ()
        if isinstance(group, ModernGroup):
            subscribed = group.topic_names
        elif group.state is not State.EMPTY:
            if group.protocol_type != CONSUMER_PROTOCOL_TYPE:
                effects.reply(handle, ErrorCode.NON_EMPTY_GROUP)
                return effects
            found = group.roster.subscription(group.protocol_name)
            # If a consumer's subscription is not known, assume that it includes all of these
            # topics.
            subscribed = {topic for topic, _ in wanted} if found is None else found
        busy = ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
        errors = tuple(busy if topic in subscribed else ErrorCode.NONE for topic, _ in wanted)
        records = [
            offset_record(group_id, topic, partition, None)
            for topic, partition in wanted
            if topic not in subscribed and group.offsets.is_known(topic, partition)
        ]
        if records:
            effects.write(records, _Answer(handle, errors))
        else:
            effects.reply(handle, errors)
        return effects

    # -- deletion

    def is_unused_since(self, group_id: str, since_ms: int) -> bool:
        """Whether the group still has no members, and no commit has followed or is about to."""
        group = self.groups.get(group_id)
        return (
            group is not None
            and unused_since_ms(group, since_ms) == since_ms
            and not self._cleanup.has_commits_of(group_id)
        )

    def delete_group(self, group_id: str, handle: Handle) -> Effects:
        """Delete an empty group and its offsets; respond with a tuple of one ErrorCode."""
        effects = Effects()
        group = self.groups.get(group_id)
        error = ErrorCode.NONE
        if not exists(group):
            error = ErrorCode.GROUP_ID_NOT_FOUND
        elif group is not None and not is_empty(group):
            error = ErrorCode.NON_EMPTY_GROUP
        if error:
            effects.reply(handle, (error,))
            return effects
        assert group is not None
        records = [
            offset_record(group_id, topic, partition, None)
            for topic, partition in group.offsets.known()
        ]
        if isinstance(group, ClassicGroup):
            records.append(group_record(group_id, None))
        while len(records) > MAX_TOMBSTONES:
            effects.write(records[:MAX_TOMBSTONES])
            del records[:MAX_TOMBSTONES]
        if isinstance(group, ModernGroup):
            reply = Reply(handle, (ErrorCode.NONE,), lambda error: (error,))
            self._order.finish(effects, group_id, deletion(group, records), reply)
        else:
            effects.write(records, _Answer(handle, (ErrorCode.NONE,)))
        return effects

    def forget_offsets(
        self, live: Callable[[str], UUID | None], deleted: Mapping[UUID, str] | None = None
    ) -> Effects:
        """Delete the offsets of deleted topics, even if a topic's name is in use again.

        The offsets are hidden at once. Their tombstones are written later, a few at a time.

        Args:
            live: a function that takes a topic's name and returns the topic's id, or None if the
                topic does not exist.
            deleted: the topics that have just been deleted. If this is None, all topics are
                checked.
        """
        return self._cleanup.forget_topics(live, deleted)


def _partitions(offsets: Sequence[OffsetToCommit]) -> Iterator[tuple[UUID, int]]:
    for offset in offsets:
        yield offset.value.topic_id, offset.partition
