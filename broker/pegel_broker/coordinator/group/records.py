"""The records of ``__consumer_offsets``, in Kafka's format.

A key starts with an int16 type: 0 and 1 mean an offset commit, 2 the metadata of a classic group.
Types from 3 on belong to newer kinds of groups (KIP-848).

Pegel adds two things to the format, in places where Kafka does not look. An offset has the tagged
fields ``log_epoch`` and ``stale_up_to``. And an offset with its own expiration time needs version 1
of the value, which has no tagged fields, so the topic id and ``log_epoch`` follow its last field.
"""

from __future__ import annotations

import struct
import uuid
from functools import lru_cache
from typing import Any, NamedTuple

from pegel.protocol.schema import (
    Struct,
    StructType,
    array,
    bytes_,
    int32,
    int64,
    string,
    uuid_,
)
from pegel.protocol.wire import uuid_of
from pegel_broker.coordinator.group.offsets import NO_EXPIRY, CommittedOffset
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.record_codec import RecordError, decode, encode, version_of

OFFSET_COMMIT_KEYS = (0, 1)
_OFFSET_PREFIXES = frozenset(kind.to_bytes(2, "big") for kind in OFFSET_COMMIT_KEYS)
_INT32 = struct.Struct(">i")
GROUP_METADATA_KEY = 2
_GROUP_METADATA_PREFIX = GROUP_METADATA_KEY.to_bytes(2, "big")
# These are the versions that Kafka 4.4 writes. An offset that has its own expiration time is an
# exception: it needs version 1 of the value.
OFFSET_COMMIT_KEY_VERSION = 1
OFFSET_COMMIT_VERSION = 4
OFFSET_COMMIT_WITH_EXPIRY_VERSION = 1
GROUP_METADATA_VERSION = 3
NEWEST_READABLE_VERSION = 4
FLEXIBLE_FROM = 4
_ID_BYTES = 16
_LOG_EPOCH_TAG, _STALE_TAG = 10_000, 10_001  # far above the tags that Kafka assigns


class OffsetCommitKey(Struct):
    group: str = string("0+")
    topic: str = string("0+")
    partition: int = int32("0+")


class OffsetCommitValue(Struct):
    """A committed offset. The client chooses ``metadata``. Times are in ms since the epoch."""

    offset: int = int64("0+")
    leader_epoch: int = int32("3+", -1)
    metadata: str = string("0+")
    commit_timestamp: int = int64("0+")
    expire_timestamp: int = int64("1", NO_EXPIRY)
    topic_id: uuid.UUID = uuid_("4+", tag=0)
    log_epoch: int = int32("4+", -1, tag=_LOG_EPOCH_TAG)
    stale_up_to: int = int64("4+", -1, tag=_STALE_TAG)


class GroupMetadataKey(Struct):
    group: str = string("0+")


class MemberMetadata(Struct):
    """A member of a classic group. Timeouts are in ms."""

    member_id: str = string("0+")
    group_instance_id: str | None = string("3+", None, nullable="3+")
    client_id: str = string("0+")
    client_host: str = string("0+")
    rebalance_timeout: int = int32("1+")
    session_timeout: int = int32("0+")
    subscription: bytes = bytes_("0+")
    assignment: bytes = bytes_("0+")


class GroupMetadataValue(Struct):
    protocol_type: str = string("0+")
    generation: int = int32("0+")
    protocol: str | None = string("0+", nullable="0+")
    leader: str | None = string("0+", nullable="0+")
    current_state_timestamp: int = int64("2+", -1)
    members: list[MemberMetadata] = array(MemberMetadata, "0+")


class OffsetRecord(NamedTuple):
    """A committed offset, or its deletion if the value is None."""

    group: str
    topic: str
    partition: int
    value: CommittedOffset | None


class GroupRecord(NamedTuple):
    """The state of a group, or its deletion if the value is None."""

    key: GroupMetadataKey
    value: GroupMetadataValue | None


def offset_record(
    group: str, topic: str, partition: int, value: OffsetCommitValue | None
) -> Record:
    encoded = offset = None
    if value is not None:
        offset = _committed(value)
        if value.expire_timestamp == NO_EXPIRY:
            encoded = _value(value, OFFSET_COMMIT_VERSION)
        else:
            encoded = _write_expiring_offset(value)
    key = _offset_key_prefix(group, topic) + _INT32.pack(partition)
    return Record(key, encoded, OffsetRecord(group, topic, partition, offset))


