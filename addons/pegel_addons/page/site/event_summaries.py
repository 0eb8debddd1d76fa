"""Summarises events for the live page: one item per cause instead of one per partition. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypedDict

from pegel.admin.events import PARTITION_CHANGED, ClusterEvent
from pegel.types import TopicPartition
from pegel_tools.health.wording.partitions import CAUSES, MOVES, describe_event, without_value

# Partitions that change for the same reason within this many milliseconds are combined.
_TOGETHER_MS = 1_000
# How many of them are listed by name.
_NAMED_MAX = 5
# The prefix of internal topics.
INTERNAL = "__"


class EventSummary(TypedDict):
    """The events that have one cause.

    An event as ``text`` and as separate fields, from which the page can create a translation.

    ``partitions`` lists the first of ``count``; ``topic`` is set if there is only one. ``heard_ms``
    is when it was reported, which may be long after ``at_ms``: without a majority, controllers
    cannot commit what they have decided. ``replicas`` are those after a step of a reassignment, if
    all partitions have the same.
    """

    sequence: int
    at_ms: int
    heard_ms: int
    kind: str
    reason: str
    cause: str
    detail: str
    text: str
    broker: int
    topic: str
    partition: int
    leader: int
    old_leader: int
    epoch: int
    left: list[int]
    joined: list[int]
    replicas: list[int]
    count: int
    partitions: list[str]


def tell(
    events: Iterable[ClusterEvent], heard_ms: int = -1, apart: TopicPartition | None = None
) -> list[EventSummary]:
    """Convert events to news, oldest first. ``heard_ms``: now, or -1 for events of the past.

    The events of the partition ``apart`` are never combined with those of others.
    """
    found: list[EventSummary] = []
    open_groups: dict[tuple[object, ...], EventSummary] = {}
    for e in map(without_value, events):  # all viewers get the same news
        left = tuple(r for r in e.old_isr if r not in e.isr)
        joined = tuple(r for r in e.isr if r not in e.old_isr)
        # Kept separate, because the dozens of partitions in internal topics would hide the user's
        # topics.
        is_internal = e.topic.startswith(INTERNAL)
        is_apart = (e.topic, e.partition) == apart
        key = (is_internal, is_apart, e.reason, e.leader, e.old_leader, left, joined)
        group = open_groups.get(key) if e.kind == PARTITION_CHANGED else None
        if group is not None and e.at_ms - group["at_ms"] <= _TOGETHER_MS:
            group["count"] += 1
            if group["replicas"] != list(e.replicas):
                group["replicas"] = []
            group["sequence"] = e.sequence
            if len(group["partitions"]) < _NAMED_MAX:
                group["partitions"].append(f"{e.topic}-{e.partition}")
            continue
        news = EventSummary(
            sequence=e.sequence,
            at_ms=e.at_ms,
            heard_ms=heard_ms,
            kind=e.kind,
            reason=e.reason,
            cause=CAUSES.get(e.reason, e.reason),
            detail=e.detail,
            text=describe_event(e),
            broker=e.broker,
            topic=e.topic,
            partition=e.partition,
            leader=e.leader,
            old_leader=e.old_leader,
            epoch=e.leader_epoch,
            left=list(left),
            joined=list(joined),
            replicas=list(e.replicas) if e.reason in MOVES else [],
            count=1,
            partitions=[],
        )
        if e.kind == PARTITION_CHANGED:
            news["partitions"].append(f"{e.topic}-{e.partition}")
            open_groups[key] = news
        found.append(news)
    return found
