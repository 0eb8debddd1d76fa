"""DescribeNodes (API 20003), version 0: links, clocks and versions of the nodes.

Only Pegel has this API. Each live broker reports to the active controller what it finds.
"""

from __future__ import annotations

from pegel.protocol.schema import Message, Struct, array, boolean, int16, int32, int64, string


class DescribeNodesRequest(Message):
    with_topics: bool = boolean("0+", tag=0)


class DescribedDamage(Struct):
    topic: str = string("0+")
    partition: int = int32("0+")
    # The file and the offsets.
    finding: str = string("0+")
    # Why the repair waits, and what to do about that; empty while the repair goes on.
    obstacle: str = string("0+")
    advice: str = string("0+")


class DescribedNode(Struct):
    node_id: int = int32("0+")
    # How far its clock is at least ahead of the active controller's; negative if it is behind.
    clock_ahead_ms: int = int64("0+")
    # Live nodes that it cannot reach.
    unreachable: list[int] = array("int32", "0+")
    # Its release.
    version: str = string("0+", tag=0)
    # How many folders with records it has set aside, and the paths of the first ones.
    set_aside_count: int = int32("0+", tag=1)
    set_aside: list[str] = array("string", "0+", tag=2)
    # The host from which another process tries to register with its id.
    second_process: str = string("0+", tag=3)
    # The evidence that it keeps holding up writes; empty if it does not.
    slow: str = string("0+", tag=4)
    # Whether it refuses clients' records for lack of space.
    disk_full: bool = boolean("0+", tag=5)
    # Data expires this much later, because it doubts the time.
    expiry_held_back_ms: int = int64("0+", tag=6)
    # How many offsets and transactions it has recently corrected, and the latest corrections.
    correction_count: int = int32("0+", tag=7)
    corrections: list[str] = array("string", "0+", tag=8)
    # The time by which it judges timestamps. Only the broker that responds has this field.
    wall_ms: int = int64("0+", -1, tag=9)
    # The evidence that it holds up writes, if the controller puts that down to load.
    overloaded: str = string("0+", tag=10)
    # Some of its replicas that are damaged, or are being copied again.
    damaged: list[DescribedDamage] = array(DescribedDamage, "0+", tag=11)
    # The most replicas that the controller gives it; -1 if it has no bound.
    replicas_max: int = int64("0+", -1, tag=12)


class DescribedCountdown(Struct):
    node_id: int = int32("0+")
    # Until the replicas of this absent broker are rebuilt: 0 if that is due, -1 for never.
    left_ms: int = int64("0+")


class DescribeNodesResponse(Message):
    throttle_time_ms: int = int32("0+")
    error_code: int = int16("0+")
    error_message: str | None = string("0+", None, nullable="0+")
    nodes: list[DescribedNode] = array(DescribedNode, "0+")
    countdowns: list[DescribedCountdown] = array(DescribedCountdown, "0+", tag=0)
    # The brokers that are being drained, whether they are live or not.
    cordoned: list[int] = array("int32", "0+", tag=1)
    # With ``with_topics``: those that may lose a replica if too few brokers remain.
    shrinkable_topics: list[str] = array("string", "0+", tag=2)
