"""Turns a running classic group into one with the protocol of KIP-848, and back.

The group is converted when the first member joins with the new protocol, and converted back when
the last such member has left. All members keep their partitions.
"""

from __future__ import annotations

from collections.abc import Iterable

from pegel.consumer.members.group_protocol import (
    GroupProtocolError,
    decode_assignment,
    encode_assignment,
)
from pegel.protocol.errors import ErrorCode
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.member import CONSUMER_PROTOCOL_TYPE, Member
from pegel_broker.coordinator.group.classic.roster import Roster
from pegel_broker.coordinator.group.consumer import records as r
from pegel_broker.coordinator.group.consumer.classic_members import (
    encode_partitions_of,
    partitions_by_id,
    subscription_of,
)
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.member import ConsumerMember
from pegel_broker.coordinator.group.consumer.rebalance import GroupOperation, forget_timers
from pegel_broker.coordinator.group.modern.errors import GroupRequestError
from pegel_broker.coordinator.group.modern.records import target_value
from pegel_broker.coordinator.group.records import group_record
from pegel_broker.coordinator.group.timer_keys import TimerKind
from pegel_broker.coordinator.runtime.effects import Effects

# -- from a classic group


def check_upgrade(work: GroupOperation, group: ClassicGroup) -> None:
    """Check that the running group may change its protocol. Raises GroupRequestError."""
    problem = None
    if not work.options.may_upgrade:
        problem = "group.consumer.migration.policy forbids the change"
    elif group.protocol_type != CONSUMER_PROTOCOL_TYPE:
        problem = "its members are not consumers"
    elif len(group.members) > work.options.max_size:
        problem = "it has more members than group.consumer.max.size"
    if problem is not None:
        raise _stays(group, problem)


def _stays(group: ClassicGroup, problem: str) -> GroupRequestError:
    return GroupRequestError(
        ErrorCode.GROUP_ID_NOT_FOUND,
        f"Group {group.group_id} keeps the classic protocol while it runs, because {problem}. "
        "Stop its members first, or set group.protocol=classic.",
    )


def from_classic(work: GroupOperation, old: ClassicGroup, group: ConsumerGroup) -> None:
    """Copy the members of a classic group, with their partitions, to a consumer group.

    Raises GroupRequestError.
    """
    members = [_migrated(work, old, member) for member in old.members.values()]
    work.changes.add(group_record(old.group_id, None))
    for member in members:
        work.changes.write(group, r.MEMBER, member.metadata_value(), member.member_id)
    metadata_hash = work.topics.hash_of(group.topic_names)
    value = r.GroupValue(epoch=old.generation, metadata_hash=metadata_hash)
    work.changes.write(group, r.GROUP, value)
    for member in members:
        target = {topic: frozenset(numbers) for topic, numbers in member.assigned.items()}
        work.changes.write(group, r.TARGET, target_value(target), member.member_id)
    epoch = r.TargetMetadataValue(assignment_epoch=old.generation)
    work.changes.write(group, r.TARGET_METADATA, epoch)
    for member in members:
        assignment = member.assignment_value()
        work.changes.write(group, r.CURRENT_ASSIGNMENT, assignment, member.member_id)
        assert member.classic is not None
        session_ms = member.classic.session_timeout_ms
        work.set_timer(TimerKind.MEMBER, group.group_id, member.member_id, session_ms)


def _migrated(work: GroupOperation, group: ClassicGroup, member: Member) -> ConsumerMember:
    metadata = member.metadata(group.protocol_name) or member.protocols[0][1]
    subscription = subscription_of(metadata)
    try:
        partitions = decode_assignment(member.assignment)
    except GroupProtocolError:
        raise _stays(group, "a member's subscription or assignment cannot be decoded") from None
    if len(member.assignment) > len(encode_assignment(partitions)):
        raise _stays(
            group,
            "its assignor sends custom user data to the members",
        )
    assigned = partitions_by_id(partitions, work.topics)
    protocols = sorted(member.protocols, key=lambda each: each[0] != group.protocol_name)
    return ConsumerMember(
        member.member_id,
        epoch=group.generation,
        previous_epoch=group.generation,
        rack_id=subscription.rack or None,
        client_id=member.client_id,
        client_host=member.client_host,
        topics=frozenset(subscription.topics),
        instance_id=member.instance_id,
        rebalance_timeout_ms=member.rebalance_timeout_ms,
        assigned={
            topic_id: dict.fromkeys(sorted(numbers), group.generation)
            for topic_id, numbers in assigned.items()
        },
        classic=r.ClassicMemberMetadata(
            session_timeout_ms=member.session_timeout_ms,
            supported_protocols=[
                r.ClassicProtocol(name=name, metadata=data) for name, data in protocols
            ],
        ),
    )


# -- to a classic group


def may_downgrade(work: GroupOperation, group: ConsumerGroup, leaving: Iterable[str]) -> bool:
    """Whether only classic members would remain after the members in ``leaving`` are gone."""
    gone = set(leaving)
    left = [member for member_id, member in group.members.items() if member_id not in gone]
    return (
        0 < len(left) <= work.options.max_classic_size
        and work.options.may_downgrade
        and all(member.classic is not None for member in left)
    )


def to_classic(
    work: GroupOperation,
    group: ConsumerGroup,
    new: ClassicGroup,
    leaving: Iterable[str],
    effects: Effects,
) -> None:
    """Move the remaining members of ``group`` to the classic group ``new``.

    Each member gets its target assignment.
    """
    gone = set(leaving)
    members = [
        _member(member) for member_id, member in group.members.items() if member_id not in gone
    ]
    roster = Roster()
    for member in members:
        roster.add(member)
    new.generation = group.epoch
    new.roster.protocol_type = CONSUMER_PROTOCOL_TYPE
    new.protocol_name = roster.select_protocol()
    new.state_since_ms = work.now.wall_ms
    record = new.record({})
    record.members = [
        member.record(
            new.protocol_name,
            encode_partitions_of(
                group.target_of(member.member_id),
                work.topics,
                member.metadata(new.protocol_name),
            ),
        )
        for member in members
    ]
    for member_id in group.members:
        forget_timers(work, group.group_id, member_id)
    for kind, part in group.stored():
        work.changes.write(group, kind, None, part)
    work.changes.add(group_record(group.group_id, record))
    new.persisted = record
    new.restore(work.now, effects)
    for member in members:
        new.roster.update(new.members[member.member_id], member.protocols)


def _member(member: ConsumerMember) -> Member:
    assert member.classic is not None
    return Member(
        member_id=member.member_id,
        instance_id=member.instance_id,
        client_id=member.client_id,
        client_host=member.client_host,
        session_timeout_ms=member.classic.session_timeout_ms,
        rebalance_timeout_ms=member.rebalance_timeout_ms,
        protocols=tuple((each.name, each.metadata) for each in member.classic.supported_protocols),
    )
