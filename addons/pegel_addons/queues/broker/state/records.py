"""The records of ``__share_group_state``, in exactly Kafka's format.

A snapshot has the whole state of one share partition; an update has what has changed since.
"""

from __future__ import annotations

import uuid
from collections.abc import Sequence
from typing import NamedTuple

from pegel.protocol.schema import Struct, array, int8, int16, int32, int64, string, uuid_
from pegel_addons.queues.broker.state.runs import StateBatch
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.record_codec import decode, encode, version_of
from pegel_broker.log.checkpoint_files import encode_uuid

SNAPSHOT_KEY = 0
UPDATE_KEY = 1
VALUE_VERSION = 0
# In place of an offset or a number that an update leaves as it is.
UNCHANGED = -1


class SharePartitionKey(NamedTuple):
    """A partition, as one share group reads it."""

    group_id: str
    topic_id: uuid.UUID
    partition: int

    @property
    def name(self) -> str:
        """As FindCoordinator gets it."""
        return f"{self.group_id}:{encode_uuid(self.topic_id)}:{self.partition}"


class ShareStateKey(Struct):
    """The key of both snapshot and update records."""

    group_id: str = string("0+")
    topic_id: uuid.UUID = uuid_("0+")
    partition: int = int32("0+")


class ShareStateBatch(Struct):
    first_offset: int = int64("0+")
    last_offset: int = int64("0+")
    delivery_state: int = int8("0+")
    delivery_count: int = int16("0+")


class ShareSnapshotValue(Struct):
    """The whole state of a share partition. Times are in ms since the epoch."""

    snapshot_epoch: int = int32("0+")
    state_epoch: int = int32("0+")
    leader_epoch: int = int32("0+")
    start_offset: int = int64("0+")
    delivery_complete_count: int = int32("0+", -1, tag=0)
    create_timestamp: int = int64("0+")
    write_timestamp: int = int64("0+")
    state_batches: list[ShareStateBatch] = array(ShareStateBatch, "0+")


class ShareUpdateValue(Struct):
    snapshot_epoch: int = int32("0+")
    leader_epoch: int = int32("0+")
    start_offset: int = int64("0+", UNCHANGED)
    delivery_complete_count: int = int32("0+", -1, tag=0)
    state_batches: list[ShareStateBatch] = array(ShareStateBatch, "0+")


class SnapshotRecord(NamedTuple):
    """The state of a share partition, or its deletion if the value is None."""

    key: SharePartitionKey
    value: ShareSnapshotValue | None


class UpdateRecord(NamedTuple):
    key: SharePartitionKey
    value: ShareUpdateValue


def encoded_batches(batches: Sequence[StateBatch]) -> list[ShareStateBatch]:
    return [
        ShareStateBatch(
            first_offset=first, last_offset=last, delivery_state=state, delivery_count=deliveries
        )
        for first, last, state, deliveries in batches
    ]


def decoded_batches(batches: Sequence[ShareStateBatch]) -> list[StateBatch]:
    return [
        StateBatch(b.first_offset, b.last_offset, b.delivery_state, b.delivery_count)
        for b in batches
    ]


def snapshot_record(key: SharePartitionKey, value: ShareSnapshotValue | None) -> Record:
    encoded = None if value is None else encode(value, VALUE_VERSION, flexible=True)
    return Record(_key(key, SNAPSHOT_KEY), encoded, SnapshotRecord(key, value))


def update_record(key: SharePartitionKey, value: ShareUpdateValue) -> Record:
    encoded = encode(value, VALUE_VERSION, flexible=True)
    return Record(_key(key, UPDATE_KEY), encoded, UpdateRecord(key, value))


def read_record(record: Record) -> SnapshotRecord | UpdateRecord | None:
    """None for a type of record that this release does not know.

    Raises:
        RecordError: the data is invalid.
    """
    if isinstance(record.decoded, (SnapshotRecord, UpdateRecord)):
        return record.decoded
    kind = version_of(record.key)
    if kind not in (SNAPSHOT_KEY, UPDATE_KEY):
        return None
    raw = decode(ShareStateKey, record.key, newest=UPDATE_KEY, flexible_from=UPDATE_KEY + 1)
    key = SharePartitionKey(raw.group_id, raw.topic_id, raw.partition)
    cls = ShareSnapshotValue if kind == SNAPSHOT_KEY else ShareUpdateValue
    if record.value is None:
        return SnapshotRecord(key, None)
    value = decode(cls, record.value, newest=VALUE_VERSION, flexible_from=0)
    return SnapshotRecord(key, value) if kind == SNAPSHOT_KEY else UpdateRecord(key, value)


def _key(key: SharePartitionKey, kind: int) -> bytes:
    raw = ShareStateKey(group_id=key.group_id, topic_id=key.topic_id, partition=key.partition)
    return encode(raw, kind, flexible=False)
