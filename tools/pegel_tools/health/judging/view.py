"""A cluster's metadata together with the positions of its replicas. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from pegel.admin.levels import PartitionLevel
from pegel.admin.types import ClusterDescription, TopicDescription
from pegel.types import TopicPartition

UNKNOWN = -1


class Row(NamedTuple):
    """One partition. ``ends`` are in the order of ``replicas``; -1 if unknown."""

    partition: int
    leader: int
    epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    log_start: int = UNKNOWN
    high_watermark: int = UNKNOWN
    ends: tuple[int, ...] = ()
    size_bytes: int = UNKNOWN
    async_replicas: tuple[int, ...] = ()  # those in ``isr`` that writes do not wait for


class BrokerSeen(NamedTuple):
    """``answers``: whether it responded last time; ``fenced``: according to the controller."""

    id: int
    host: str
    port: int
    rack: str
    fenced: bool
    answers: bool


@dataclass(frozen=True, slots=True)
class View:
    cluster_id: str = ""
    controller: int = -1
    brokers: tuple[BrokerSeen, ...] = ()
    internal: frozenset[str] = frozenset()
    topics: Mapping[str, Mapping[int, Row]] = field(default_factory=dict)


def newest_levels(levels: Iterable[PartitionLevel]) -> dict[TopicPartition, PartitionLevel]:
    """If two brokers claim to lead a partition, the one with the later epoch counts."""
    found: dict[TopicPartition, PartitionLevel] = {}
    for level in levels:
        key = TopicPartition(level.topic, level.partition)
        if key not in found or found[key].leader_epoch < level.leader_epoch:
            found[key] = level
    return found


def view_of(
    cluster: ClusterDescription,
    topics: Iterable[TopicDescription],
    levels: Mapping[TopicPartition, PartitionLevel],
    answering: Iterable[int],
    before: View,
) -> View:
    """The current view. Log positions that are no longer reported keep their last value."""
    answers = set(answering)
    brokers = tuple(
        BrokerSeen(b.node_id, b.host, b.port, b.rack or "", b.fenced, b.node_id in answers)
        for b in cluster.brokers
    )
    found: dict[str, dict[int, Row]] = {}
    internal = []
    for topic in topics:
        if topic.is_internal:
            internal.append(topic.name)
        rows = found[topic.name] = {}
        last = before.topics.get(topic.name, {})
        for p in topic.partitions:
            level = levels.get(TopicPartition(topic.name, p.partition))
            row = Row(
                p.partition,
                p.leader,
                p.leader_epoch,
                p.replicas,
                p.isr,
                async_replicas=p.async_replicas,
            )
            rows[p.partition] = with_level(row, level, last.get(p.partition))
    return View(cluster.cluster_id, cluster.controller_id, brokers, frozenset(internal), found)


def with_levels(view: View, changed: Mapping[TopicPartition, PartitionLevel]) -> View:
    """The view with new log positions; everything else is shared."""
    topics = dict(view.topics)
    touched: dict[str, dict[int, Row]] = {}
    for (topic, number), level in changed.items():
        row = view.topics.get(topic, {}).get(number)
        if row is None:
            continue
        rows = touched.get(topic)
        if rows is None:
            rows = topics[topic] = touched[topic] = dict(view.topics[topic])
        rows[number] = with_level(row, level, row)
    return View(view.cluster_id, view.controller, view.brokers, view.internal, topics)


def with_level(row: Row, level: PartitionLevel | None, last: Row | None) -> Row:
    known = {} if last is None else dict(zip(last.replicas, last.ends, strict=False))
    if level is None or level.leader_epoch < row.epoch:  # from a previous leader
        if last is None:
            return row._replace(ends=(UNKNOWN,) * len(row.replicas))
        return row._replace(
            log_start=last.log_start,
            high_watermark=last.high_watermark,
            ends=tuple([known.get(r, UNKNOWN) for r in row.replicas]),
            size_bytes=last.size_bytes,
        )
    # A new leader knows a follower's position only after its first fetch; until then, keep the last
    # one.
    known.update([(follower, end) for follower, end in level.followers if end >= 0])
    known[level.leader] = level.log_end
    return row._replace(
        log_start=level.log_start,
        high_watermark=level.high_watermark,
        ends=tuple([known.get(r, UNKNOWN) for r in row.replicas]),
        size_bytes=level.size_bytes,
    )
