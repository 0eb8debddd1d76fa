"""DeleteShareGroupState (API 86), version 0.

Group coordinators send it to the persister of share groups (KIP-932).
"""

from __future__ import annotations

import uuid

from pegel.protocol.messages.write_share_group_state import WriteStateResult
from pegel.protocol.schema import Message, Struct, array, int32, string, uuid_


class PartitionData(Struct):
    partition: int = int32("0+")


class DeleteStateData(Struct):
    topic_id: uuid.UUID = uuid_("0+")
    partitions: list[PartitionData] = array(PartitionData, "0+")


class DeleteShareGroupStateRequest(Message):
    group_id: str = string("0+", names="group")
    topics: list[DeleteStateData] = array(DeleteStateData, "0+")


class DeleteShareGroupStateResponse(Message):
    results: list[WriteStateResult] = array(WriteStateResult, "0+")
