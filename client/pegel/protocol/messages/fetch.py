"""Fetch (API 1), versions 4 to 18.

Fetch sessions need version 7, and batches in zstd version 10. From version 12 on, the leader tells
a fetcher where their logs diverge. Topics go by id from version 13 on (KIP-516), and a follower
names itself in ``replica_state`` from 15 (KIP-903). Clients understand KAFKA_STORAGE_ERROR from
version 6 on.
"""

from __future__ import annotations

import uuid
from typing import TYPE_CHECKING, Generic

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import (
    Message,
    Records,
    Struct,
    array,
    boolean,
    int8,
    int16,
    int32,
    int64,
    nested,
    records_,
    string,
    uuid_,
)

# Topics are lists of structs, except in a broker, which decodes and encodes them itself.
if TYPE_CHECKING:
    from typing_extensions import TypeVar

    Requested = TypeVar("Requested", default="list[FetchTopic]")
    Fetched = TypeVar("Fetched", default="list[FetchableTopicResponse]")
else:  # Python 3.11 has no defaults
    from typing import TypeVar

    Requested, Fetched = TypeVar("Requested"), TypeVar("Fetched")


# Kafka numbers its tagged fields from 0. This is the highest tag that takes one byte.
STORED_OFFSET_TAG = 127


class ReplicaState(Struct):
    replica_id: int = int32("15+", -1)
    replica_epoch: int = int64("15+", -1)


class FetchPartition(Struct):
    partition: int = int32("0+")
    current_leader_epoch: int = int32("9+", -1)
    fetch_offset: int = int64("0+")
    last_fetched_epoch: int = int32("12+", -1)
    log_start_offset: int = int64("5+", -1)
    partition_max_bytes: int = int32("0+")
    replica_directory_id: uuid.UUID = uuid_("17+", tag=0)
    high_watermark: int = int64("18+", 2**63 - 1, tag=1)
    # Only Pegel's followers send this, if they have not synced everything below ``fetch_offset``.
    stored_offset: int = int64("12+", -1, tag=STORED_OFFSET_TAG)


class FetchTopic(Struct):
    topic: str = string("0-12", names="topic")
    topic_id: uuid.UUID = uuid_("13+")
    partitions: list[FetchPartition] = array(FetchPartition, "0+")


class ForgottenTopic(Struct):
    topic: str = string("7-12", names="topic")
    topic_id: uuid.UUID = uuid_("13+")
    partitions: list[int] = array("int32", "7+")


class FetchRequest(Message, Generic[Requested]):
    cluster_id: str | None = string("12+", None, nullable="12+", tag=0)
    replica_id: int = int32("0-14", -1)
    replica_state: ReplicaState = nested(ReplicaState, "15+", tag=1)
    max_wait_ms: int = int32("0+")
    min_bytes: int = int32("0+")
    max_bytes: int = int32("3+", 2147483647)
    isolation_level: int = int8("4+")
    session_id: int = int32("7+")
    session_epoch: int = int32("7+", -1)
    topics: Requested = array(FetchTopic, "0+", own_reader=True)
    forgotten_topics_data: list[ForgottenTopic] = array(ForgottenTopic, "7+")
    rack_id: str = string("11+")
    # Only Pegel's followers send this. They check records that are marked ``is_unchecked``.
    takes_unchecked: bool = boolean("12+", tag=FIRST_OWN_TAG)
    # Only Pegel's followers send this. While the fetch waits, the leader may push records to them.
    takes_pushes: bool = boolean("12+", tag=FIRST_OWN_TAG + 1)


class EpochEndOffset(Struct):
    epoch: int = int32("12+", -1)
    end_offset: int = int64("12+", -1)


class LeaderIdAndEpoch(Struct):
    leader_id: int = int32("12+", -1)
    leader_epoch: int = int32("12+", -1)


class SnapshotId(Struct):
    end_offset: int = int64("0+", -1)
    epoch: int = int32("0+", -1)


class AbortedTransaction(Struct):
    producer_id: int = int64("4+")
    first_offset: int = int64("4+")


class PartitionData(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")
    high_watermark: int = int64("0+")
    last_stable_offset: int = int64("4+", -1)
    log_start_offset: int = int64("5+", -1)
    diverging_epoch: EpochEndOffset = nested(EpochEndOffset, "12+", tag=0)
    current_leader: LeaderIdAndEpoch = nested(LeaderIdAndEpoch, "12+", tag=1)
    snapshot_id: SnapshotId = nested(SnapshotId, "12+", tag=2)
    aborted_transactions: list[AbortedTransaction] | None = array(
        AbortedTransaction, "4+", nullable="4+"
    )
    preferred_read_replica: int = int32("11+", -1)
    records: Records = records_("0+", nullable="0+")
    # The leader has sent its file as it is. Unless that is damaged, the batches are whole, and
    # continue the follower's log without a gap and in the same leader epoch.
    is_unchecked: bool = boolean("12+", tag=FIRST_OWN_TAG)
    # No producer or consumer waits for these records, so the follower may put off their sync.
    is_unawaited: bool = boolean("12+", tag=FIRST_OWN_TAG + 1)


class FetchableTopicResponse(Struct):
    topic: str = string("0-12", names="topic")
    topic_id: uuid.UUID = uuid_("13+")
    partitions: list[PartitionData] = array(PartitionData, "0+")


class NodeEndpoint(Struct):
    node_id: int = int32("16+")
    host: str = string("16+", names="host")
    port: int = int32("16+")
    rack: str | None = string("16+", None, nullable="16+")


class FetchResponse(Message, Generic[Fetched]):
    throttle_time_ms: int = int32("1+")
    error_code: int = int16("7+")
    session_id: int = int32("7+")
    responses: Fetched = array(FetchableTopicResponse, "0+", pre_encoded=True)
    node_endpoints: list[NodeEndpoint] = array(NodeEndpoint, "16+", tag=0)
    # Only Pegel's followers get this. They may confirm their syncs between the session's fetches.
    takes_confirmations: bool = boolean("12+", tag=FIRST_OWN_TAG)
    # The number of pushes in this session so far. The response continues after their records.
    pushes: int = int64("12+", tag=FIRST_OWN_TAG + 1)
