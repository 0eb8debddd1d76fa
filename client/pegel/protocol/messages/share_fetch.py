"""ShareFetch (API 78), versions 1 and 2 (KIP-932).

Version 2 adds the renewal of acquired records (KIP-1222).

The tagged fields are Pegel's own, and other brokers skip them. With them a member says which of its
records only wait for their turn: if it loses those or gives them back, the delivery does not count.
For tools to show, it also says why records have failed, and where it writes their dead letters.
"""

from __future__ import annotations

import uuid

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

# Characters of an error that members send and brokers keep.
ERROR_MAX = 300


class AcknowledgementBatch(Struct):
    """``is_waiting``: the member does not work on these records, which it renews or releases.

    ``error``: why an attempt at them has just failed.
    """

    first_offset: int = int64("0+")
    last_offset: int = int64("0+")
    acknowledge_types: list[int] = array("int8", "0+", cheap=True)
    is_waiting: bool = boolean("1+", tag=FIRST_OWN_TAG)
    error: str = string("1+", tag=FIRST_OWN_TAG + 1)


class FetchPartition(Struct):
    partition_index: int = int32("0+")
    partition_max_bytes: int = int32("0")
    acknowledgement_batches: list[AcknowledgementBatch] = array(AcknowledgementBatch, "0+")


class FetchTopic(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[FetchPartition] = array(FetchPartition, "0+")


class ForgottenTopic(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[int] = array("int32", "0+")


class ShareFetchRequest(Message):
    """``waiting_from``: from this delivery on, records wait until they are renewed; 0: none do.

    ``isolation_level``: 1 asks for committed records, for a member that may not change its group's
    settings; 0 withdraws that.
    """

    group_id: str | None = string("0+", None, nullable="0+", names="group")
    member_id: str | None = string("0+", nullable="0+")
    share_session_epoch: int = int32("0+")
    max_wait_ms: int = int32("0+")
    min_bytes: int = int32("0+")
    max_bytes: int = int32("0+", 2147483647)
    max_records: int = int32("1+")
    batch_size: int = int32("1+")
    share_acquire_mode: int = int8("2+")
    is_renew_ack: bool = boolean("2+", False)
    topics: list[FetchTopic] = array(FetchTopic, "0+")
    forgotten_topics_data: list[ForgottenTopic] = array(ForgottenTopic, "0+")
    waiting_from: int = int16("1+", tag=FIRST_OWN_TAG)
    dead_letter_topic: str = string("1+", tag=FIRST_OWN_TAG + 1)
    isolation_level: int = int8("1+", -1, tag=FIRST_OWN_TAG + 2)


class LeaderIdAndEpoch(Struct):
    leader_id: int = int32("0+")
    leader_epoch: int = int32("0+")


class AcquiredRecords(Struct):
    first_offset: int = int64("0+")
    last_offset: int = int64("0+")
    delivery_count: int = int16("0+")


class PartitionData(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    acknowledge_error_code: int = int16("0+")
    acknowledge_error_message: str | None = string("0+", None, nullable="0+")
    current_leader: LeaderIdAndEpoch = nested(LeaderIdAndEpoch, "0+")
    records: Records = records_("0+", nullable="0")
    acquired_records: list[AcquiredRecords] = array(AcquiredRecords, "0+")


class ShareFetchableTopicResponse(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[PartitionData] = array(PartitionData, "0+")


class NodeEndpoint(Struct):
    node_id: int = int32("0+")
    host: str = string("0+", names="host")
    port: int = int32("0+")
    rack: str | None = string("0+", None, nullable="0+")


class ShareFetchResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    acquisition_lock_timeout_ms: int = int32("1+")
    responses: list[ShareFetchableTopicResponse] = array(ShareFetchableTopicResponse, "0+")
    node_endpoints: list[NodeEndpoint] = array(NodeEndpoint, "0+")
