"""The records of share groups (KIP-932) in ``__consumer_offsets``, as Kafka 4.4 writes them."""

from __future__ import annotations

import uuid
from collections.abc import Mapping

from pegel.protocol.schema import Struct, array, int8, int32, int64, string, uuid_
from pegel_broker.coordinator.group.modern.records import (
    RecordFormat,
    RecordTypes,
    TargetAssignmentValue,
    TopicPartitions,
)

MEMBER = 10
GROUP = 11
TARGET_METADATA = 12
TARGET = 13
CURRENT_ASSIGNMENT = 14
STATE_PARTITIONS = 15


class MemberValue(Struct):
    rack_id: str | None = string("0+", None, nullable="0+")
    client_id: str = string("0+")
    client_host: str = string("0+")
    subscribed_topic_names: list[str] = array("string", "0+")


class GroupValue(Struct):
    epoch: int = int32("0+")
    metadata_hash: int = int64("0+")


class TargetMetadataValue(Struct):
    """The epoch of the target assignment, and when it was computed (ms)."""

    assignment_epoch: int = int32("0+")
    assignment_timestamp: int = int64("0+", 0, tag=0)


class CurrentAssignmentValue(Struct):
    member_epoch: int = int32("0+")
    previous_member_epoch: int = int32("0+")
    state: int = int8("0+")
    assigned_partitions: list[TopicPartitions] = array(TopicPartitions, "0+")


class StateTopic(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    topic_name: str = string("0+")
    partitions: list[int] = array("int32", "0+")


class DeletedTopic(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    topic_name: str = string("0+")


class StatePartitionsValue(Struct):
    """Partitions with a state at the persister."""

    initializing_topics: list[StateTopic] = array(StateTopic, "0+")
    initialized_topics: list[StateTopic] = array(StateTopic, "0+")
    deleting_topics: list[DeletedTopic] = array(DeletedTopic, "0+")


KINDS = RecordTypes(GROUP, MEMBER, TARGET_METADATA, TARGET, CURRENT_ASSIGNMENT)
FORMATS: Mapping[int, RecordFormat] = {
    MEMBER: RecordFormat(MemberValue, has_part=True),
    GROUP: RecordFormat(GroupValue),
    TARGET_METADATA: RecordFormat(TargetMetadataValue),
    TARGET: RecordFormat(TargetAssignmentValue, has_part=True),
    CURRENT_ASSIGNMENT: RecordFormat(CurrentAssignmentValue, has_part=True),
    STATE_PARTITIONS: RecordFormat(StatePartitionsValue),
}
