"""The steps of a rebalance in a consumer group, for members of either protocol.

A changed subscription starts a new group epoch. The coordinator computes a target assignment for
that epoch, and each member then moves towards its part of the target. Each function writes records,
which take effect at once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from random import Random
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.assignors.range import assign_range
from pegel_broker.coordinator.group.assignors.spec import Assignor
from pegel_broker.coordinator.group.assignors.uniform import assign_uniform
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.consumer import records as r
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.member import ConsumerMember
from pegel_broker.coordinator.group.consumer.options import ConsumerOptions
from pegel_broker.coordinator.group.consumer.reconcile import (
    MemberTarget,
    ReportedPartitions,
    reconcile,
)
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.changes import Changes
from pegel_broker.coordinator.group.modern.errors import GroupRequestError
from pegel_broker.coordinator.group.modern.group import MemberState
from pegel_broker.coordinator.group.modern.records import target_value
from pegel_broker.coordinator.group.modern.target import changed_parts, next_target
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind
from pegel_broker.coordinator.regex import PatternError
from pegel_broker.coordinator.runtime.effects import Moment
from pegel_broker.coordinator.runtime.timers import Timers

ASSIGNORS: Mapping[str, Assignor] = {"uniform": assign_uniform, "range": assign_range}


class GroupOperation(NamedTuple):
    """One request to a group, or one expired timer, with the context needed to handle it.

    ``caller`` is None for a timer. ``may_describe(topic)`` returns whether the caller may see that
    topic.
    """

    now: Moment
    changes: Changes
    options: ConsumerOptions
    topics: TopicIndex
    timers: Timers[TimerKey]
    random: Random
    counters: GroupCounters
    caller: Caller | None = None
    may_describe: Callable[[str], bool] = lambda _topic: True

    def set_timer(self, kind: TimerKind, group_id: str, member_id: str, after_ms: int) -> None:
        self.timers.set(TimerKey(kind, group_id, member_id), self.now.seconds + after_ms / 1000)


_MEMBER_TIMERS = (
    TimerKind.MEMBER,
    TimerKind.REVOCATION,
    TimerKind.CLASSIC_JOIN,
    TimerKind.CLASSIC_SYNC,
)


def forget_timers(work: GroupOperation, group_id: str, member_id: str) -> None:
    """Cancel the timers of a member that is being removed.

    If the log refuses the removal, the member's session timeout starts again.
    """
    for kind in _MEMBER_TIMERS:
        work.timers.cancel(TimerKey(kind, group_id, member_id))
    # The undo must not refer to ``work``, which would form a reference cycle.
    deadline = work.now.seconds + work.options.session_timeout_ms / 1000
    session = TimerKey(TimerKind.MEMBER, group_id, member_id)
    work.changes.also(partial(work.timers.set, session, deadline))


# -- subscriptions


def subscribe(
    work: GroupOperation, group: ConsumerGroup, known: ConsumerMember, updated: ConsumerMember
) -> bool:
    """Update a member from its request, and return whether its subscription has changed.

    A new group epoch begins if any of the following has changed: the subscription, the metadata of
    the subscribed topics, the member's rack, or the group's assignor.
    """
    has_new_assignor = False
    if updated != known or updated.member_id not in group.members:
        assignor = preferred_assignor(group, work.options.assignors)
        work.changes.write(group, r.MEMBER, updated.metadata_value(), updated.member_id)
        has_new_assignor = preferred_assignor(group, work.options.assignors) != assignor
    changed = updated.topics != known.topics
    if updated.regex != known.regex:
        changed = True
        if known.regex and known.regex not in group.patterns:
            work.changes.write(group, r.REGULAR_EXPRESSION, None, known.regex)
    if updated.regex:
        changed |= _resolve(work, group, updated.regex)
    # A static member may have restarted in another rack. The rack-aware assignment then has to be
    # computed again.
    has_moved = updated.rack_id != known.rack_id
    follow_topics(work, group, changed=changed or has_new_assignor or has_moved)
    return changed


def _resolve(work: GroupOperation, group: ConsumerGroup, pattern: str) -> bool:
    """Match ``pattern`` against the topics again, if the stored result may be outdated.

    Returns whether the set of matching topics has changed.
    """
    known = group.resolved.get(pattern)
    now_ms = work.now.wall_ms
    if (
        known is not None
        and known.version >= work.topics.created_at
        and abs(now_ms - known.time_ms) < work.options.regex_refresh_interval_ms
    ):
        return False
    try:
        found = work.topics.matching(pattern, work.may_describe)
    except PatternError as error:
        raise GroupRequestError(
            ErrorCode.INVALID_REGULAR_EXPRESSION,
            f"RE2 cannot compile the pattern `{pattern}`: {error}.",
        ) from None
    value = r.RegularExpressionValue(
        topics=sorted(found), version=work.topics.index, timestamp=now_ms
    )
    work.changes.write(group, r.REGULAR_EXPRESSION, value, pattern)
    return known is None or known.topics != found


def follow_topics(work: GroupOperation, group: ConsumerGroup, *, changed: bool = False) -> None:
    """Begin a new group epoch if ``changed`` is true or the subscribed topics have changed."""
    if not changed and group.checked_at == work.topics.index:
        return
    metadata_hash = work.topics.hash_of(group.topic_names)
    if changed or metadata_hash != group.metadata_hash:
        value = r.GroupValue(epoch=group.epoch + 1, metadata_hash=metadata_hash)
        work.changes.write(group, r.GROUP, value)
        work.counters.rebalances += 1
    if group.has_partition_metadata:
        work.changes.write(group, r.PARTITION_METADATA, None)
    group.checked_at = work.topics.index


# -- target


def update_target(work: GroupOperation, group: ConsumerGroup) -> None:
    """Compute the target assignment for a new group epoch.

    If the previous target assignment was computed too recently, this function only sets a timer to
    compute the new one later.
    """
    if group.assignment_epoch >= group.epoch:
        return
    due = group.assignment_time_ms + work.options.assignment_interval_ms
    wait = due - work.now.wall_ms
    # Never wait longer than the assignment interval. Otherwise a wall clock that was set back could
    # leave the group without a new target assignment for a long time.
    if group.target and 0 < wait <= work.options.assignment_interval_ms:
        work.set_timer(TimerKind.ASSIGNMENT, group.group_id, "", wait)
        return
    assignor = ASSIGNORS[preferred_assignor(group, work.options.assignors)]
    target = next_target(group, work.topics, assignor, group.topics_of)
    for member_id, partitions in changed_parts(group, target).items():
        work.changes.write(group, r.TARGET, target_value(partitions), member_id)
    value = r.TargetMetadataValue(
        assignment_epoch=group.epoch, assignment_timestamp=work.now.wall_ms
    )
    work.changes.write(group, r.TARGET_METADATA, value)


def preferred_assignor(group: ConsumerGroup, offered: Sequence[str]) -> str:
    """Return the assignor that the largest number of members ask for.

    In a tie, the assignor that comes first in ``offered`` wins.
    """
    return max(offered, key=lambda name: (group.assignors[name], -offered.index(name)))


def advance(
    work: GroupOperation,
    group: ConsumerGroup,
    member_id: str,
    reported: ReportedPartitions,
    *,
    resubscribed: bool,
) -> ConsumerMember:
    """Move the member one step towards its target assignment."""
    member = group.members[member_id]
    if group.is_reconciled(member) and not resubscribed:
        return member
    aim = MemberTarget(
        group.assignment_epoch,
        group.target_of(member_id),
        work.topics.ids(group.topics_of(member)),
        lambda topic_id, partition: (topic_id.int, partition) not in group.owners,
    )
    updated = reconcile(member, aim, reported, resubscribed=resubscribed)
    if updated == member:
        return member
    work.changes.write(group, r.CURRENT_ASSIGNMENT, updated.assignment_value(), member_id)
    if updated.classic is None:
        if updated.state is MemberState.UNREVOKED_PARTITIONS:
            timeout_ms = updated.rebalance_timeout_ms
            work.set_timer(TimerKind.REVOCATION, group.group_id, member_id, timeout_ms)
        else:
            work.timers.cancel(TimerKey(TimerKind.REVOCATION, group.group_id, member_id))
    return updated


# -- removing members


def drop_member(work: GroupOperation, group: ConsumerGroup, member_id: str) -> None:
    for kind in (r.CURRENT_ASSIGNMENT, r.TARGET, r.MEMBER):
        work.changes.write(group, kind, None, member_id)


def remove_members(work: GroupOperation, group: ConsumerGroup, member_ids: Iterable[str]) -> None:
    """Remove the members, which frees their partitions."""
    for member_id in member_ids:
        drop_member(work, group, member_id)
        forget_timers(work, group.group_id, member_id)
    for pattern in [p for p in group.resolved if p not in group.patterns]:
        work.changes.write(group, r.REGULAR_EXPRESSION, None, pattern)
    follow_topics(work, group, changed=True)
    if not group.members:
        # The group is empty, so there is nothing to assign. The time says since when the group
        # is unused. Without a target, the next member does not wait for the assignment interval.
        value = r.TargetMetadataValue(
            assignment_epoch=group.epoch, assignment_timestamp=work.now.wall_ms
        )
        work.changes.write(group, r.TARGET_METADATA, value)
