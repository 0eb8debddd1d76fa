"""Topics whose replication does not suit the size of the cluster. Pure.

Like other risks of the set-up, most findings leave the cluster healthy. A topic with one replica
does not, because the loss of one disk would take its records.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from pegel.admin.types import ClusterDescription, QuorumDescription, TopicDescription
from pegel.text.plurals import counted
from pegel_tools.health.judging.checks.config_mismatch import Settings
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.sparing import name_topics

ONE_REPLICA = "one replica"
_USUAL_REPLICAS = 3
_ALTERED_MAX = 5  # topics in the printed command


class _Use(NamedTuple):
    """What depends on an internal topic, and the broker settings with which it is created."""

    feature: str
    replicas_setting: str
    minimum_setting: str


_USES = {
    "__consumer_offsets": _Use(
        "consumer groups", "offsets.topic.replication.factor", "default.min.insync.replicas"
    ),
    "__transaction_state": _Use(
        "transactions", "transaction.state.log.replication.factor", "transaction.state.log.min.isr"
    ),
    "__share_group_state": _Use(
        "queues",
        "share.coordinator.state.topic.replication.factor",
        "share.coordinator.state.topic.min.isr",
    ),
}


def replication_problems(
    cluster: ClusterDescription,
    quorum: QuorumDescription,
    topics: Sequence[TopicDescription],
    min_insync_replicas: Mapping[str, int],
    settings: Mapping[int, Settings],
) -> Iterator[Problem]:
    """Topics that the cluster has outgrown, and those that cannot spare a replica."""
    live = sum(not broker.fenced for broker in cluster.brokers)
    has_grown = False
    for topic in topics:
        use, minimum = _USES.get(topic.name), min_insync_replicas.get(topic.name)
        if use is None or minimum is None or not topic.partitions or _has_one_replica(topic):
            continue
        replicas = min(len(p.replicas) for p in topic.partitions)
        possible = max(replicas, min(live, _lowest(settings, use.replicas_setting)))
        has_grown |= replicas == 2 < possible
        safe = min(possible - 1, _lowest(settings, use.minimum_setting))
        alter = f"pegel topics alter {topic.name}"
        commands = [f"{alter} --replication {possible}"] if replicas < possible else []
        if minimum < safe:
            commands.append(f"{alter} --set min.insync.replicas={safe}")
        shape = f"{topic.name} has {counted(replicas, 'replica')} and min.insync.replicas={minimum}"
        # With fewer than three voters, the loss of a node stops the controllers anyway.
        if 1 < replicas <= minimum and len(quorum.voters) > 2:
            if minimum >= possible:
                commands.append(f"{alter} --set min.insync.replicas={possible - 1}")
            kind, text = "no spare replica", f"the loss of a broker would stop {use.feature}"
        elif commands:
            kind, text = "outgrown topic", f"{use.feature} could be safer with {live} brokers"
        else:
            continue
        about = {"topic": topic.name, "replicas": replicas, "minimum": minimum}
        yield Problem(Health.HEALTHY, f"{text}: {shape}", " && ".join(commands), kind, about)
    # In any other cluster, a user's topic has two replicas by choice.
    if has_grown or (len(cluster.brokers) == 2 and len(quorum.voters) > 2):
        yield from _user_topic_problems(topics, min_insync_replicas, has_grown=has_grown)


def single_replica_problems(
    cluster: ClusterDescription, topics: Sequence[TopicDescription]
) -> Iterator[Problem]:
    """Name the topics that have one replica, although the cluster has brokers for more."""
    names = sorted(topic.name for topic in topics if _has_one_replica(topic))
    if names and len(cluster.brokers) > 1:
        verb = "has" if len(names) == 1 else "have"
        text = f"{name_topics(names)} {verb} only one replica: the loss of one disk loses records"
        replicas = min(_USUAL_REPLICAS, len(cluster.brokers))
        command = f"pegel topics alter {' '.join(names[:_ALTERED_MAX])} --replication {replicas}"
        yield Problem(Health.DEGRADED, text, command, ONE_REPLICA, {"topics": names})


def _has_one_replica(topic: TopicDescription) -> bool:
    """A partition without a leader is reported by itself, and cannot get a replica now."""
    return any(len(p.replicas) == 1 and p.leader >= 0 for p in topic.partitions)


def _user_topic_problems(
    topics: Sequence[TopicDescription], minimums: Mapping[str, int], *, has_grown: bool
) -> Iterator[Problem]:
    """The topics with two replicas in a site that has or had two brokers; one note per minimum."""
    by_minimum: dict[int, list[str]] = {}
    for topic in topics:
        replicas = min((len(p.replicas) for p in topic.partitions), default=0)
        if replicas == 2 and topic.name in minimums and topic.name not in _USES:
            by_minimum.setdefault(minimums[topic.name], []).append(topic.name)
    for minimum, names in sorted(by_minimum.items()):
        first = min(names)
        which = first + (f" and {counted(len(names) - 1, 'other topic')}" if names[1:] else "")
        if minimum > 1:
            kind, text = "no spare replica", f"the loss of a broker would stop writes to {which}"
        elif has_grown:
            kind, text = "outgrown topic", f"{which} could be safer with a third replica"
        else:
            continue
        alter, safe = f"pegel topics alter {first}", 2 if has_grown else 1
        commands = [f"{alter} --replication 3"] if has_grown else []
        if minimum != safe:
            commands.append(f"{alter} --set min.insync.replicas={safe}")
        text += f": {first} has 2 replicas and min.insync.replicas={minimum}"
        about = {"topic": first, "replicas": 2, "minimum": minimum}
        yield Problem(Health.HEALTHY, text, " && ".join(commands), kind, about)


def _lowest(settings: Mapping[int, Settings], name: str) -> int:
    """The lowest value among the brokers; 1 if unknown, so that nothing is advised on a guess."""
    return min((int(own.get(name) or 1) for own in settings.values()), default=1)
