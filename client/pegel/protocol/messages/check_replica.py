"""CheckReplica (API 20012), version 0: has a broker read its replica of a partition for damage.

Only Pegel has this API. The broker responds at once; ask again until the check has ended.
"""

from __future__ import annotations

from enum import IntEnum

from pegel.protocol.schema import Message, boolean, int8, int16, int32, int64, string


class Verdict(IntEnum):
    UNKNOWN = 0
    CHECKING = 1
    INTACT = 2
    DAMAGED = 3


class CheckReplicaRequest(Message):
    topic: str = string("0+")
    partition: int = int32("0+")
    # Whether to begin a check, unless one is running. Otherwise the latest check is described.
    begin: bool = boolean("0+")


class CheckReplicaResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    verdict: int = int8("0+")
    # The file and offsets of the damage. They are given until the new copy is in sync.
    finding: str = string("0+")
    checked_bytes: int = int64("0+")
    size_bytes: int = int64("0+")
    leader_epoch: int = int32("0+", -1)
    log_end_offset: int = int64("0+", -1)
    # The replica has stored every record below this offset, and all of those are committed.
    committed_offset: int = int64("0+", -1, tag=0)
