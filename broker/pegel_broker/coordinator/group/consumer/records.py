"""The records of consumer groups (KIP-848) in ``__consumer_offsets``, as Kafka 4.4 writes them."""

from __future__ import annotations

import uuid
from collections.abc import Mapping

from pegel.protocol.schema import Struct, array, bytes_, int8, int32, int64, nested, string, uuid_
from pegel_broker.coordinator.group.modern.records import (
    RecordFormat,
    RecordTypes,
    TargetAssignmentValue,
)

GROUP = 3
PARTITION_METADATA = 4
MEMBER = 5
TARGET_METADATA = 6
TARGET = 7
CURRENT_ASSIGNMENT = 8
REGULAR_EXPRESSION = 16


class GroupValue(Struct):
    epoch: int = int32("0+")
    metadata_hash: int = int64("0+", 0, tag=0)


class _PartitionRacks(Struct):
    partition: int = int32("0+")
    racks: list[str] = array("string", "0+")


class _TopicMetadata(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    topic_name: str = string("0+")
    num_partitions: int = int32("0+")
    partition_metadata: list[_PartitionRacks] = array(_PartitionRacks, "0+")


class PartitionMetadataValue(Struct):
    """A group's topics, as stored by Kafka versions below 4.1. Later versions store only a hash."""

    topics: list[_TopicMetadata] = array(_TopicMetadata, "0+")


class ClassicProtocol(Struct):
    name: str = string("0+")
    metadata: bytes = bytes_("0+")


class ClassicMemberMetadata(Struct):
    """The stored data of a classic member. The protocols are listed in order of preference."""

    session_timeout_ms: int = int32("0+")
    supported_protocols: list[ClassicProtocol] = array(ClassicProtocol, "0+")


class MemberValue(Struct):
    instance_id: str | None = string("0+", "", nullable="0+")
    rack_id: str | None = string("0+", "", nullable="0+")
    client_id: str = string("0+")
    client_host: str = string("0+")
    subscribed_topic_names: list[str] = array("string", "0+")
    subscribed_topic_regex: str | None = string("0+", "", nullable="0+")
    rebalance_timeout_ms: int = int32("0+", -1)
    server_assignor: str | None = string("0+", "", nullable="0+")
    classic_member_metadata: ClassicMemberMetadata | None = nested(
        ClassicMemberMetadata, "0+", None, nullable="0+", tag=0
    )


class TargetMetadataValue(Struct):
    """The epoch of the target assignment, and the time (ms) when the assignment was computed."""

    assignment_epoch: int = int32("0+")
    assignment_timestamp: int = int64("0+", 0, tag=0)


class OwnedPartitions(Struct):
    """A member's partitions of one topic.

    ``assignment_epochs`` has the epoch in which the member got each partition. Kafka releases older
    than 4.3 omit this field.
    """

    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[int] = array("int32", "0+")
    assignment_epochs: list[int] | None = array("int32", "0+", None, nullable="0+", tag=0)


class CurrentAssignmentValue(Struct):
    member_epoch: int = int32("0+")
    previous_member_epoch: int = int32("0+")
    state: int = int8("0+")
    assigned_partitions: list[OwnedPartitions] = array(OwnedPartitions, "0+")
    partitions_pending_revocation: list[OwnedPartitions] = array(OwnedPartitions, "0+")


class RegularExpressionValue(Struct):
    """The topics that matched a regular expression.

    ``version`` is the version of the metadata in which the topics were looked up, and ``timestamp``
    is the time of that lookup in ms.
    """

    topics: list[str] = array("string", "0+")
    version: int = int64("0+")
    timestamp: int = int64("0+")


KINDS = RecordTypes(GROUP, MEMBER, TARGET_METADATA, TARGET, CURRENT_ASSIGNMENT)
FORMATS: Mapping[int, RecordFormat] = {
    GROUP: RecordFormat(GroupValue),
    PARTITION_METADATA: RecordFormat(PartitionMetadataValue),
    MEMBER: RecordFormat(MemberValue, has_part=True),
    TARGET_METADATA: RecordFormat(TargetMetadataValue),
    TARGET: RecordFormat(TargetAssignmentValue, has_part=True),
    CURRENT_ASSIGNMENT: RecordFormat(CurrentAssignmentValue, has_part=True),
    REGULAR_EXPRESSION: RecordFormat(RegularExpressionValue, has_part=True),
}
