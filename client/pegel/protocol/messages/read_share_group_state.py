"""ReadShareGroupState (API 84), version 0.

Partition leaders send it to the persister of share groups (KIP-932).
"""

from __future__ import annotations

import uuid

from pegel.protocol.messages.write_share_group_state import StateBatch
from pegel.protocol.schema import Message, Struct, array, int16, int32, int64, string, uuid_


class PartitionData(Struct):
    partition: int = int32("0+")
    leader_epoch: int = int32("0+")


class ReadStateData(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[PartitionData] = array(PartitionData, "0+")


class ReadShareGroupStateRequest(Message):
    group_id: str = string("0+", names="group")
    topics: list[ReadStateData] = array(ReadStateData, "0+")


class PartitionResult(Struct):
    partition: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    state_epoch: int = int32("0+")
    start_offset: int = int64("0+")
    state_batches: list[StateBatch] = array(StateBatch, "0+")


class ReadStateResult(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[PartitionResult] = array(PartitionResult, "0+")


class ReadShareGroupStateResponse(Message):
    results: list[ReadStateResult] = array(ReadStateResult, "0+")
