"""DescribeEvents (API 20000), version 0: the history of the cluster's metadata.

Only Pegel has this API. It is flexible from the start, so that tagged fields may be added.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, int64, string


class DescribeEventsRequest(Message):
    # Events later than this one; 0 for all that are kept.
    after: int = int64("0+")
    # Only events of this topic, this partition, and brokers; "" and -1: no restriction.
    topic: str = string("0+", names="topic")
    partition: int = int32("0+", -1)
    limit: int = int32("0+", 1_000)
    max_wait_ms: int = int32("0+")


class DescribedEvent(Struct):
    sequence: int = int64("0+")
    metadata_index: int = int64("0+", -1)
    at_ms: int = int64("0+", -1)
    kind: str = string("0+")
    broker_id: int = int32("0+", -1)
    topic: str = string("0+", names="topic")
    partition: int = int32("0+", -1)
    reason: str = string("0+")
    detail: str = string("0+")
    leader: int = int32("0+", -1)
    old_leader: int = int32("0+", -1)
    leader_epoch: int = int32("0+", -1)
    isr: list[int] = array("int32", "0+")
    old_isr: list[int] = array("int32", "0+")
    eligible_leader_replicas: list[int] = array("int32", "0+")
    replicas: list[int] = array("int32", "0+")
    election: str = string("0+", tag=0)
    has_lost_disk: bool = boolean("0+", tag=1)


class DescribeEventsResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    # The oldest event that is kept, and the ``after`` of the next request.
    first: int = int64("0+", 1)
    last: int = int64("0+")
    events: list[DescribedEvent] = array(DescribedEvent, "0+")
