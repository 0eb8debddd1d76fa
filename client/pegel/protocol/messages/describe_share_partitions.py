"""DescribeSharePartitions (API 20007): Pegel's own, who works on what in a share group.

Kafka tells only how many records are left. A broker tells of the partitions that it leads.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, int16, int32, int64, string


class DescribeSharePartitionsRequest(Message):
    group_id: str = string("0+", names="group")
    topics: list[str] = array("string", "0+", names="topic")


class Holder(Struct):
    """A member, and how many records it works on.

    It has had the one at ``longest_offset`` for ``longest_ms``, longer than the others.
    """

    member_id: str = string("0+")
    records: int = int32("0+")
    longest_offset: int = int64("2+", -1)
    longest_ms: int = int64("2+")


class SharePartition(Struct):
    """``in_flight`` records were delivered and are not complete.

    The others count since the broker was started. ``given_up``: those that nobody gets any more
    after their last delivery, and the last one's offset. ``redelivered``: deliveries of records
    that had been delivered before. ``lock_timeouts``: records that a member has lost because it
    neither acknowledged them nor renewed their locks in time.

    ``idle_ms``: since the last delivery; -1: there was none.

    Of the records in flight, the one at ``failing_offset`` has failed most often: in
    ``failed_deliveries`` of at most ``max_deliveries``. ``held_back``: how many records members do
    not get before a transaction has ended, if they read only committed ones.

    ``skipped``: records that were there when the group began at the end of the partition, if that
    was at this broker since it was started; -1 from brokers that do not count them.

    ``archiving`` records wait until their dead letters are in ``dead_letter_topic`` ("": the group
    has none). ``archiving_problem`` says why the last attempt to write them has failed.
    ``members_letter_topic`` is where members say that they write dead letters themselves.

    ``retrying`` records have failed, and wait in a member for another attempt; -1 from brokers that
    do not count them. ``failed_in_a_row`` attempts have failed since a record was last accepted.
    ``last_error`` was reported ``last_error_ms`` ago; only users who may read the topic get it.
    """

    partition_index: int = int32("0+")
    in_flight: int = int32("0+")
    max_in_flight: int = int32("0+")
    given_up: int = int64("0+")
    last_given_up: int = int64("0+", -1)
    redelivered: int = int64("1+")
    rejected: int = int64("1+")
    lock_timeouts: int = int64("2+")
    idle_ms: int = int64("2+", -1)
    failing_offset: int = int64("2+", -1)
    failed_deliveries: int = int32("2+")
    max_deliveries: int = int32("2+")
    held_back: int = int64("2+")
    dead_letter_topic: str = string("3+")
    archiving: int = int32("3+")
    archiving_problem: str = string("3+")
    holders: list[Holder] = array(Holder, "0+")
    skipped: int = int64("2+", -1, tag=0)
    retrying: int = int32("3+", -1, tag=1)
    failed_in_a_row: int = int64("3+", tag=2)
    last_error: str = string("3+", tag=3)
    last_error_offset: int = int64("3+", -1, tag=4)
    last_error_ms: int = int64("3+", tag=5)
    members_letter_topic: str = string("3+", tag=6)


class ShareTopic(Struct):
    topic_name: str = string("0+", names="topic")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    partitions: list[SharePartition] = array(SharePartition, "0+")


class DescribeSharePartitionsResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    topics: list[ShareTopic] = array(ShareTopic, "0+")
