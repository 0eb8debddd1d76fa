"""DescribeProducers (API 61), version 0 (KIP-664)."""

from __future__ import annotations

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, int64, string


class TopicRequest(Struct):
    name: str = string("0+", names="topic")
    partition_indexes: list[int] = array("int32", "0+")


class DescribeProducersRequest(Message):
    topics: list[TopicRequest] = array(TopicRequest, "0+")
    # Pegel's own: only the producers with an open transaction, and as their ``last_timestamp`` the
    # broker's time of their latest write. Apache Kafka ignores it.
    only_open: bool = boolean("0+", tag=FIRST_OWN_TAG)


class ProducerState(Struct):
    producer_id: int = int64("0+")
    producer_epoch: int = int32("0+")
    last_sequence: int = int32("0+", -1)
    last_timestamp: int = int64("0+", -1)
    coordinator_epoch: int = int32("0+")
    current_txn_start_offset: int = int64("0+", -1)


class PartitionResponse(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    active_producers: list[ProducerState] = array(ProducerState, "0+", pre_encoded=True)


class TopicResponse(Struct):
    name: str = string("0+", names="topic")
    partitions: list[PartitionResponse] = array(PartitionResponse, "0+")


class DescribeProducersResponse(Message):
    throttle_time_ms: int = int32("0+")
    topics: list[TopicResponse] = array(TopicResponse, "0+")
