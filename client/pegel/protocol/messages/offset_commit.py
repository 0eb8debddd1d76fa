"""OffsetCommit (API 8), versions 0 to 10.

Members with the consumer protocol need version 9, whose clients understand STALE_MEMBER_EPOCH and
GROUP_ID_NOT_FOUND. Version 10 has topic ids instead of names (KIP-848).
"""

from __future__ import annotations

import uuid

from pegel.protocol.schema import Message, Struct, array, int16, int32, int64, string, uuid_


class OffsetCommitRequestPartition(Struct):
    partition_index: int = int32("0+")
    committed_offset: int = int64("0+")
    committed_leader_epoch: int = int32("6+", -1)
    commit_timestamp: int = int64("1", -1)
    committed_metadata: str | None = string("0+", nullable="0+")


class OffsetCommitRequestTopic(Struct):
    name: str = string("0-9", names="topic")
    topic_id: uuid.UUID = uuid_("10+")
    partitions: list[OffsetCommitRequestPartition] = array(OffsetCommitRequestPartition, "0+")


class OffsetCommitRequest(Message):
    group_id: str = string("0+", names="group")
    generation_id_or_member_epoch: int = int32("1+", -1)
    member_id: str = string("1+")
    group_instance_id: str | None = string("7+", None, nullable="7+")
    retention_time_ms: int = int64("2-4", -1)
    topics: list[OffsetCommitRequestTopic] = array(OffsetCommitRequestTopic, "0+")


class OffsetCommitResponsePartition(Struct):
    partition_index: int = int32("0+")
    error_code: int = int16("0+")


class OffsetCommitResponseTopic(Struct):
    name: str = string("0-9", names="topic")
    topic_id: uuid.UUID = uuid_("10+")
    partitions: list[OffsetCommitResponsePartition] = array(OffsetCommitResponsePartition, "0+")


class OffsetCommitResponse(Message):
    throttle_time_ms: int = int32("3+")
    topics: list[OffsetCommitResponseTopic] = array(OffsetCommitResponseTopic, "0+")
