"""ReadShareGroupStateSummary (API 87), versions 0 and 1.

Group coordinators send it to the persister of share groups (KIP-932).
Version 1 adds the number of complete records after the start offset (KIP-1226).
"""

from __future__ import annotations

import uuid

from pegel.protocol.messages.read_share_group_state import ReadStateData
from pegel.protocol.schema import Message, Struct, array, int16, int32, int64, string, uuid_


class ReadShareGroupStateSummaryRequest(Message):
    group_id: str = string("0+", names="group")
    topics: list[ReadStateData] = array(ReadStateData, "0+")


class PartitionResult(Struct):
    partition: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    state_epoch: int = int32("0+")
    leader_epoch: int = int32("0+")
    start_offset: int = int64("0+")
    delivery_complete_count: int = int32("1+", -1)


class ReadStateSummaryResult(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[PartitionResult] = array(PartitionResult, "0+")


class ReadShareGroupStateSummaryResponse(Message):
    results: list[ReadStateSummaryResult] = array(ReadStateSummaryResult, "0+")
