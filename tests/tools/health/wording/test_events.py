"""A failure stays visible among its consequences."""

from __future__ import annotations

from dataclasses import replace

from pegel.admin.events import BROKER_FENCED, PARTITION_CHANGED, ClusterEvent
from pegel_tools.health.wording.events import event_lines
from pegel_tools.health.wording.partitions import describe_event


def changes(topic, count):
    return [
        ClusterEvent(0, 0, 0, PARTITION_CHANGED, topic=topic, partition=n, leader=n % 9)
        for n in range(count)
    ]


def test_many_similar_changes_share_a_line_but_unusual_ones_do_not():
    fenced, orders = ClusterEvent(0, 0, 0, BROKER_FENCED, broker=3), changes("orders", 200)
    unusual = [
        replace(orders[0], leader=-1),
        replace(orders[1], election="unclean"),
        replace(orders[2], at_ms=60_000),
    ]
    events = [fenced, *changes("__consumer_offsets", 50), *orders, *unusual]
    first, internal, own, *rest = (text for _, text in event_lines(events, folded=True))
    assert [first, *rest] == list(map(describe_event, [fenced, *unusual]))
    assert " 49 " in internal
    assert " 199 " in own
    assert len(event_lines(events, folded=False)) == len(events)
