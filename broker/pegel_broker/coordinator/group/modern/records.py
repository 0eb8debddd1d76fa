"""The records of groups with server-side assignment, in Kafka's format (version 0 of each).

Every key has the group id, and some keys have a second name, called ``part``: a member's id or a
regular expression. What each type of record contains is up to the kind of group.
"""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from typing import Any, NamedTuple

from pegel.protocol.schema import Struct, StructType, array, string, uuid_
from pegel_broker.coordinator.group.assignors.spec import Partitions
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.record_codec import decode, encode, version_of


class _GroupKey(Struct):
    group_id: str = string("0+")


class _PartKey(Struct):
    group_id: str = string("0+")
    name: str = string("0+")


class TopicPartitions(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[int] = array("int32", "0+")


class TargetAssignmentValue(Struct):
    """The target assignment of one member."""

    topic_partitions: list[TopicPartitions] = array(TopicPartitions, "0+")


class ModernRecord(NamedTuple):
    """A decoded record of a consumer or share group.

    ``part`` is the member id or regular expression that the record is about, and is empty for a
    record about the whole group. ``value`` is None for a tombstone.
    """

    kind: int
    group_id: str
    part: str
    value: Any


class RecordFormat(NamedTuple):
    """The layout of one type of record.

    ``has_part`` is true if the key has a member id or regular expression after the group id.
    """

    value: StructType
    has_part: bool = False


class RecordTypes(NamedTuple):
    """The numbers that one kind of group uses for the record types common to all kinds."""

    group: int
    member: int
    target_metadata: int
    target: int
    current_assignment: int


def encode_record(record: ModernRecord, formats: Mapping[int, RecordFormat]) -> Record:
    kind, group_id, part, value = record
    key = (
        _PartKey(group_id=group_id, name=part)
        if formats[kind].has_part
        else _GroupKey(group_id=group_id)
    )
    encoded = None if value is None else encode(value, 0, flexible=True)
    return Record(encode(key, kind, flexible=False), encoded)


def decode_record(record: Record, formats: Mapping[int, RecordFormat]) -> ModernRecord | None:
    """Decode the record, or return None if it belongs to another kind of group.

    Raises:
        RecordError: the data is invalid.
    """
    kind = version_of(record.key)
    found = formats.get(kind)
    if found is None:
        return None
    key = decode(
        _PartKey if found.has_part else _GroupKey, record.key, newest=kind, flexible_from=kind + 1
    )
    value = record.value
    if value is not None:
        value = decode(found.value, value, newest=0, flexible_from=0)
    return ModernRecord(kind, key.group_id, key.name if found.has_part else "", value)


def target_value(partitions: Partitions) -> TargetAssignmentValue:
    return TargetAssignmentValue(
        topic_partitions=[
            TopicPartitions(topic_id=topic, partitions=sorted(numbers))
            for topic, numbers in sorted(partitions.items())
        ]
    )


def target_of(value: TargetAssignmentValue) -> Partitions:
    return {each.topic_id: frozenset(each.partitions) for each in value.topic_partitions}
