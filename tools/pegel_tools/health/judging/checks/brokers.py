"""Checks brokers, with their links, clocks and replicas. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from statistics import median_low

from pegel.admin.types import (
    ClusterDescription,
    LogDir,
    NodeDescription,
    PartitionDescription,
    Reassignment,
    TopicDescription,
)
from pegel.monitoring.cut_links import cut_links
from pegel.monitoring.reasons import Reason
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import counted, span
from pegel.types import TopicPartition
from pegel_tools.health.judging.causes import BrokerFault, Condition, Remedy, restart
from pegel_tools.health.judging.checks.disk_space import space_problems
from pegel_tools.health.judging.damage import advice_on, reported_damage, with_repair
from pegel_tools.health.judging.problem import Health, Problem, worst_first
from pegel_tools.health.judging.writes import Brokers, partition_problems

# Partitions listed by name in one line; the others are counted.
_NAMED_MAX = 5
# Clocks synchronised by NTP differ only by milliseconds.
CLOCK_OFF_MS = 1_000


# Never "replace it": a disk that is only slow may have the last copy of some records.
_CHECK_DISK = "check its disk, and the kernel's log on its host (journalctl -k)"
_CHECK_PROCESS = "check that it is running; if it is, it hangs, is overloaded or cut off"
_CHECK_HOST = "check its disk, processors and network; it returns by itself once it is steady"
# For each reason why the controller fences a broker: the words for the problem, and the remedy.
_GONE: dict[str, tuple[str, str]] = {
    Reason.KILLED: ("is down: its process is not running", "start it again"),
    Reason.SHUTDOWN: ("is down: it was shut down", "start it again"),
    Reason.HUNG: ("is fenced: it hangs or is cut off", "check its host and network, or restart it"),
    Reason.DISK_STALLED: ("is fenced: its disk does not respond", _CHECK_DISK),
}
_FENCED = "is fenced: it is down, hung or cut off", "pegel cluster events --last 20"


def find_problems(
    cluster: ClusterDescription,
    topics: Sequence[TopicDescription],
    min_insync_replicas: Mapping[str, int],
    log_dirs: Sequence[LogDir] = (),
    reserved: Mapping[int, int] | None = None,
    *,
    fenced_for: Mapping[int, str] | None = None,
    brokers: Brokers | None = None,
    nodes: Sequence[NodeDescription] = (),
) -> list[Problem]:
    """All problems, worst first.

    Args:
        min_insync_replicas: by topic, at least for those with replicas out of sync.
        reserved: log.dir.reserved.bytes by broker, for those that have it.
        fenced_for: by fenced broker, the controller's keyword for the reason.
        brokers: what else is known about them.
        nodes: what they report about themselves.
    """
    brokers = brokers or Brokers({b.node_id for b in cluster.brokers if not b.fenced})
    problems = _broker_problems(cluster, brokers, fenced_for or {})
    problems += [
        Problem(
            Health.DEGRADED,
            f"log directory {d.path} of broker {d.node_id} is offline ({d.error})",
            "pegel cluster describe",
            "directory offline",
            {"broker": d.node_id, "path": d.path, "error": d.error},
        )
        for d in log_dirs
        if d.error
    ]
    problems += space_problems(log_dirs, reserved or {}, topics, nodes)
    damaged = _damaged(topics, nodes)
    problems += damaged[:_NAMED_MAX]
    if len(damaged) > _NAMED_MAX:
        more = len(damaged) - _NAMED_MAX
        text = counted(more, "more damaged replica")
        command = "pegel cluster events --last 1000"
        problems.append(Problem(Health.DEGRADED, text, command, "more damage", {"n": more}))
    problems += partition_problems(topics, min_insync_replicas, brokers)
    return worst_first(problems)


def _broker_problems(
    cluster: ClusterDescription, brokers: Brokers, fenced_for: Mapping[int, str]
) -> list[Problem]:
    found = []
    for b in cluster.brokers:
        address = write_address(b.host, b.port)
        about: dict[str, object] = {"broker": b.node_id, "address": address}
        start = restart([b.node_id], brokers.way_back.get)
        remedy: Remedy
        if b.fenced:
            why = fenced_for.get(b.node_id, "")
            text, remedy = _GONE.get(why, _FENCED)
            if start and why != Reason.DISK_STALLED:
                remedy = start
            kind, condition = "broker down", Condition.DOWN
            about["why"] = why if why in _GONE else ""
        elif b.node_id in brokers.silent:
            text, remedy = "does not respond", start or _CHECK_PROCESS
            kind, condition = "broker silent", Condition.SILENT
        elif b.node_id in brokers.stuck:
            text, remedy = "has a disk that does not respond", _CHECK_DISK
            kind, condition = "disk stuck", Condition.DISK_STUCK
        elif b.node_id in brokers.slow:
            text, remedy = "has a slow disk", "check its disk: it is failing, or has other work"
            kind, condition = "disk slow", Condition.DISK_SLOW
        elif evidence := brokers.holding_up.get(b.node_id):
            text, remedy = f"is slow: it {evidence}", _CHECK_HOST
            kind, condition = "broker slow", Condition.HOLDING_UP
            about["evidence"] = evidence
        else:
            continue
        told = f"broker {b.node_id} ({address}) {text}"
        fault = BrokerFault(b.node_id, condition, address)
        found.append(Problem(Health.DEGRADED, told, remedy, kind, about, fault))
    return found


def link_problems(
    nodes: Sequence[NodeDescription], stalled: Iterable[tuple[int, int]] = ()
) -> list[Problem]:
    """Live nodes that cannot reach each other, while others can reach both.

    ``stalled``: leaders, and followers that have stopped copying from them. Nodes take longer to
    report a broken link than replication takes to stop.
    """
    command = (
        "check the network between their hosts: the ports of brokers and controllers, in both "
        "directions"
    )
    cut = sorted(cut_links(nodes))
    found = [
        Problem(
            Health.DEGRADED,
            f"nodes {one} and {other} cannot reach each other",
            command,
            "link cut",
            {"one": one, "other": other},
        )
        for one, other in cut
    ]
    found += [
        Problem(
            Health.DEGRADED,
            f"broker {follower} responds, but copies nothing from broker {leader}",
            command,
            "link suspected",
            {"leader": leader, "follower": follower},
        )
        for leader, follower in sorted(stalled)
        if (min(leader, follower), max(leader, follower)) not in cut
    ]
    return found[:_NAMED_MAX]


def clock_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """Clocks that are wrong, compared with the median of all nodes."""
    if not nodes:
        return []
    right = median_low([node.clock_ahead_ms for node in nodes])
    return [
        Problem(
            Health.DEGRADED,
            f"the clock of node {node.node_id} is {span(abs(off) / 1000)} "
            f"{'ahead' if off > 0 else 'behind'}: records may get wrong timestamps, and a "
            "second wrong clock could make data expire early",
            "run timedatectl on its host",
            "clock off",
            {"node": node.node_id, "seconds": off / 1000},
        )
        for node in nodes
        if abs(off := node.clock_ahead_ms - right) > CLOCK_OFF_MS
    ]


def without_moves(
    topics: Sequence[TopicDescription], moves: Sequence[Reassignment]
) -> list[TopicDescription]:
    """The topics without the replicas that reassignments are adding.

    While such a replica is being copied, it does not count as missing, and no more replicas have to
    be in sync than before (KIP-455).
    """
    adding = {tuple(move.partition): set(move.adding) for move in moves}
    moving = {topic for topic, _ in adding}
    return [
        topic
        if topic.name not in moving
        else replace(
            topic,
            partitions=tuple(
                replace(
                    p,
                    replicas=tuple(
                        r for r in p.replicas if r not in adding.get((topic.name, p.partition), ())
                    ),
                )
                for p in topic.partitions
            ),
        )
        for topic in topics
    ]


def under_replicated(
    topics: Sequence[TopicDescription], moves: Sequence[Reassignment]
) -> frozenset[TopicPartition]:
    """Partitions with too few in-sync replicas, not counting those being added (KIP-455)."""
    return frozenset(
        TopicPartition(topic.name, p.partition)
        for topic in without_moves(topics, moves)
        for p in topic.partitions
        if len(p.isr) < len(p.replicas)
    )


def damaged_replicas(
    topic: TopicDescription, failed: Mapping[tuple[str, int], Mapping[int, str]]
) -> list[tuple[PartitionDescription, int, str]]:
    """Partition, broker and problem of each replica that is offline due to damaged files."""
    return [
        (p, broker, why)
        for p in topic.partitions
        for broker, why in failed.get((topic.name, p.partition), {}).items()
        if broker in p.offline_replicas
    ]


def _damaged(topics: Sequence[TopicDescription], nodes: Sequence[NodeDescription]) -> list[Problem]:
    reported = reported_damage(nodes)
    return [
        _damage(topic.name, p, broker, with_repair(replica), advice_on(replica, p))
        for topic in topics
        for p in topic.partitions
        for broker, replica in reported.get((topic.name, p.partition), {}).items()
    ]


def _damage(topic: str, p: PartitionDescription, broker: int, why: str, advice: str) -> Problem:
    return Problem(
        Health.DEGRADED if p.leader >= 0 else Health.UNAVAILABLE,
        f"the replica of {topic}-{p.partition} on broker {broker} is damaged: {why}",
        advice if advice and p.leader >= 0 else f"pegel explain {topic} {p.partition}",
        "replica damaged",
        {"partition": f"{topic}-{p.partition}", "broker": broker, "why": why},
    )
