"""The state of one consumer group with the protocol of KIP-848."""

from __future__ import annotations

from collections import Counter
from functools import partial
from typing import NamedTuple

from pegel_broker.coordinator.group.consumer import records as r
from pegel_broker.coordinator.group.consumer.claims import Claims
from pegel_broker.coordinator.group.consumer.member import ConsumerMember
from pegel_broker.coordinator.group.modern.group import (
    MemberState,
    ModernGroup,
    Undo,
    add_up,
)
from pegel_broker.coordinator.group.modern.records import ModernRecord
from pegel_broker.coordinator.group.offsets import OffsetTable


class ResolvedRegex(NamedTuple):
    """The topics that matched a regular expression.

    ``version`` is the version of the metadata in which the topics were looked up, and ``time_ms``
    is the wall-clock time of that lookup.
    """

    topics: frozenset[str]
    version: int
    time_ms: int


class ConsumerGroup(ModernGroup[ConsumerMember]):
    """A consumer group. It has the following attributes besides those of ``ModernGroup``.

    Attributes:
        static_ids: maps each instance id to the member that has it.
        owners: maps each partition to the member that may be reading it. No other member gets that
            partition.
        patterns: for each regular expression, the number of members that subscribe with it.
        resolved: the topics that each regular expression matches.
        classic_members: how many members use the classic protocol.
        classic_protocols: for each client-side assignor, how many classic members support it.
    """

    group_type = "consumer"
    protocol_type = "consumer"
    formats = r.FORMATS
    kinds = r.KINDS
    plain = (*ModernGroup.plain, "has_partition_metadata")

    def __init__(self, group_id: str, offsets: OffsetTable) -> None:
        super().__init__(group_id, offsets)
        self.static_ids: Claims[str] = Claims()
        self.owners: Claims[tuple[int, int]] = Claims()
        self.patterns: Counter[str] = Counter()
        self.resolved: dict[str, ResolvedRegex] = {}
        self.assignors: Counter[str] = Counter()
        self.classic_members = 0
        self.classic_protocols: Counter[str] = Counter()
        # Whether the log has a partition metadata record for this group. Kafka versions below 4.1
        # write such records. The record is deleted when the group's topics are next checked for
        # changes.
        self.has_partition_metadata = False

    # -- records

    def _apply_own(self, record: ModernRecord) -> None:
        value = record.value
        if record.kind == r.PARTITION_METADATA:
            self.has_partition_metadata = value is not None
        elif record.kind == r.REGULAR_EXPRESSION:
            self._put_resolved(
                record.part,
                None
                if value is None
                else ResolvedRegex(frozenset(value.topics), value.version, value.timestamp),
            )

    def undo(self, record: ModernRecord) -> Undo:
        if record.kind == r.REGULAR_EXPRESSION:
            return partial(self._put_resolved, record.part, self.resolved.get(record.part))
        return super().undo(record)

    def _new_member(self, member_id: str) -> ConsumerMember:
        return ConsumerMember(member_id)

    def _put_resolved(self, pattern: str, resolved: ResolvedRegex | None) -> None:
        if resolved is None:
            self.resolved.pop(pattern, None)
        else:
            self.resolved[pattern] = resolved

    def _count(self, member: ConsumerMember, sign: int) -> None:
        super()._count(member, sign)
        change = Claims.claim if sign > 0 else Claims.release
        if member.instance_id is not None:
            change(self.static_ids, [member.instance_id], member.member_id)
        change(self.owners, member.holds(), member.member_id)
        if member.regex:
            add_up(self.patterns, [member.regex], sign)
        if member.assignor is not None:
            add_up(self.assignors, [member.assignor], sign)
        if member.classic is not None:
            self.classic_members += sign
            names = {protocol.name for protocol in member.classic.supported_protocols}
            add_up(self.classic_protocols, names, sign)

    # -- queries

    def stored(self) -> list[tuple[int, str]]:
        members = sorted(self.members)
        return [
            *((r.CURRENT_ASSIGNMENT, member_id) for member_id in members),
            *((r.TARGET, member_id) for member_id in members),
            (r.TARGET_METADATA, ""),
            *((r.MEMBER, member_id) for member_id in members),
            *((r.REGULAR_EXPRESSION, pattern) for pattern in sorted(self.resolved)),
            (r.PARTITION_METADATA, ""),
            (r.GROUP, ""),
        ]

    @property
    def state(self) -> str:
        """The group's state, named as in Kafka's tools."""
        if not self.members:
            return "Empty"
        if self.epoch > self.assignment_epoch:
            return "Assigning"
        if all(map(self.is_reconciled, list(self.members.values()))):
            return "Stable"
        return "Reconciling"

    def is_reconciled(self, member: ConsumerMember) -> bool:
        """Whether the member has reached its target assignment."""
        return member.state is MemberState.STABLE and member.epoch == self.assignment_epoch

    @property
    def topic_names(self) -> set[str]:
        return set(self.subscribed).union(*(each.topics for each in self.resolved.values()))

    def topics_of(self, member: ConsumerMember) -> frozenset[str]:
        """Return the topics that the member subscribes to, by name or by regular expression."""
        resolved = self.resolved.get(member.regex)
        return member.topics if resolved is None else member.topics | resolved.topics

    def has_room_for(self, member_id: str, instance_id: str | None, limit: int) -> bool:
        """Whether the group has room for the member. A returning static member always fits."""
        return (
            len(self.members) < limit or member_id in self.members or instance_id in self.static_ids
        )

    def static_member(self, instance_id: str | None) -> ConsumerMember | None:
        return self.members.get(self.static_ids.get(instance_id or "", ""))
