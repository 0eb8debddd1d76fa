"""Says what a cluster with ``async.brokers`` gives up for its quicker writes. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from pegel.admin.types import TopicDescription
from pegel.text.plurals import joined
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.sparing import name_topics


def async_replica_problems(topics: Sequence[TopicDescription]) -> list[Problem]:
    """Return one note if writes leave out some replicas. That is a choice, so it is healthy."""
    having = [(t.name, p) for t in topics for p in t.partitions if p.async_replicas]
    if not having:
        return []
    brokers = {broker for _, p in having for broker in p.async_replicas}
    awaited = {frozenset(p.awaited) for _, p in having}
    holders = "the other replicas of a partition"
    if len(awaited) == 1:
        holders = name_brokers(next(iter(awaited)))
    names = sorted({name for name, _ in having})
    text = (
        f"writes to {name_topics(names)} do not wait for {name_brokers(brokers)} (async.brokers): "
        f"the loss of {holders} at once would lose the newest records, and no replica would take "
        "over by itself"
    )
    about = {"brokers": sorted(brokers), "topics": names}
    command = f"pegel explain {having[0][0]} {having[0][1].partition}"
    return [Problem(Health.HEALTHY, text, command, "async replicas", about)]


def ignored_setting_problems(
    topics: Sequence[TopicDescription], min_insync_replicas: Mapping[str, int]
) -> list[Problem]:
    """Return one note if leaders ignore the setting, because a topic's minimum is one."""
    names = sorted(
        topic.name
        for topic in topics
        if min_insync_replicas.get(topic.name) == 1
        and any(
            len(p.replicas) > 2 and {*p.replicas} & {*topic.async_brokers} for p in topic.partitions
        )
    )
    if not names:
        return []
    text = (
        f"writes to {name_topics(names)} still wait for async.brokers, because with "
        "min.insync.replicas=1 a record could otherwise be on one disk only"
    )
    command = f"pegel topics alter {names[0]} --set min.insync.replicas=2"
    return [Problem(Health.HEALTHY, text, command, "async ignored", {"topics": names})]


def name_brokers(brokers: Collection[int]) -> str:
    return f"broker{'s' * (len(brokers) != 1)} {joined([str(b) for b in sorted(brokers)])}"
