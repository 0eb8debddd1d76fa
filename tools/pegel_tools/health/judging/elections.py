"""What the history says about elections: whom a partition waits for, and recent losses. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from pegel.admin.events import PARTITION_CHANGED, TOPIC_CREATED, ClusterEvent
from pegel.admin.types import PartitionDescription, TopicDescription
from pegel.monitoring.reasons import Election
from pegel.protocol.fixed_texts import awaited_broker
from pegel.text.plurals import counted
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.writes import name_partitions

# Health mentions an unclean election for this long.
RECENT_MS = 86_400_000

_Key = tuple[str, int]


@dataclass(frozen=True, slots=True)
class Elections:
    """What matters of the history, by partition.

    Attributes:
        awaited: for a partition without a leader, the brokers of which one has to return.
        unclean_at_ms: the time of the latest unclean election.
    """

    awaited: Mapping[_Key, Sequence[int]] = field(default_factory=dict)
    unclean_at_ms: Mapping[_Key, int] = field(default_factory=dict)

    def after(self, events: Iterable[ClusterEvent], now_ms: int) -> Elections:
        """Add the next ``events``, and forget the unclean elections that are no longer recent."""
        awaited, unclean = dict(self.awaited), dict(self.unclean_at_ms)
        for event in events:
            key = event.topic, event.partition
            if event.kind == TOPIC_CREATED and (awaited or unclean):
                awaited = {k: v for k, v in awaited.items() if k[0] != event.topic}
                unclean = {k: v for k, v in unclean.items() if k[0] != event.topic}
            elif event.kind == PARTITION_CHANGED and event.leader < 0:
                awaited[key] = awaited_after(event)
            elif event.kind == PARTITION_CHANGED:
                awaited.pop(key, None)
                if event.election == Election.UNCLEAN:
                    unclean[key] = event.at_ms
        return Elections(awaited, {k: at for k, at in unclean.items() if now_ms - at < RECENT_MS})


def awaited_after(change: ClusterEvent) -> Sequence[int]:
    """Return the brokers for which a partition waits after ``change`` has left it leaderless."""
    named = awaited_broker(change.detail)
    return change.eligible_leader_replicas or (() if named is None else (named,))


def any_of(brokers: Sequence[int]) -> str:
    return " or ".join(f"broker {broker}" for broker in brokers)


def how_to_end_wait(awaited: Sequence[int], target: str) -> str:
    """Name the command that elects a live replica of ``target``, and what that can cost."""
    who = any_of(awaited)
    return (
        f"if {who} is lost for good, `pegel cluster elect --unclean {target}` elects the most "
        f"complete live replica; that LOSES the acknowledged records that only {who} has"
    )


def has_live_replica(p: PartitionDescription, live: Collection[int]) -> bool:
    """Whether an unclean election has a candidate."""
    return any(r in live and r not in p.offline_replicas for r in p.replicas)


def waiting_problems(
    topics: Iterable[TopicDescription], elections: Elections, live: Collection[int]
) -> list[Problem]:
    """Partitions that have a live replica, but wait for a broker that is down."""
    waiting = defaultdict[tuple[int, ...], list[tuple[str, PartitionDescription]]](list)
    for topic, p in _among(topics, elections.awaited):
        awaited = tuple(sorted(elections.awaited[topic, p.partition]))
        is_away = awaited and not any(broker in live for broker in awaited)
        if p.leader < 0 and is_away and has_live_replica(p, live):
            waiting[awaited].append((topic, p))
    found = []
    for awaited, having in sorted(waiting.items()):
        names = list(dict.fromkeys(topic for topic, _ in having))
        target = names[0] if len(names) == 1 else "TOPIC"
        found.append(
            Problem(
                Health.UNAVAILABLE,
                f"{name_partitions(having)} {'waits' if len(having) == 1 else 'wait'} for "
                f"{any_of(awaited)}, because the live replicas may lack acknowledged records",
                f"start {any_of(awaited)}; a topic without write.caching usually stops waiting "
                f"after 10 s. Or, {how_to_end_wait(awaited, target)}",
                "awaits broker",
                {"brokers": list(awaited), "partitions": len(having), "topics": names},
            )
        )
    return found


def recent_loss_problems(topics: Iterable[TopicDescription], elections: Elections) -> list[Problem]:
    """Recent unclean elections. Nothing is left to repair, so the cluster is healthy."""
    having = _among(topics, elections.unclean_at_ms)
    if not having:
        return []
    names = list(dict.fromkeys(topic for topic, _ in having))
    topic, first = having[0]
    return [
        Problem(
            Health.HEALTHY,
            f"{name_partitions(having)} may have lost the newest records in "
            f"{counted(len(having), 'unclean election')} within the last day",
            f"pegel explain {topic} {first.partition} says when and why. Send the lost records "
            "again if you can, and restart producers that keep failing",
            "recent loss",
            {"partitions": len(having), "topics": names},
        )
    ]


def _among(
    topics: Iterable[TopicDescription], keys: Collection[_Key]
) -> list[tuple[str, PartitionDescription]]:
    """Return the partitions with these keys; those of users' topics come first."""
    return [
        (topic.name, p)
        for topic in sorted(topics if keys else (), key=lambda one: one.is_internal)
        for p in topic.partitions
        if (topic.name, p.partition) in keys
    ]
