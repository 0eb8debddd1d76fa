"""A member of a consumer group, and the records that describe it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from uuid import UUID

from pegel_broker.coordinator.group.consumer.records import (
    ClassicMemberMetadata,
    CurrentAssignmentValue,
    MemberValue,
    OwnedPartitions,
)
from pegel_broker.coordinator.group.modern.group import NO_EPOCH, MemberState, ModernMember

# Maps a topic id and a partition to the member epoch in which the member got that partition.
Owned = Mapping[UUID, Mapping[int, int]]
NOTHING: Owned = {}
# The member epoch of a static member that has left temporarily and keeps its assignment.
AWAY = -2


@dataclass(frozen=True, slots=True)
class ConsumerMember(ModernMember):
    """A member of a consumer group.

    Invariant: no partition is in both ``assigned`` and ``revoking``.

    Attributes:
        assigned: the partitions that the member has been told to read.
        revoking: the partitions that the member has to give up, but may still be reading.
        classic: the member's data for the classic protocol, or None if it does not use that
            protocol.
    """

    instance_id: str | None = None
    rebalance_timeout_ms: int = -1
    regex: str = ""
    assignor: str | None = None
    assigned: Owned = field(default_factory=dict)
    revoking: Owned = field(default_factory=dict)
    classic: ClassicMemberMetadata | None = None

    # -- records

    def with_metadata(self, value: MemberValue) -> ConsumerMember:
        return replace(
            self,
            instance_id=value.instance_id,
            rack_id=value.rack_id,
            client_id=value.client_id,
            client_host=value.client_host,
            topics=frozenset(value.subscribed_topic_names),
            regex=value.subscribed_topic_regex or "",
            rebalance_timeout_ms=value.rebalance_timeout_ms,
            assignor=value.server_assignor,
            classic=value.classic_member_metadata,
        )

    def metadata_value(self) -> MemberValue:
        return MemberValue(
            instance_id=self.instance_id,
            rack_id=self.rack_id,
            client_id=self.client_id,
            client_host=self.client_host,
            subscribed_topic_names=sorted(self.topics),
            subscribed_topic_regex=self.regex,
            rebalance_timeout_ms=self.rebalance_timeout_ms,
            server_assignor=self.assignor,
            classic_member_metadata=self.classic,
        )

    def with_assignment(self, value: CurrentAssignmentValue | None) -> ConsumerMember:
        """Return a copy of the member with this assignment. None means no partitions."""
        if value is None:
            return replace(
                self, epoch=NO_EPOCH, previous_epoch=NO_EPOCH, assigned=NOTHING, revoking=NOTHING
            )
        epoch = max(value.member_epoch, 0)
        return replace(
            self,
            epoch=value.member_epoch,
            previous_epoch=value.previous_member_epoch,
            state=MemberState(value.state),
            assigned=_owned(value.assigned_partitions, epoch),
            revoking=_owned(value.partitions_pending_revocation, epoch),
        )

    def assignment_value(self) -> CurrentAssignmentValue:
        return CurrentAssignmentValue(
            member_epoch=self.epoch,
            previous_member_epoch=self.previous_epoch,
            state=self.state,
            assigned_partitions=_listed(self.assigned),
            partitions_pending_revocation=_listed(self.revoking),
        )

    # -- queries

    def holds(self) -> Iterator[tuple[int, int]]:
        """Yield the partitions that the member may be reading.

        The topic ids are numbers, because hashing a UUID is a call of a Python function.
        """
        for owned in (self.assigned, self.revoking):
            for topic_id, partitions in owned.items():
                for partition in partitions:
                    yield topic_id.int, partition

    def epoch_of(self, topic_id: UUID, partition: int) -> int | None:
        """Return the epoch in which the member got the partition.

        Returns None if the member does not own the partition.
        """
        epoch = self.assigned.get(topic_id, {}).get(partition)
        return self.revoking.get(topic_id, {}).get(partition) if epoch is None else epoch


def _owned(listed: Iterable[OwnedPartitions], epoch: int) -> Owned:
    """Convert a record's partitions to ``Owned``.

    If the record lacks the assignment epochs, every partition gets ``epoch``.
    """
    owned = {}
    for each in listed:
        epochs = each.assignment_epochs
        if epochs is None or len(epochs) != len(each.partitions):
            epochs = [epoch] * len(each.partitions)
        owned[each.topic_id] = dict(zip(each.partitions, epochs, strict=True))
    return owned


def _listed(owned: Owned) -> list[OwnedPartitions]:
    return [
        OwnedPartitions(
            topic_id=topic_id,
            partitions=sorted(partitions),
            assignment_epochs=[partitions[partition] for partition in sorted(partitions)],
        )
        for topic_id, partitions in sorted(owned.items())
    ]
