"""What a partition accepts from producers right now, and why not more. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from pegel.admin.types import PartitionDescription, TopicDescription
from pegel.monitoring.accepted import Accepted, accepted
from pegel.text.plurals import counted, joined
from pegel_tools.health.judging.causes import BrokerFault, Condition, MissingReplicas, restart
from pegel_tools.health.judging.problem import Health, Problem

# Partitions and topics listed by name in one line; the others are counted.
_NAMED_MAX = 5
_TOPICS_MAX = 2
# Longer names are shortened: they may have 249 characters.
_NAME_MAX = 40


def awaited_replica(leader: int, isr: Sequence[int], ends: Mapping[int, int]) -> int:
    """The replica that holds a high watermark back, given the log end offsets by broker."""
    slowest = min(isr, key=lambda replica: ends.get(replica, -1), default=leader)
    # If all others have everything, the leader's own disk is missing.
    return slowest if ends.get(slowest, -1) < ends.get(leader, -1) else leader


@dataclass(frozen=True, slots=True)
class Brokers:
    """What is known about the brokers that host replicas.

    Attributes:
        live: brokers that are not fenced.
        silent: live brokers that do not respond; the controller will decide about them soon.
        stuck: brokers that respond, but whose disks do not.
        waiting: by partition, the broker that has not confirmed its newest records for a while.
        refusing: partitions whose leader rejects all records because its disk is full.
        leaseless: partitions whose leader rejects all records until a controller leads again.
        full: brokers with a full disk, whose replicas cannot follow.
        slow: brokers whose disks respond late.
        holding_up: brokers that keep holding up writes, each with the evidence in words.
        stalled: brokers that respond, but copy nothing from some leader.
        way_back: by dead broker, how to get it back, if known.
    """

    live: Collection[int]
    silent: Collection[int] = ()
    stuck: Collection[int] = ()
    waiting: Mapping[tuple[str, int], int] = field(default_factory=dict)
    refusing: Collection[tuple[str, int]] = ()
    full: Collection[int] = ()
    slow: Collection[int] = ()
    stalled: Collection[int] = ()
    way_back: Mapping[int, str] = field(default_factory=dict)
    leaseless: Collection[tuple[str, int]] = ()
    holding_up: Mapping[int, str] = field(default_factory=dict)

    def accepts(self, topic: str, p: PartitionDescription, min_insync_replicas: int) -> Accepted:
        key = topic, p.partition
        if not self.responds(p.leader) or key in self.refusing or key in self.leaseless:
            return Accepted.NOTHING
        found = accepted(sum(map(self.responds, p.isr)), min_insync_replicas, len(p.replicas))
        if found is Accepted.EVERYTHING and self.waiting.get(key) == p.leader:
            return Accepted.NOTHING
        return Accepted.WITHOUT_ALL if key in self.waiting or self.awaited(p) else found

    def responds(self, broker: int) -> bool:
        """Whether it confirms records."""
        return broker in self.live and broker not in self.silent and broker not in self.stuck

    def awaited(self, p: PartitionDescription) -> list[int]:
        """In-sync replicas for which writes with acks=all wait until they respond, or are removed.

        Those that are fenced already are removed at once.
        """
        return [r for r in p.awaited if r in self.live and not self.responds(r)]

    def why_missing(self, broker: int) -> Condition:
        """Return why a replica on this broker is not in sync."""
        if broker not in self.live:
            return Condition.DOWN
        if broker in self.silent:
            return Condition.SILENT
        if broker in self.stuck:
            return Condition.DISK_STUCK
        if broker in self.full:
            return Condition.DISK_FULL
        if broker in self.slow:
            return Condition.DISK_SLOW
        if broker in self.holding_up:
            return Condition.HOLDING_UP
        return Condition.STALLED if broker in self.stalled else Condition.BEHIND


@dataclass(frozen=True, slots=True)
class Writes:
    """How many partitions accept how much; ``internal`` ones are counted separately."""

    partitions: int = 0
    nothing: int = 0
    without_all: int = 0
    internal: int = 0


def count(
    topics: Iterable[TopicDescription], minimum: Mapping[str, int], brokers: Brokers
) -> Writes:
    partitions = nothing = without_all = internal = 0
    for topic in topics:
        wanted = minimum.get(topic.name, 1)
        found = [brokers.accepts(topic.name, p, wanted) for p in topic.partitions]
        if topic.is_internal:
            internal += sum(one is not Accepted.EVERYTHING for one in found)
            continue
        partitions += len(found)
        nothing += found.count(Accepted.NOTHING)
        without_all += found.count(Accepted.WITHOUT_ALL)
    return Writes(partitions, nothing, without_all, internal)


# By kind, worst first: health, and what is true of one or several partitions.
_KINDS: Mapping[str, tuple[Health, str, str]] = {
    "no leader": (
        Health.UNAVAILABLE,
        "has no leader: nothing can be written or read",
        "have no leader: nothing can be written or read",
    ),
    "leader silent": (
        Health.UNAVAILABLE,
        "has a leader that does not respond: nothing can be written",
        "have a leader that does not respond: nothing can be written",
    ),
    "needs controller": (
        Health.UNAVAILABLE,
        "cannot be written until a controller leads again",
        "cannot be written until a controller leads again",
    ),
    "refuses acks=all": (
        Health.UNAVAILABLE,
        "has fewer in-sync replicas than min.insync.replicas: writes with acks=all are refused",
        "have fewer in-sync replicas than min.insync.replicas: writes with acks=all are refused",
    ),
    "acks=all waits": (
        Health.UNAVAILABLE,
        "waits for a replica: writes with acks=all are not acknowledged",
        "wait for a replica: writes with acks=all are not acknowledged",
    ),
    "at the minimum": (
        Health.DEGRADED,
        "is under-replicated, and one more failure stops writes",
        "are under-replicated, and one more failure stops writes",
    ),
    "under-replicated": (Health.DEGRADED, "is under-replicated", "are under-replicated"),
}


def _kind(topic: str, p: PartitionDescription, minimum: int, brokers: Brokers) -> str:
    """A key of ``_KINDS``; "" if the partition is fine."""
    needed = min(minimum, len(p.replicas))
    in_sync = sum(map(brokers.responds, p.isr))
    awaited = brokers.waiting.get((topic, p.partition), -1)
    if p.leader < 0 or p.leader not in brokers.live:
        return "no leader"
    if not brokers.responds(p.leader):
        return "leader silent"
    if (topic, p.partition) in brokers.leaseless:
        return "needs controller"
    if accepted(in_sync, minimum, len(p.replicas)) is Accepted.WITHOUT_ALL:
        return "refuses acks=all"
    if awaited == p.leader:
        return "leader silent"
    if awaited >= 0 or brokers.awaited(p):
        return "acks=all waits"
    if in_sync < len(p.replicas):
        # For some topics it is normal to run at the minimum: a problem only if a replica is
        # missing.
        return "at the minimum" if in_sync == needed else "under-replicated"
    return ""


def partition_problems(
    topics: Iterable[TopicDescription], minimum: Mapping[str, int], brokers: Brokers
) -> list[Problem]:
    """One problem for each kind, however many topics have it."""
    found: dict[str, list[tuple[str, PartitionDescription]]] = {kind: [] for kind in _KINDS}
    internal: Counter[str] = Counter()
    for topic in sorted(topics, key=lambda one: one.is_internal):  # users' topics are named first
        wanted = minimum.get(topic.name, 1)
        for p in topic.partitions:
            if kind := _kind(topic.name, p, wanted, brokers):
                found[kind].append((topic.name, p))
                internal[kind] += topic.is_internal
    return [
        _problem(kind, having, internal[kind], brokers) for kind, having in found.items() if having
    ]


def _problem(
    kind: str, having: Sequence[tuple[str, PartitionDescription]], internal: int, brokers: Brokers
) -> Problem:
    health, one, several = _KINDS[kind]
    missing: dict[int, None] = {}
    slow: set[int] = set()  # leaders that have not written what all others have
    for topic, p in having:
        away = [r for r in p.replicas if r not in p.isr or not brokers.responds(r)]
        awaited = brokers.waiting.get((topic, p.partition))
        if awaited is not None and kind in {"leader silent", "acks=all waits"}:
            away.append(awaited)
            slow |= {awaited} & {p.leader}
        missing.update(dict.fromkeys(away))
    reasons = {broker: brokers.why_missing(broker) for broker in sorted(missing)}
    lagging = {Condition.BEHIND, Condition.STALLED}
    reasons |= {broker: Condition.DISK_SLOW for broker in slow if reasons[broker] in lagging}
    if kind == "no leader":  # a replica that is behind is no cause
        reasons = {broker: why for broker, why in reasons.items() if why is not Condition.BEHIND}
    named = name_partitions(having)
    if 0 < internal < len(having):  # the headline counts only the partitions of users' topics
        named += f", including {counted(internal, 'internal partition')},"
    topic, first = having[0]
    down = [broker for broker, why in reasons.items() if why is Condition.DOWN]
    return Problem(
        health,
        f"{named} {one if len(having) == 1 else several}",
        restart(down, brokers.way_back.get) or f"pegel explain {topic} {first.partition}",
        kind,
        {"partitions": len(having), "names": _names(having)},
        cause=MissingReplicas(tuple(BrokerFault(broker, why) for broker, why in reasons.items())),
    )


def _short(name: str) -> str:
    half = _NAME_MAX // 2
    return name if len(name) <= _NAME_MAX else f"{name[:half]}…{name[-half:]}"


def _names(having: Sequence[tuple[str, PartitionDescription]]) -> list[str]:
    """Some partitions of one topic, or some topics."""
    topics = list(dict.fromkeys(topic for topic, _ in having))
    if len(topics) > 1:
        return [_short(topic) for topic in topics[:_TOPICS_MAX]]
    return [f"{_short(topic)}-{p.partition}" for topic, p in having[:_NAMED_MAX]]


def name_partitions(having: Sequence[tuple[str, PartitionDescription]]) -> str:
    """``orders-0, orders-3``, or ``12 partitions of orders, payments and 3 more topics``."""
    names = _names(having)
    topics = len({topic for topic, _ in having})
    if topics == 1:
        return _list(names, len(having) - len(names), "")
    return f"{counted(len(having), 'partition')} of {_list(names, topics - len(names), ' topic')}"


def _list(names: Sequence[str], more: int, what: str) -> str:
    if more:
        return f"{', '.join(names)} and {more} more{what}{'s' if what and more > 1 else ''}"
    return joined(names)
