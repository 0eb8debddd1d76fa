"""Explains in words what holds a consumer group up. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from pegel.admin.types import (
    GroupActivity,
    GroupDescription,
    GroupMember,
    HeldBack,
    PartitionLag,
)
from pegel.text.plurals import counted, span
from pegel.types import TopicPartition
from pegel_tools.health.judging.checks.groups import NAMED_MAX, listed, lost_records, wait_of
from pegel_tools.health.wording.lost_members import NO_ACTIVITY, Members
from pegel_tools.health.wording.partitions import ENGINE_MAY_COMMIT, explain_held_back

NOTHING_HOLDS = "nothing holds the group up"
# How long unread records are normal: readers fetch and process in batches.
FRESH = 5.0
# Consumers that make progress commit more often than this; by default, every 5 s.
_STILL = 15.0
# The epoch of a static member that was stopped and keeps its place.
_AWAY = -2
_REBALANCING = {"PreparingRebalance", "CompletingRebalance"}
# How far a committed offset may be from the transaction that the consumer waits for: the marker of
# the one before it may lie between them.
_JUST_BEFORE = (0, 1)


@dataclass(frozen=True, slots=True)
class Finding:
    """One sentence; ``is_problem`` if it holds the group up.

    ``is_all_clear`` marks the conclusion that nothing does.
    """

    text: str
    is_problem: bool
    is_all_clear: bool = False

    def with_reservation(self) -> Finding:
        """Return the finding as it stands if something could not be checked."""
        if not self.is_all_clear:
            return self
        return Finding(f"as far as could be checked, {self.text}", self.is_problem)


def explain_group(
    group: GroupDescription,
    lags: Sequence[PartitionLag],
    activity: GroupActivity = NO_ACTIVITY,
    held_back: Mapping[TopicPartition, HeldBack] | None = None,
) -> list[Finding]:
    """The causes, the most important first; if there is none, how the group is doing.

    ``held_back``: the open transactions in its partitions.
    """
    members = Members(group, activity, "consumer")
    found = [
        Finding(text, is_problem=True)
        for text in (
            *(f"the group has {text}" for text in lost_records(lags)),
            *_of_members(group, members, has_unread=any(lag.records for lag in lags)),
            *_of_partitions(group, members, lags, activity.unchanged, held_back or {}),
        )
    ]
    behind = sum(lag.records or 0 for lag in lags)
    if not found:
        how = f"{counted(behind, 'record')} behind" if behind else "it has read everything"
        found = [Finding(f"{NOTHING_HOLDS}; {how}", is_problem=False, is_all_clear=True)]
    return found + [Finding(text, is_problem=False) for text in _of_dropped_topics(group, lags)]


def _of_dropped_topics(group: GroupDescription, lags: Sequence[PartitionLag]) -> Iterable[str]:
    """Offsets in a topic that the group has given up on purpose keep its alerts firing."""
    if group.state in _REBALANCING:  # its members have no partitions now
        return
    read = {tp.topic for m in group.members for tp in (*m.partitions, *(m.target or ()))}
    # A group without members may be stopped, or choose its partitions itself.
    behind = {
        lag.topic
        for lag in lags
        if lag.committed is not None and (lag.lost or (lag.records and group.members))
    }
    for topic in sorted(behind - read)[:NAMED_MAX]:
        yield (
            f"if the group no longer needs {topic}, `pegel groups delete-offsets "
            f"{shlex.quote(group.group)} --topic {topic} --execute` deletes its offsets there, "
            "and ends the alerts about them"
        )


def _of_members(group: GroupDescription, members: Members, *, has_unread: bool) -> Iterable[str]:
    if not group.members:
        yield "no consumer is running: the group has no members; start one"
        return
    if members.unheard and has_unread:
        yield members.ask_again()
    if members.lost:
        yield from _of_lost(group, members)
    for member in members.alive:
        if member.target is None:
            continue
        if kept := set(member.partitions) - set(member.target):
            yield (
                f"{members.name(member)} still has to give back "
                f"{listed(kept)} to other members; it does so when it has processed its current "
                "batch, and is removed if that takes longer than its max.poll.interval.ms"
            )
    if group.state in _REBALANCING:
        late = members.not_waiting()
        if late or not members.lost:
            who = "every member has" if len(late) != 1 else f"{members.name(*late)} has"
            yield (
                f"the group is rebalancing: it waits until {who} finished its current batch and "
                "rejoined, at most for the longest max.poll.interval.ms"
            )


def _of_lost(group: GroupDescription, members: Members) -> Iterable[str]:
    lost, until = members.lost, members.until_removed(members.lost)
    # Including those that nobody reads yet: the rebalance gave them to a member that was lost.
    taken = {tp for member in members.alive + members.unheard for tp in member.partitions}
    owned = {tp for member in lost for tp in (*member.partitions, *(member.target or ()))} - taken
    back = ""
    if any(m.instance_id and (m.type == "classic" or m.epoch == _AWAY) for m in lost):
        back = ". A consumer that restarts with the same group.instance.id resumes at once"
    if not members.alive and not members.unheard:
        what = f"it gets {listed(owned)}" if owned else "it gets partitions"
        yield (
            f"no consumer is alive: {members.why_lost(lost)}; start another one, and {what} once "
            f"{until}{back}"
        )
    elif owned:
        yield (
            f"{members.why_lost(lost)}; nobody reads {listed(owned)} until {until}. Then other "
            f"consumers take over{back}"
        )
    elif group.state in _REBALANCING:
        whom = "it" if len(lost) == 1 else "them"
        yield f"{members.why_lost(lost)}; a rebalance waits for {whom} until {until}{back}"


def _of_partitions(
    group: GroupDescription,
    members: Members,
    lags: Sequence[PartitionLag],
    unchanged: Mapping[TopicPartition, float],
    held_back: Mapping[TopicPartition, HeldBack],
) -> Iterable[str]:
    owner = {tp: member for member in group.members for tp in member.partitions}
    yield from without_leader(lags)
    unread = {TopicPartition(lag.topic, lag.partition): lag for lag in lags if lag.records}
    assigned = {tp for member in group.members for tp in member.target or ()}
    unowned = [tp for tp in unread if tp not in owner and tp not in assigned]
    if unowned and group.members:
        what = members.unassigned(unowned[0].topic)
        yield f"no member reads {listed(unowned)}, though there are unread records; {what}"
    late: dict[tuple[str, _Why], list[_Late]] = {}
    for tp, lag in unread.items():
        if tp in owner and owner[tp] in members.alive and wait_of(lag) > FRESH:
            one = _late(lag, owner[tp], members, unchanged, held_back.get(tp))
            late.setdefault((owner[tp].member_id, one.why), []).append(one)
    for found in late.values():
        # Where the consumer was last; it may not have reached the others yet.
        last = min(found, key=lambda one: (one.lag.committed is None, one.since or 0.0))
        partitions = [TopicPartition(one.lag.topic, one.lag.partition) for one in found]
        records = sum(one.lag.records or 0 for one in found)
        oldest = describe_wait(max((one.lag for one in found), key=wait_of))
        yield (
            f"{members.name(last.member)} is {counted(records, 'record')} behind in "
            f"{listed(partitions)}, {oldest}: {_describe(last)}"
        )


def describe_wait(lag: PartitionLag) -> str:
    if lag.waited is None:
        return f"the oldest {span(wait_of(lag))} old"
    return f"the oldest waiting for {span(lag.waited)}"


class _Why(Enum):
    """Why a consumer that is not known to be lost has unread records."""

    UNKNOWN = auto()
    IN_TRANSACTION = auto()
    NEW = auto()
    STILL = auto()
    SLOW = auto()


@dataclass(frozen=True, slots=True)
class _Late:
    """A partition with unread records; ``since``: seconds without progress, if known."""

    why: _Why
    lag: PartitionLag
    member: GroupMember
    since: float | None = None
    held: HeldBack | None = None


def _late(
    lag: PartitionLag,
    member: GroupMember,
    members: Members,
    unchanged: Mapping[TopicPartition, float],
    held: HeldBack | None,
) -> _Late:
    if not members.has_activity(member):
        return _Late(_Why.UNKNOWN, lag, member)
    at = lag.start_offset if lag.committed is None else lag.committed.offset
    begins = None if held is None else held.producer.open_since_offset
    if at is not None and begins is not None and begins - at in _JUST_BEFORE:
        return _Late(_Why.IN_TRANSACTION, lag, member, held=held)
    # Without an offset there, it may still be busy with its other partitions.
    where = (
        member.partitions if lag.committed is None else [TopicPartition(lag.topic, lag.partition)]
    )
    progress = min((unchanged[tp] for tp in where if tp in unchanged), default=None)
    if progress is None and lag.committed is not None:
        return _Late(_Why.UNKNOWN, lag, member)
    if progress is not None and progress <= _STILL:
        return _Late(_Why.SLOW, lag, member, progress)
    age = members.age(member)
    if age is not None and age <= _STILL:
        return _Late(_Why.NEW, lag, member, age)
    since = min((seconds for seconds in (progress, age) if seconds is not None), default=None)
    return _Late(_Why.STILL, lag, member, since)


def _describe(late: _Late) -> str:
    lag, since = late.lag, span(round(late.since or 0.0))
    if late.why is _Why.IN_TRANSACTION and late.held is not None:
        obstacle = explain_held_back(late.held)
        return f"{obstacle.text}. `{obstacle.command}` ends it now, {ENGINE_MAY_COMMIT}"
    if late.why is _Why.NEW:
        return f"it joined {since} ago, and has committed nothing yet; ask again in a few seconds"
    if late.why is _Why.STILL:
        what = "nothing yet" if late.since is None else f"nothing new for {since}"
        offset, begins = lag.start_offset or 0, " and, if it started at the beginning,"
        if lag.committed is not None:
            offset, begins = lag.committed.offset, ", and"
        following = show_record(TopicPartition(lag.topic, lag.partition), offset)
        slow = "; if it is only slow, start another one" if len(late.member.partitions) > 1 else ""
        return (
            f"it is alive, but has committed {what}: it is busy with one batch, stuck, paused, or "
            f"does not commit; check what it does{begins} at its next record: {following}{slow}"
        )
    if late.why is _Why.SLOW:
        what = "make it faster, as it has only this partition"
        if (count := len(late.member.partitions)) > 1:
            what = f"start another one, which gets some of its {count} partitions"
        return f"it last made progress {since} ago, but is slow; {what}"
    guess = "it is slow, stuck, does not commit, or was killed a moment ago; check what it is doing"
    return guess if lag.waited is not None else f"unless this is a backfill, {guess}"


def show_record(tp: TopicPartition, offset: int) -> str:
    """The command that shows a record."""
    where = f"--partition {tp.partition} --offset {offset}"
    return f"`pegel consume {tp.topic} {where} --max-records 1`"


def without_leader(lags: Sequence[PartitionLag]) -> Iterable[str]:
    found = [TopicPartition(lag.topic, lag.partition) for lag in lags if lag.end_offset is None]
    if found:
        yield (
            f"{listed(found)} cannot be read without a leader; `pegel explain {found[0].topic}` "
            "says why"
        )
