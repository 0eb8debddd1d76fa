"""DescribeGroupActivity (API 20011), versions 0 and 1: when a group last gave signs of life.

Pegel's own: Kafka's coordinators tell who the members are, but not whether they are still there.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, int64, string


class DescribeGroupActivityRequest(Message):
    """``topics``: whose committed offsets matter."""

    group_id: str = string("0+", names="group")
    topics: list[str] = array("string", "0+", names="topic")


class MemberActivity(Struct):
    """``silent_ms``: since its last heartbeat, or since this coordinator took over.

    ``session_left_ms``: until the group removes it; -1 while it waits for a rebalance.
    ``heartbeat_interval_ms``: how often it should send one; 0: it chooses that itself.
    ``is_connected`` is false if the connection of its last heartbeat has closed, ``was_heard`` if
    this coordinator has not heard it yet. ``age_ms``: since it first did; -1 if unknown.
    """

    member_id: str = string("0+")
    silent_ms: int = int64("0+")
    session_left_ms: int = int64("0+", -1)
    heartbeat_interval_ms: int = int32("0+")
    is_connected: bool = boolean("0+", True)
    was_heard: bool = boolean("0+", True)
    age_ms: int = int64("1+", -1)


class PartitionActivity(Struct):
    """For how long the committed offset has been the same.

    ``lost_records`` were deleted before the group had committed them. The coordinator has counted
    them up to the offset ``counted_to``, which is -1 if it does not watch this partition.

    The record at the group's position has waited for ``waited_ms``, which is -1 unless the
    coordinator saw that record arrive.
    """

    partition_index: int = int32("0+")
    unchanged_ms: int = int64("0+")
    lost_records: int = int64("0+", tag=0)
    counted_to: int = int64("0+", -1, tag=1)
    waited_ms: int = int64("0+", -1, tag=2)


class TopicActivity(Struct):
    topic_name: str = string("0+", names="topic")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    partitions: list[PartitionActivity] = array(PartitionActivity, "0+")


class DescribeGroupActivityResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    members: list[MemberActivity] = array(MemberActivity, "0+")
    topics: list[TopicActivity] = array(TopicActivity, "0+")