def _committed(value: OffsetCommitValue) -> CommittedOffset:
    return CommittedOffset(
        value.offset,
        value.leader_epoch,
        value.metadata,
        value.commit_timestamp,
        value.expire_timestamp,
        value.topic_id,
        value.commit_timestamp,
        value.log_epoch,
        value.stale_up_to if value.expire_timestamp == NO_EXPIRY else -1,
    )


def _write_expiring_offset(value: OffsetCommitValue) -> bytes:
    # The only record version that can store an expiration time cannot store a leader epoch. Nothing
    # is lost, because requests with a retention time have no leader epoch either.
    assert value.leader_epoch == -1
    encoded = _value(value, OFFSET_COMMIT_WITH_EXPIRY_VERSION)
    if value.topic_id.int:
        encoded += value.topic_id.bytes
        if value.log_epoch >= 0:
            encoded += _INT32.pack(value.log_epoch)
    return encoded


@lru_cache(maxsize=1)  # Requests list their partitions by topic.
def _offset_key_prefix(group: str, topic: str) -> bytes:
    """Return the key of an offset without its last field, the partition."""
    key = OffsetCommitKey(group=group, topic=topic)
    return encode(key, OFFSET_COMMIT_KEY_VERSION, flexible=False)[: -_INT32.size]


def group_record(group: str, value: GroupMetadataValue | None) -> Record:
    encoded = None if value is None else _value(value, GROUP_METADATA_VERSION)
    return Record(
        encode(GroupMetadataKey(group=group), GROUP_METADATA_KEY, flexible=False), encoded
    )


def read_record(record: Record) -> OffsetRecord | GroupRecord | None:
    """Decode the record, or return None if this release does not know its type.

    Raises:
        RecordError: the data is invalid.
    """
    key, value, decoded = record
    if isinstance(decoded, OffsetRecord):
        return decoded
    if key[:2] in _OFFSET_PREFIXES:
        group, topic = _group_and_topic(key[: -_INT32.size])
        (partition,) = _INT32.unpack(key[-_INT32.size :])
        return OffsetRecord(group, topic, partition, None if value is None else _read_offset(value))
    if version_of(key) == GROUP_METADATA_KEY:
        group_key = _key(GroupMetadataKey, key)
        return GroupRecord(group_key, None if value is None else _read(GroupMetadataValue, value))
    return None


def is_offset(record: Record) -> bool:
    """Whether the record is an offset commit or its tombstone. Raises RecordError."""
    return version_of(record.key) in OFFSET_COMMIT_KEYS


def group_id_of(record: Record) -> str | None:
    """Return the group id at the start of the record's key, or None if there is none.

    All known types of keys begin with the group id.
    """
    as_group = _GROUP_METADATA_PREFIX + record.key[len(_GROUP_METADATA_PREFIX) :]
    try:
        key: GroupMetadataKey = _key(GroupMetadataKey, as_group)
    except RecordError:
        return None
    return key.group


@lru_cache(maxsize=64)
def _group_and_topic(names: bytes) -> tuple[str, str]:
    """Decode the group and topic from an offset's key.

    ``names`` is the key without the partition number at its end.

    The result is cached, because the keys of one commit repeat the same names.
    """
    key: OffsetCommitKey = _key(OffsetCommitKey, names + _INT32.pack(0))
    if encode(key, version_of(names), flexible=False) != names + _INT32.pack(0):
        raise RecordError("the key of an offset does not end with its partition")
    return key.group, key.topic


def _read_offset(data: bytes) -> CommittedOffset:
    """Decode the value of an offset. Raises RecordError."""
    value: OffsetCommitValue = _read(OffsetCommitValue, data)
    if value.expire_timestamp != NO_EXPIRY:  # see ``_write_expiring_offset``
        added = data[len(_value(value, OFFSET_COMMIT_WITH_EXPIRY_VERSION)) :]
        if len(added) in (_ID_BYTES, _ID_BYTES + _INT32.size):
            value.topic_id = uuid_of(added[:_ID_BYTES])
            if len(added) > _ID_BYTES:
                (value.log_epoch,) = _INT32.unpack_from(added, _ID_BYTES)
    return _committed(value)


def _value(value: Struct, version: int) -> bytes:
    return encode(value, version, flexible=version >= FLEXIBLE_FROM)


def _read(cls: StructType, data: bytes) -> Any:
    return decode(cls, data, newest=NEWEST_READABLE_VERSION, flexible_from=FLEXIBLE_FROM)


def _key(cls: StructType, data: bytes) -> Any:
    return decode(cls, data, newest=GROUP_METADATA_KEY, flexible_from=GROUP_METADATA_KEY + 1)
