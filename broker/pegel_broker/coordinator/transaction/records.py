"""The records of transactional ids in ``__transaction_state``, in exactly Kafka's format. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from pegel.protocol.schema import Struct, array, int8, int16, int32, int64, string
from pegel.types import TopicPartition
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.record_codec import (
    RecordError,
    decode,
    encode,
    version_of,
)
from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.states import State

KEY_VERSION = 0
NEWEST_VERSION = FLEXIBLE_FROM = 1


class TransactionLogKey(Struct):
    transactional_id: str = string("0+")


class PartitionsSchema(Struct):
    topic: str = string("0+")
    partition_ids: list[int] = array("int32", "0+")


class TransactionLogValue(Struct):
    """The stored metadata of a transactional id. Times are in ms since the epoch."""

    producer_id: int = int64("0+")
    previous_producer_id: int = int64("1+", -1, tag=0)
    next_producer_id: int = int64("1+", -1, tag=1)
    producer_epoch: int = int16("0+")
    next_producer_epoch: int = int16("1+", -1, tag=3)
    transaction_timeout_ms: int = int32("0+")
    transaction_status: int = int8("0+")
    transaction_partitions: list[PartitionsSchema] | None = array(
        PartitionsSchema, "0+", nullable="0+"
    )
    transaction_last_update_timestamp_ms: int = int64("0+")
    transaction_start_timestamp_ms: int = int64("0+")
    client_transaction_version: int = int16("1+", 0, tag=2)


class TransactionRecord(NamedTuple):
    """The content of a record: a transactional id and its metadata.

    The metadata (``known``) is None if the transactional id was deleted.
    """

    transactional_id: str
    known: TransactionMetadata | None


def key_of(transactional_id: str) -> bytes:
    return encode(TransactionLogKey(transactional_id=transactional_id), KEY_VERSION, flexible=False)


def by_topic(partitions: Iterable[TopicPartition]) -> dict[str, list[int]]:
    """Group the partition numbers by topic. Both the topics and the numbers are sorted."""
    found: dict[str, list[int]] = {}
    for topic, partition in sorted(partitions):
        found.setdefault(topic, []).append(partition)
    return found


def write_record(
    transactional_id: str, known: TransactionMetadata | None, transaction_version: int
) -> Record:
    """Encode a transactional id's metadata (``known``), or a tombstone if that is None.

    The record's version follows the cluster's ``transaction_version``. So while the cluster is at
    version 0, releases that know only version 0 can read the record. The record's ``decoded`` field
    holds the complete metadata, including the fields that are not in the log.
    """
    key = key_of(transactional_id)
    if known is None:
        return Record(key, None)
    partitions = None
    if known.state is not State.EMPTY:
        partitions = [
            PartitionsSchema(topic=topic, partition_ids=ids)
            for topic, ids in by_topic(known.partitions).items()
        ]
    value = TransactionLogValue(
        producer_id=known.producer_id,
        previous_producer_id=known.previous_id,
        next_producer_id=known.next_id,
        producer_epoch=known.producer_epoch,
        transaction_timeout_ms=known.timeout_ms,
        transaction_status=known.state,
        transaction_partitions=partitions,
        transaction_last_update_timestamp_ms=known.updated_ms,
        transaction_start_timestamp_ms=known.started_ms,
        client_transaction_version=known.version,
    )
    version = min(transaction_version, NEWEST_VERSION)
    encoded = encode(value, version, flexible=version >= FLEXIBLE_FROM)
    return Record(key, encoded, TransactionRecord(transactional_id, known))


def read_record(record: Record) -> TransactionRecord | None:
    """Decode the record, or return None if this release does not know its type.

    Raises:
        RecordError: the data is invalid.
    """
    if isinstance(record.decoded, TransactionRecord):
        return record.decoded
    if version_of(record.key) != KEY_VERSION:
        return None
    key = decode(TransactionLogKey, record.key, newest=KEY_VERSION, flexible_from=KEY_VERSION + 1)
    if record.value is None:
        return TransactionRecord(key.transactional_id, None)
    value = decode(
        TransactionLogValue, record.value, newest=NEWEST_VERSION, flexible_from=FLEXIBLE_FROM
    )
    try:
        state = State(value.transaction_status)
    except ValueError:
        raise RecordError(f"there is no state {value.transaction_status}") from None
    partitions = frozenset(
        TopicPartition(topic.topic, partition)
        for topic in value.transaction_partitions or ()
        for partition in topic.partition_ids
    )
    return TransactionRecord(
        key.transactional_id,
        TransactionMetadata(
            producer_id=value.producer_id,
            producer_epoch=value.producer_epoch,
            state=state,
            timeout_ms=value.transaction_timeout_ms,
            partitions=partitions,
            started_ms=value.transaction_start_timestamp_ms,
            updated_ms=value.transaction_last_update_timestamp_ms,
            previous_id=value.previous_producer_id,
            next_id=value.next_producer_id,
            version=value.client_transaction_version,
        ),
    )
