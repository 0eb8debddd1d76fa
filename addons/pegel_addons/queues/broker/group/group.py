"""The state of one share group."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from uuid import UUID

from pegel_addons.queues.broker.group import records as r
from pegel_broker.coordinator.group.assignors.spec import NO_PARTITIONS, Partitions
from pegel_broker.coordinator.group.modern.group import (
    NO_EPOCH,
    MemberState,
    ModernGroup,
    ModernMember,
)
from pegel_broker.coordinator.group.modern.records import ModernRecord, TopicPartitions
from pegel_broker.coordinator.group.offsets import OffsetTable

# By topic id: its name, and partitions whose state the persister has.
States = dict[UUID, tuple[str, frozenset[int]]]
# The memory of one partition's state at the persister.
_STATE_BYTES = 1_250


@dataclass(frozen=True, slots=True)
class ShareMember(ModernMember):
    """A member of a share group.

    ``assigned``: the partitions that it works on, together with others.
    """

    assigned: Partitions = field(default_factory=dict)

    def with_metadata(self, value: r.MemberValue) -> ShareMember:
        return replace(
            self,
            rack_id=value.rack_id,
            client_id=value.client_id,
            client_host=value.client_host,
            topics=frozenset(value.subscribed_topic_names),
        )

    def metadata_value(self) -> r.MemberValue:
        return r.MemberValue(
            rack_id=self.rack_id,
            client_id=self.client_id,
            client_host=self.client_host,
            subscribed_topic_names=sorted(self.topics),
        )

    def with_assignment(self, value: r.CurrentAssignmentValue | None) -> ShareMember:
        """After a tombstone, it has nothing and is about to be removed."""
        if value is None:
            return replace(self, epoch=NO_EPOCH, previous_epoch=NO_EPOCH, assigned=NO_PARTITIONS)
        return replace(
            self,
            epoch=value.member_epoch,
            previous_epoch=value.previous_member_epoch,
            state=MemberState(value.state),
            assigned={t.topic_id: frozenset(t.partitions) for t in value.assigned_partitions},
        )

    def assignment_value(self) -> r.CurrentAssignmentValue:
        return r.CurrentAssignmentValue(
            member_epoch=self.epoch,
            previous_member_epoch=self.previous_epoch,
            state=self.state,
            assigned_partitions=[
                TopicPartitions(topic_id=topic_id, partitions=sorted(partitions))
                for topic_id, partitions in sorted(self.assigned.items())
            ],
        )


class ShareGroup(ModernGroup[ShareMember]):
    """The members, epochs and assignment of one share group.

    ``state_partitions``: those that members have worked on, whose state the persister has.
    """

    group_type = "share"
    protocol_type = "share"
    formats = r.FORMATS
    kinds = r.KINDS
    plain = (*ModernGroup.plain, "state_partitions")

    def __init__(self, group_id: str, offsets: OffsetTable) -> None:
        super().__init__(group_id, offsets)
        self.state_partitions: States = {}

    def _apply_own(self, record: ModernRecord) -> None:
        topics = () if record.value is None else record.value.initialized_topics
        self.state_partitions = {
            t.topic_id: (t.topic_name, frozenset(t.partitions)) for t in topics
        }

    def _new_member(self, member_id: str) -> ShareMember:
        return ShareMember(member_id)

    # -- questions

    def stored(self) -> list[tuple[int, str]]:
        members = sorted(self.members)
        return [
            *((r.CURRENT_ASSIGNMENT, member_id) for member_id in members),
            *((r.TARGET, member_id) for member_id in members),
            (r.TARGET_METADATA, ""),
            *((r.MEMBER, member_id) for member_id in members),
            (r.STATE_PARTITIONS, ""),
            (r.GROUP, ""),
        ]

    @property
    def state(self) -> str:
        return "Stable" if self.members else "Empty"

    @property
    def further_bytes(self) -> int:
        return _STATE_BYTES * sum(len(numbers) for _, numbers in self.state_partitions.values())

    @property
    def topic_names(self) -> set[str]:
        return set(self.subscribed)
