"""InitializeShareGroupState (API 83), version 0.

Group coordinators send it to the persister of share groups (KIP-932).
"""

from __future__ import annotations

import uuid

from pegel.protocol.messages.write_share_group_state import WriteStateResult
from pegel.protocol.schema import Message, Struct, array, int32, int64, string, uuid_


class PartitionData(Struct):
    partition: int = int32("0+")
    state_epoch: int = int32("0+")
    start_offset: int = int64("0+")


class InitializeStateData(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[PartitionData] = array(PartitionData, "0+")


class InitializeShareGroupStateRequest(Message):
    group_id: str = string("0+", names="group")
    topics: list[InitializeStateData] = array(InitializeStateData, "0+")


class InitializeShareGroupStateResponse(Message):
    results: list[WriteStateResult] = array(WriteStateResult, "0+")
