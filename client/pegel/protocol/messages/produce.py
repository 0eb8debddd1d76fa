"""Produce (API 0), versions 3 to 13.

Batches in zstd need version 7. From version 12 on, a write also adds its partition to the
transaction, so producers that send AddPartitionsToTxn stay at 11 (KIP-890). Topics go by id in
version 13 (KIP-516). Clients understand KAFKA_STORAGE_ERROR from version 4 on, and
TRANSACTION_ABORTABLE from 11.
"""

from __future__ import annotations

import uuid

from pegel.protocol.schema import (
    Message,
    Records,
    Struct,
    array,
    int16,
    int32,
    int64,
    nested,
    records_,
    string,
    uuid_,
)


class PartitionProduceData(Struct):
    index: int = int32("0+")
    records: Records = records_("0+", nullable="0+")


class TopicProduceData(Struct):
    name: str = string("0-12", names="topic")
    topic_id: uuid.UUID = uuid_("13+")
    partition_data: list[PartitionProduceData] = array(PartitionProduceData, "0+")


class ProduceRequest(Message):
    transactional_id: str | None = string("3+", None, nullable="3+", names="transaction")
    acks: int = int16("0+")
    timeout_ms: int = int32("0+")
    topic_data: list[TopicProduceData] = array(TopicProduceData, "0+")


class BatchIndexAndErrorMessage(Struct):
    batch_index: int = int32("8+")
    batch_index_error_message: str | None = string("8+", None, nullable="8+")


class LeaderIdAndEpoch(Struct):
    leader_id: int = int32("10+", -1)
    leader_epoch: int = int32("10+", -1)


class PartitionProduceResponse(Struct):
    index: int = int32("0+")
    error_code: int = int16("0+")
    base_offset: int = int64("0+")
    log_append_time_ms: int = int64("2+", -1)
    log_start_offset: int = int64("5+", -1)
    record_errors: list[BatchIndexAndErrorMessage] = array(BatchIndexAndErrorMessage, "8+")
    error_message: str | None = string("8+", None, nullable="8+")
    current_leader: LeaderIdAndEpoch = nested(LeaderIdAndEpoch, "10+", tag=0)


class TopicProduceResponse(Struct):
    name: str = string("0-12", names="topic")
    topic_id: uuid.UUID = uuid_("13+")
    partition_responses: list[PartitionProduceResponse] = array(PartitionProduceResponse, "0+")


class NodeEndpoint(Struct):
    node_id: int = int32("10+")
    host: str = string("10+", names="host")
    port: int = int32("10+")
    rack: str | None = string("10+", None, nullable="10+")


class ProduceResponse(Message):
    responses: list[TopicProduceResponse] = array(TopicProduceResponse, "0+")
    throttle_time_ms: int = int32("1+")
    node_endpoints: list[NodeEndpoint] = array(NodeEndpoint, "10+", tag=0)
