"""Removes offsets of deleted topics, and offsets and groups that have expired, in short steps."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple
from uuid import UUID

from pegel.protocol.schema import NULL_UUID
from pegel_broker.coordinator.group.classic.states import State
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.changes import CommitOrder, deletion
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.offsets import CommittedOffset, LogStart
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.records import group_id_of, group_record, offset_record
from pegel_broker.coordinator.group.registry import Group, Groups, exists, is_empty, is_of_addon
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.effects import Effects, Moment, Record
from pegel_broker.coordinator.runtime.timers import Timers
from pegel_broker.coordinator.runtime.topic_index import TopicIndex

_RETENTION = TimerKey(TimerKind.RETENTION)
_STEP = TimerKey(TimerKind.CLEANUP)
# A cleanup step ends after a fixed number of checks. Deleting a consumer group takes a separate
# write, so each deletion counts as this many checks.
_CHECKS_PER_DELETION = 50


class _Topic(NamedTuple):
    """A topic for which offsets have been committed.

    ``topic_id`` is null for records that were written by Kafka versions below 4.1.
    """

    name: str
    topic_id: UUID


@dataclass(slots=True)
class CleanupStep:
    """The results of one cleanup step. This object is the ``context`` of the step's write.

    Attributes:
        expired: by group, how many of the tombstones are for expired offsets.
        checks: how many groups and offsets the step has looked at.
        is_done_with_some: whether the step found a group in which nothing is left to remove.
    """

    tombstones: list[Record] = field(default_factory=list)
    expired: dict[str, int] = field(default_factory=dict)
    checks: int = 0
    is_done_with_some: bool = False

    @property
    def is_full(self) -> bool:
        return (
            len(self.tombstones) >= steps.TOMBSTONES_PER_STEP
            or self.checks >= steps.CHECKS_PER_STEP
        )


class Cleanup:
    """Removes the obsolete offsets and groups of one ``GroupShard`` in the background.

    The work is done in short steps. A group is checked again and again until a step finds nothing
    to remove in it. So if the log refuses a tombstone, a later step writes the tombstone again. A
    new coordinator continues from the state that it has replayed.
    """

    def __init__(
        self,
        groups: Groups,
        order: CommitOrder,
        timers: Timers[TimerKey],
        options: GroupOptions,
        counters: GroupCounters,
        forget_if_vacant: Callable[[Moment, Group], None],
        log_start: LogStart,
    ) -> None:
        self._log_start = log_start
        self._groups = groups
        self._order = order
        self._timers = timers
        self._options = options
        self._counters = counters
        self._forget_if_vacant = forget_if_vacant
        # This index maps each topic to the groups that may have offsets for the topic.
        self._index: TopicIndex[_Topic, str] = TopicIndex()
        # ``_live`` is a function that returns the id of the topic with a given name, or None if
        # there is no such topic. It is not set until this broker is the coordinator, because before
        # that the broker's metadata may be older than the log.
        self._live: Callable[[str], UUID | None] | None = None
        # The groups that still have to be checked for expired offsets in the current pass. They are
        # taken from the end of the list.
        self._unchecked: list[str] = []
        # For each record key, the number of offset commits that are in the log but not replayed
        # yet. No tombstone is written for such a key, because the tombstone would follow the commit
        # in the log and delete the new offset.
        self._committing: dict[bytes, int] = {}
        self._is_writing = False

    # -- what the shard reports

    def on_commit_begun(self, records: Sequence[Record]) -> None:
        for record in records:
            self._committing[record.key] = self._committing.get(record.key, 0) + 1

    def on_commit_ended(self, record: Record) -> None:
        """Note that the commit's record was replayed, or that the log has refused it."""
        count = self._committing.pop(record.key, 0)
        if count > 1:
            self._committing[record.key] = count - 1

    def is_committing(self, record: Record) -> bool:
        """Whether a commit with this record's key is in the log, but not replayed yet."""
        return record.key in self._committing

    def has_commits_of(self, group_id: str) -> bool:
        """Whether any commit of this group is in the log, but not replayed yet."""
        return any(group_id_of(Record(key, None)) == group_id for key in self._committing)

    def on_offset_added(self, group_id: str, topic: str, topic_id: UUID) -> None:
        added = _Topic(topic, topic_id)
        if self._index.add(added, group_id) and not self._exists(added):
            # The topic was deleted while the commit was being replicated.
            self._index.mark_deleted([added])
            self._schedule_step(steps.AT_ONCE)

    def on_offset_removed(self, group: Group, topic: str, topic_id: UUID) -> None:
        if not group.offsets.has_topic(topic):
            self._index.discard(_Topic(topic, topic_id), group.group_id)

    def on_written(self, now: Moment, step: CleanupStep, effects: Effects) -> None:
        for group_id, count in step.expired.items():
            self._counters.expired_offsets += count
            effects.log("offsets_deleted", group=group_id, count=count, reason="expired")
        self._is_writing = False
        self._schedule_step(now.seconds)

    def on_not_written(self, now: Moment) -> None:
        self._is_writing = False
        self._schedule_step(now.seconds + steps.STEP_RETRY)

    # -- deleted topics

    def is_of_deleted_topic(self, topic: str, offset: CommittedOffset) -> bool:
        """Whether the offset's topic was deleted, in which case the offset is no longer valid."""
        index = self._index
        return index.has_leftovers and index.is_deleted(_Topic(topic, offset.topic_id))

    def forget_topics(
        self, live: Callable[[str], UUID | None], deleted: Mapping[UUID, str] | None
    ) -> Effects:
        """See ``GroupShard.forget_offsets``."""
        self._live = live
        if deleted is None:
            self._index.mark_deleted(t for t in self._index.topics if not self._exists(t))
        if deleted and len(deleted) > len(self._index.topics):  # every shard hears of all topics
            used = {topic.name for topic in self._index.topics}
            deleted = {topic_id: name for topic_id, name in deleted.items() if name in used}
        for topic_id, name in (deleted or {}).items():
            self._index.mark_deleted([_Topic(name, topic_id), _Topic(name, NULL_UUID)])
        effects, step = Effects(), CleanupStep()
        if not self._is_writing:
            self._remove_leftovers(step)
            self._write(step, effects)
            self._schedule_step(steps.AT_ONCE)
        return effects

    def _exists(self, topic: _Topic) -> bool:
        if self._live is None:
            return True
        topic_id = self._live(topic.name)
        return topic_id is not None and topic.topic_id in (topic_id, NULL_UUID)

    def _remove_leftovers(self, step: CleanupStep) -> None:
        # The index may list a group more than once, if several deleted topics had the same name.
        seen = set()
        for topic, group_id in self._index.leftovers(steps.TOMBSTONES_PER_STEP):
            if step.is_full:
                return
            if (topic.name, group_id) in seen:
                continue
            seen.add((topic.name, group_id))
            group = self._groups.get(group_id)
            if group is None or not self._remove_leftovers_of(group, topic.name, step):
                self._index.discard(topic, group_id)
                step.is_done_with_some = True

    def _remove_leftovers_of(self, group: Group, topic: str, step: CleanupStep) -> bool:
        """Add tombstones for the group's offsets of a deleted topic.

        Returns whether the group has any such offsets.
        """
        has_any = False
        for partition in group.offsets.partitions_of(topic):
            step.checks += 1
            offsets = group.offsets.all_of(topic, partition)
            are_left = [self.is_of_deleted_topic(topic, offset) for offset in offsets]
            has_any = has_any or any(are_left)
            # Write no tombstone if an open transaction has an offset for a new topic of the same
            # name, because the tombstone would delete that offset too.
            if all(are_left):
                self._add_tombstone(step, group, topic, partition)
            if has_any and step.is_full:
                break
        return has_any

    # -- expiration

    def schedule_retention(self, now: Moment) -> None:
        """Schedule the next check for expired offsets, if there are any groups."""
        if self._groups and _RETENTION not in self._timers:
            interval = self._options.offsets_retention_check_interval
            self._timers.set(_RETENTION, now.seconds + interval)

    def on_retention_timer(self, now: Moment) -> None:
        if not self._unchecked:
            self._unchecked = list(reversed(self._groups))
            self._schedule_step(now.seconds)
        self.schedule_retention(now)

    def _expire(self, now: Moment, step: CleanupStep, effects: Effects) -> None:
        again = []
        while self._unchecked and not step.is_full:
            group = self._groups.get(self._unchecked.pop())
            step.checks += 1
            if group is None:
                step.is_done_with_some = True
            elif self._expire_offsets(now, group, step) or self._expire_group(group, step, effects):
                again.append(group.group_id)
            else:
                step.is_done_with_some = True
                self._forget_if_vacant(now, group)
        self._unchecked += reversed(again)

    def _expire_offsets(self, now: Moment, group: Group, step: CleanupStep) -> bool:
        """Add tombstones for the group's expired offsets; return whether there were any."""
        before = len(step.tombstones)
        step.checks += len(group.offsets)
        retention_ms = self._options.offsets_retention_ms
        for topic, partition in _expired(now, group, retention_ms, self._log_start):
            self._add_tombstone(step, group, topic, partition)
            if len(step.tombstones) >= steps.TOMBSTONES_PER_STEP:
                break
        if count := len(step.tombstones) - before:
            step.expired[group.group_id] = count
        return count > 0

    def _expire_group(self, group: Group, step: CleanupStep, effects: Effects) -> bool:
        """Delete the group if it has neither members nor offsets; return whether it was deleted."""
        if not exists(group) or not is_empty(group) or is_of_addon(group):
            return False
        if len(group.offsets) or group.offsets.has_open:
            return False
        if isinstance(group, ModernGroup):
            self._order.finish(effects, group.group_id, deletion(group, ()))
            step.checks += _CHECKS_PER_DELETION
            return True
        if group.pending or group.persisted is None:
            return False
        step.tombstones.append(group_record(group.group_id, None))
        return True

    # -- steps

    def on_step_timer(self, now: Moment, effects: Effects) -> None:
        if self._is_writing:
            return
        step = CleanupStep()
        self._remove_leftovers(step)
        self._expire(now, step, effects)
        self._write(step, effects)
        self._schedule_step(now.seconds + (0 if step.is_done_with_some else steps.STEP_RETRY))

    def _add_tombstone(self, step: CleanupStep, group: Group, topic: str, partition: int) -> None:
        tombstone = offset_record(group.group_id, topic, partition, None)
        if tombstone.key not in self._committing:
            step.tombstones.append(tombstone)

    def _write(self, step: CleanupStep, effects: Effects) -> None:
        if step.tombstones:
            self._is_writing = True
            effects.write(step.tombstones, step)

    def _schedule_step(self, deadline: float) -> None:
        if not self._is_writing and (self._unchecked or self._index.has_leftovers):
            self._timers.set(_STEP, deadline)


def _expired(
    now: Moment, group: Group, retention_ms: int, log_start: LogStart
) -> Iterable[tuple[str, int]]:
    idle_since = None
    subscribed: Collection[str] = ()
    if isinstance(group, ModernGroup):
        subscribed = group.topic_names
        if not group.members:
            if group.empty_since_ms < 0:
                group.empty_since_ms = now.wall_ms
            idle_since = group.empty_since_ms
    elif group.state is State.EMPTY:
        idle_since = group.state_since_ms if group.protocol_type is not None else None
    else:
        found = group.roster.subscription(group.protocol_name)
        if group.state is not State.STABLE or found is None:
            # The members' subscriptions are not known now, so any offset may still be needed.
            return ()
        subscribed = found
    return group.offsets.expired(
        now.expiry_ms,
        retention_ms,
        idle_since_ms=idle_since,
        subscribed=subscribed,
        log_start=log_start,
        jumps=now.jumps,
    )
