"""Moves a member towards its target assignment, one step for each heartbeat.

The member gives up partitions first, and confirms that with its next heartbeat. Only then does it
enter the target's epoch, and get those new partitions that nobody else may be reading. So every
partition has one reader at a time, and members that keep their partitions notice nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import NamedTuple
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.assignors.spec import Partitions
from pegel_broker.coordinator.group.consumer.member import NOTHING, ConsumerMember, Owned
from pegel_broker.coordinator.group.modern.errors import GroupRequestError
from pegel_broker.coordinator.group.modern.group import MemberState


class ReportedPartitions(NamedTuple):
    """The partitions that a member says it owns.

    ``partitions`` is None if the member sent no list.
    """

    partitions: Partitions | None

    def has_any(self, owned: Owned) -> bool:
        """Whether the member may still be reading one of these partitions."""
        if self.partitions is None:
            return True
        return any(
            not numbers.isdisjoint(owned.get(topic_id, ()))
            for topic_id, numbers in self.partitions.items()
        )

    def is_within(self, owned: Owned) -> bool:
        if self.partitions is None:
            return False
        return all(
            numbers <= set(owned.get(topic_id, ())) for topic_id, numbers in self.partitions.items()
        )


class MemberTarget(NamedTuple):
    """A member's target assignment, and the facts that ``reconcile`` needs to reach it.

    Attributes:
        epoch: the epoch of the target assignment.
        partitions: the member's partitions in the target assignment.
        topic_ids: the topics that the member subscribes to now. The target may have been computed
            for an earlier subscription.
        is_free: returns True for a partition that no other member can still be reading.
    """

    epoch: int
    partitions: Partitions
    topic_ids: Collection[UUID]
    is_free: Callable[[UUID, int], bool]


def reconcile(
    member: ConsumerMember, aim: MemberTarget, reported: ReportedPartitions, *, resubscribed: bool
) -> ConsumerMember:
    """Return the member's state after its next step, if any, towards the target assignment.

    ``resubscribed`` is true if the member's subscription has just changed.

    Raises:
        GroupRequestError: a newer release has written a member state that this release does not
            know, so the member has to rejoin.
    """
    match member.state:
        case MemberState.STABLE if member.epoch == aim.epoch:
            return _unsubscribe(member, aim, reported) if resubscribed else member
        case MemberState.UNREVOKED_PARTITIONS if reported.has_any(member.revoking):
            return _unsubscribe(member, aim, reported) if resubscribed else member
        case MemberState.UNKNOWN:
            if reported.partitions is None or reported.partitions:
                raise GroupRequestError(
                    ErrorCode.FENCED_MEMBER_EPOCH,
                    "This release cannot continue from the member's stored state: join again.",
                )
            member = replace(member, epoch=aim.epoch)
    return _advance(member, aim, reported)


_NO_EPOCHS: Mapping[int, int] = {}


def _split(owned: Owned, keep: Mapping[UUID, Collection[int]]) -> tuple[Owned, Owned]:
    """Split the partitions into those that the member keeps and those that it loses."""
    kept: dict[UUID, dict[int, int]] = {}
    lost: dict[UUID, dict[int, int]] = {}
    for topic_id, partitions in owned.items():
        numbers = keep.get(topic_id, ())
        if staying := {p: epoch for p, epoch in partitions.items() if p in numbers}:
            kept[topic_id] = staying
        if leaving := {p: epoch for p, epoch in partitions.items() if p not in numbers}:
            lost[topic_id] = leaving
    return kept, lost


def _joined(one: Owned, other: Owned) -> Owned:
    return {t: {**one.get(t, _NO_EPOCHS), **other.get(t, _NO_EPOCHS)} for t in (*one, *other)}


def _unsubscribe(
    member: ConsumerMember, aim: MemberTarget, reported: ReportedPartitions
) -> ConsumerMember:
    """Revoke the partitions of topics that the member no longer subscribes to.

    This does not wait for a new target assignment.
    """
    subscribed = {t: numbers for t, numbers in member.assigned.items() if t in aim.topic_ids}
    kept, lost = _split(member.assigned, subscribed)
    if not lost:
        return member
    revoking = _joined(member.revoking, lost)
    member = replace(member, assigned=kept, previous_epoch=member.epoch)
    if not reported.has_any(revoking):
        return member
    return replace(member, state=MemberState.UNREVOKED_PARTITIONS, revoking=revoking)


def _advance(
    member: ConsumerMember, aim: MemberTarget, reported: ReportedPartitions
) -> ConsumerMember:
    wanted = {t: numbers for t, numbers in aim.partitions.items() if t in aim.topic_ids}
    kept, lost = _split(member.assigned, wanted)
    if lost and reported.has_any(lost):
        return replace(
            member,
            state=MemberState.UNREVOKED_PARTITIONS,
            previous_epoch=member.epoch,
            assigned=kept,
            revoking=lost,
        )
    new: dict[UUID, dict[int, int]] = {}
    waits = False
    for topic_id, numbers in wanted.items():
        owned, revoking = kept.get(topic_id, _NO_EPOCHS), member.revoking.get(topic_id, _NO_EPOCHS)
        missing = [p for p in sorted(numbers) if p not in owned]
        if free := [p for p in missing if p in revoking or aim.is_free(topic_id, p)]:
            new[topic_id] = dict.fromkeys(free, aim.epoch)
        waits |= len(free) < len(missing)
    return replace(
        member,
        state=MemberState.UNRELEASED_PARTITIONS if waits else MemberState.STABLE,
        epoch=aim.epoch,
        previous_epoch=member.epoch,
        assigned=_joined(kept, new) if new else kept,
        revoking=NOTHING,
    )
