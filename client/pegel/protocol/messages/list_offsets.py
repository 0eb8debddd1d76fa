"""ListOffsets (API 2), versions 0 to 11.

Negative timestamps name places in the log: -1 its end, -2 its start, and -3 the record with the
highest timestamp (from version 7 on). -4, -5 and -6 concern tiered storage, and need versions 8, 9
and 11. Clients understand OFFSET_NOT_AVAILABLE from version 5 on.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, int8, int16, int32, int64, string


class ListOffsetsPartition(Struct):
    partition_index: int = int32("0+")
    current_leader_epoch: int = int32("4+", -1)
    timestamp: int = int64("0+")
    max_num_offsets: int = int32("0", 1)


class ListOffsetsTopic(Struct):
    name: str = string("0+", names="topic")
    partitions: list[ListOffsetsPartition] = array(ListOffsetsPartition, "0+")


class ListOffsetsRequest(Message):
    replica_id: int = int32("0+")
    isolation_level: int = int8("2+")
    topics: list[ListOffsetsTopic] = array(ListOffsetsTopic, "0+")
    timeout_ms: int = int32("10+")


class ListOffsetsPartitionResponse(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")
    old_style_offsets: list[int] = array("int64", "0")
    timestamp: int = int64("1+", -1)
    offset: int = int64("1+", -1)
    leader_epoch: int = int32("4+", -1)


class ListOffsetsTopicResponse(Struct):
    name: str = string("0+", names="topic")
    partitions: list[ListOffsetsPartitionResponse] = array(ListOffsetsPartitionResponse, "0+")


class ListOffsetsResponse(Message):
    throttle_time_ms: int = int32("2+")
    topics: list[ListOffsetsTopicResponse] = array(ListOffsetsTopicResponse, "0+")
