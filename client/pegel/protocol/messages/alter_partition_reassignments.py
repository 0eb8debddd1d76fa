"""AlterPartitionReassignments (API 45), versions 0 and 1 (KIP-455).

Replicas of null cancel what is under way. Version 1 lets a caller insist that the number of
replicas stays as it is. Flexible from version 0.
"""

from __future__ import annotations

from pegel.protocol.api_keys import FIRST_OWN_TAG
from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, string


class ReassignablePartition(Struct):
    partition_index: int = int32("0+")
    replicas: list[int] | None = array("int32", "0+", None, nullable="0+")


class ReassignableTopic(Struct):
    name: str = string("0+", names="topic")
    partitions: list[ReassignablePartition] = array(ReassignablePartition, "0+")


class AlterPartitionReassignmentsRequest(Message):
    timeout_ms: int = int32("0+", 60000)
    allow_replication_factor_change: bool = boolean("1+", True)
    topics: list[ReassignableTopic] = array(ReassignableTopic, "0+")
    # Only Pegel has these three. The broker gets no new replicas until it is restarted.
    cordoned_broker_id: int = int32("0+", -1, tag=FIRST_OWN_TAG)
    # The request chooses no topic's number of replicas, even if it changes one.
    keeps_defaults: bool = boolean("0+", tag=FIRST_OWN_TAG + 1)
    # It chooses that of each of its topics, even if it changes none.
    chooses_replicas: bool = boolean("0+", tag=FIRST_OWN_TAG + 2)


class ReassignablePartitionResponse(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")


class ReassignableTopicResponse(Struct):
    name: str = string("0+", names="topic")
    partitions: list[ReassignablePartitionResponse] = array(ReassignablePartitionResponse, "0+")


class AlterPartitionReassignmentsResponse(Message):
    throttle_time_ms: int = int32("0+")
    allow_replication_factor_change: bool = boolean("1+", True)
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    responses: list[ReassignableTopicResponse] = array(ReassignableTopicResponse, "0+")
