"""DescribeLevels (API 20001), version 0: Pegel's own, how far the logs go that a broker leads.

Kafka tells high watermarks only, and not how far each follower is. By column: a live picture asks
this of thousands of partitions every second.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, int64, string

# Each position of a request may cost a read from the disk.
POSITIONS_MAX = 200


class LogPosition(Struct):
    topic: str = string("0+", names="topic")
    partition: int = int32("0+")
    offset: int = int64("0+")


class DescribeLevelsRequest(Message):
    with_writable: bool = boolean("0+", tag=0)
    # If there are any, the response has only the sizes of these positions.
    positions: list[LogPosition] = array(LogPosition, "0+", tag=1)


class DescribeLevelsResponse(Message):
    """Topics, with the number of their partitions that follow; partitions, with that of their
    followers."""

    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    topics: list[str] = array("string", "0+", names="topic")
    partition_counts: list[int] = array("int32", "0+")
    partitions: list[int] = array("int32", "0+")
    leader_epochs: list[int] = array("int32", "0+")
    log_starts: list[int] = array("int64", "0+")
    high_watermarks: list[int] = array("int64", "0+")
    log_ends: list[int] = array("int64", "0+")
    sizes: list[int] = array("int64", "0+")
    follower_counts: list[int] = array("int32", "0+")
    followers: list[int] = array("int32", "0+")
    # -1 for one that has not told yet.
    follower_ends: list[int] = array("int64", "0+")
    # If asked for: 1 for each partition whose leader accepts writes now.
    writable: list[int] = array("int8", "0+", tag=0)
    # For each of the request's positions: the size of its log, and of the batches from its offset
    # on. Both are -1 if this broker cannot tell.
    log_bytes: list[int] = array("int64", "0+", tag=1)
    unread_bytes: list[int] = array("int64", "0+", tag=2)
