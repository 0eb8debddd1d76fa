"""What the page shows, and the differences that keep it so."""

from __future__ import annotations

import json
import uuid

from pegel.admin.events import ClusterEvent
from pegel.admin.levels import PartitionLevel
from pegel.admin.types import (
    BrokerDescription,
    ClusterDescription,
    PartitionDescription,
    TopicDescription,
)
from pegel.types import TopicPartition
from pegel_addons.page.site.event_summaries import tell
from pegel_addons.page.site.view import difference, document
from pegel_tools.health.judging.view import View, view_of, with_levels

CLUSTER = ClusterDescription(
    "c", 1, tuple(BrokerDescription(n, "h", 9090 + n, None, False) for n in (1, 2, 3))
)
T0 = TopicPartition("t", 0)


def _topic(name: str, leader: int = 1, epoch: int = 0, count: int = 1) -> TopicDescription:
    partitions = tuple(
        PartitionDescription(n, leader, epoch, (1, 2, 3), (1, 2, 3), ()) for n in range(count)
    )
    return TopicDescription(name, uuid.UUID(int=1), name.startswith("__"), partitions)


def _level(leader: int, epoch: int, committed: int, end: int, *ends: int) -> PartitionLevel:
    others = [n for n in (1, 2, 3) if n != leader]
    return PartitionLevel(
        "t", 0, leader, epoch, 0, committed, end, 99, tuple(zip(others, ends, strict=True))
    )


def _view(level: PartitionLevel, topic: TopicDescription, before: View | None = None) -> View:
    return view_of(CLUSTER, [topic], {T0: level}, {1, 2, 3}, before or View())


def test_ends_stand_in_the_order_of_the_replicas() -> None:
    row = _view(_level(2, 0, 5, 9, 7, 5), _topic("t", leader=2)).topics["t"][0]
    assert (row.high_watermark, row.ends) == (5, (7, 9, 5))


def test_a_new_leader_that_has_not_heard_of_a_replica_leaves_its_last_end() -> None:
    before = _view(_level(1, 0, 5, 9, 7, 5), _topic("t"))
    after = _view(_level(2, 1, 5, 7, -1, 5), _topic("t", leader=2, epoch=1), before)
    assert after.topics["t"][0].ends == (9, 7, 5)


def test_a_level_of_an_earlier_leader_changes_nothing() -> None:
    before = _view(_level(2, 1, 8, 8, 8, 8), _topic("t", leader=2, epoch=1))
    after = with_levels(before, {T0: _level(1, 0, 99, 99, 99, 99)})
    assert after.topics == before.topics


def test_a_difference_has_only_what_changed_and_makes_the_same_picture() -> None:
    topics = [_topic("many", count=50), _topic("t")]
    before = view_of(CLUSTER, topics, {T0: _level(1, 0, 5, 5, 5, 5)}, {1, 2, 3}, View())
    assert difference(before, before) == {}
    after = with_levels(before, {T0: _level(1, 0, 6, 6, 6, 6)})
    told = difference(before, after)
    assert told == {"topics": {"t": [after.topics["t"][0]]}, "gone": []}
    gone = view_of(CLUSTER, topics[1:], {}, {1, 2}, after)
    told = difference(after, gone)
    assert told["gone"] == ["many"]
    assert [b["answers"] for b in told["brokers"]] == [True, True, False]  # type: ignore[attr-defined]
    assert json.loads(json.dumps(document(after)))["topics"]["t"][0][:3] == [0, 1, 0]


def _event(sequence: int, partition: int, **more: object) -> ClusterEvent:
    values: dict[str, object] = {
        "at_ms": 1_000 + partition,
        "kind": "partition changed",
        "topic": "t",
        "reason": "killed",
        "leader": 2,
        "old_leader": 1,
        "isr": (2, 3),
        "old_isr": (1, 2, 3),
    }
    return ClusterEvent(sequence, sequence, partition=partition, **{**values, **more})  # type: ignore[arg-type]


def test_a_thousand_partitions_that_lose_their_leader_are_one_piece_of_news() -> None:
    fenced = ClusterEvent(1, 1, 1_000, "broker fenced", broker=1, reason="killed")
    events = [fenced, *(_event(2 + n, n % 900) for n in range(900))]
    events.append(_event(2_000, 7, leader=3))  # another leader is another story
    events.append(_event(2_001, 8, at_ms=9_000))  # and so is what happens later
    fencing, many, other, later = tell(events)
    assert "broker 1 was fenced" in fencing["text"]
    assert (many["count"], many["left"], many["partitions"][0]) == (900, [1], "t-0")
    assert len(many["partitions"]) == 5
    assert "its process had exited" in many["cause"]
    assert (other["count"], later["count"]) == (1, 1)
