"""Checks the health of a cluster: one line per problem, with a command that helps. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import median_low

from pegel.admin.types import (
    ClusterDescription,
    HeldBack,
    LogDir,
    NodeDescription,
    PartitionDescription,
    PartitionLag,
    QuorumDescription,
    QuorumReplica,
    Reassignment,
    TopicDescription,
)
from pegel.monitoring.cut_links import cut_links
from pegel.monitoring.reasons import Reason
from pegel.runtime.parsing.addresses import write_address
from pegel.runtime.plurals import counted, span
from pegel.runtime.reserved_space import AUTOMATIC, reserve_of
from pegel.types import TopicPartition
from pegel_tools.health.damage import advice_on, reported_damage, with_repair
from pegel_tools.health.explain_group import lost_records, wait_of
from pegel_tools.health.faults import BrokerFault, Condition, Remedy, SilentVoters, restart
from pegel_tools.health.local_nodes import NOWHERE, LocalNodes
from pegel_tools.health.losses import (
    Loss,
    lagging_voters,
    silent_voters,
    voters_without_vote,
)
from pegel_tools.health.problem import Health, Problem, worst, worst_first
from pegel_tools.health.writes import Brokers, partition_problems

# Partitions listed by name in one line; the others are counted.
_NAMED_MAX = 5
# A disk is nearly full if its free space is less than this many times the reserve.
_EARLY = 5
# Clocks synchronised by NTP differ only by milliseconds.
CLOCK_OFF_MS = 1_000


__all__ = ["Health", "Problem", "worst"]

# Never "replace it": a disk that is only slow may have the last copy of some records.
_CHECK_DISK = "check its disk, and the kernel's log on its host (journalctl -k)"
_CHECK_PROCESS = "check that it is running; if it is, it hangs, is overloaded or cut off"
_CHECK_HOST = "check its disk, processors and network; it returns by itself once it is steady"
# Why a broker is fenced, by the controller's keywords, and what helps.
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
    problems += _short_of_room(log_dirs, reserved or {}, topics, nodes)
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


# A majority is required, which means both of two.
_PAIR = Problem(
    Health.DEGRADED,
    "the quorum has only two voters: the loss of either stops the controllers",
    "add a third voter (pegel cluster add --arbiter, then pegel cluster quorum add)",
    "two voters",
)


def hanging_problems(held: Iterable[HeldBack]) -> list[Problem]:
    """One problem per topic with a hanging transaction: it blocks ``read_committed`` consumers."""
    topics: dict[str, int] = {}
    for one in held:
        if one.hangs:
            topics[one.partition.topic] = topics.get(one.partition.topic, 0) + 1
    return [
        Problem(
            Health.DEGRADED,
            f"{topic}: {counted(count, 'hanging transaction')}, so read_committed consumers wait",
            f"pegel transactions hanging {topic} --abort",
            "hanging transactions",
            {"topic": topic, "n": count},
        )
        for topic, count in sorted(topics.items())
    ]


# A record that a group has not read for this long: its consumers are stuck, slow or not running.
UNREAD_SECONDS = 300.0
# A rebalance usually takes less; the first one of a group waits 3 s for more members.
REBALANCE_SECONDS = 5.0


@dataclass(frozen=True, slots=True)
class GroupState:
    """A consumer group: how many members it has, and its lag in each partition, with times.

    ``rebalancing``: for how many seconds it has been waiting for members to rejoin, if known.
    """

    group: str
    members: int
    lags: Sequence[PartitionLag]
    state: str = ""
    rebalancing: float = 0.0


def group_problems(groups: Iterable[GroupState]) -> list[Problem]:
    """Groups that do not read. The cluster itself is healthy then, so these come last."""
    found = []
    for state in groups:
        command = f"pegel explain --group {shlex.quote(state.group)}"
        about: dict[str, object]
        for text in lost_records(state.lags):
            about = {"group": state.group, "records": sum(lag.lost for lag in state.lags)}
            problem = Problem(
                Health.HEALTHY,
                f"group {state.group} has {text}",
                command,
                "group lost records",
                about,
            )
            found.append((float("inf"), problem))
        if state.rebalancing >= REBALANCE_SECONDS:
            text = (
                f"group {state.group} is stuck in a rebalance: its consumers wait for a member "
                "that does not rejoin"
            )
            about = {"group": state.group}
            problem = Problem(Health.HEALTHY, text, command, "group rebalancing", about)
            found.append((float("inf"), problem))
            continue
        late = [lag for lag in state.lags if wait_of(lag) >= UNREAD_SECONDS]
        if not late:
            continue
        longest = max(late, key=lambda lag: (lag.waited is not None, wait_of(lag)))
        oldest = wait_of(longest)
        topics = sorted({lag.topic for lag in late})
        why = (
            "no consumer is running"
            if not state.members
            else f"{counted(state.members, 'member')}, stuck or too slow"
        )
        if longest.waited is not None:
            text = (
                f"group {state.group} does not keep up with {_first(topics)}: its oldest unread "
                f"record has waited for {oldest / 60:,.0f} min ({why})"
            )
        else:
            text = (
                f"group {state.group} has unread records in {_first(topics)}: the oldest is "
                f"{oldest / 60:,.0f} min old by its timestamp "
                f"({why}{', unless it is reading a backlog' if state.members else ''})"
            )
        about = {
            "group": state.group,
            "topics": topics,
            "minutes": round(oldest / 60),
            "members": state.members,
            "by_timestamp": longest.waited is None,
        }
        found.append((oldest, Problem(Health.HEALTHY, text, command, "group behind", about)))
    return [problem for _, problem in sorted(found, key=lambda one: -one[0])]


def quorum_problems(quorum: QuorumDescription, here: LocalNodes = NOWHERE) -> list[Problem]:
    """Controllers that do not respond: the others decide until their majority is lost.

    ``here`` knows the commands for the nodes of this directory.
    """
    return [
        *_silent_controllers(quorum, here),
        *_lagging_controllers(quorum),
        *_controllers_without_vote(quorum),
    ]


def _controllers_without_vote(quorum: QuorumDescription) -> list[Problem]:
    return [
        Problem(
            Health.DEGRADED,
            f"controller {node_id} has a new data directory and no vote yet: one of "
            f"{len(quorum.voters)} voters is missing",
            "wait: it gets its vote once it has copied the metadata log (pegel cluster quorum)",
            "controller without vote",
            {"controller": node_id},
        )
        for node_id in sorted(voters_without_vote(quorum))
    ]


def _lagging_controllers(quorum: QuorumDescription) -> list[Problem]:
    return [
        Problem(
            Health.DEGRADED,
            f"controller {node_id} does not catch up with the metadata log (it has not confirmed "
            f"{lag:,} of {quorum.high_watermark:,} entries), so the quorum cannot rely on it",
            "pegel cluster quorum",
            "controller behind",
            {"controller": node_id, "lag": lag},
        )
        for node_id, lag in lagging_voters(quorum).items()
    ]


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


def loss_problems(losses: Sequence[Loss]) -> list[Problem]:
    """Nodes whose loss would stop something now, but not if the cluster were healthy."""
    found = []
    for loss in losses:
        if loss.is_avoidable:
            text = f"the loss of node {loss.node_id} would stop {_stopped_by(loss)}"
            about = {"node": loss.node_id, "topics": [] if loss.quorum else loss.topics}
            command = "pegel cluster events --last 20"
            found.append(Problem(Health.DEGRADED, text, command, "next loss", about))
    return found


def rack_loss_problems(losses: Sequence[Loss]) -> list[Problem]:
    """Racks that a healthy cluster cannot lose: that follows from where its nodes are."""
    found = []
    for loss in losses:
        if loss.is_avoidable:
            text = f"the loss of rack {loss.rack} would stop {_stopped_by(loss)}"
            about = {"rack": loss.rack, "topics": [] if loss.quorum else loss.topics}
            command = "spread voters and brokers over at least three racks"
            found.append(Problem(Health.HEALTHY, text, command, "rack loss", about))
    return found


def _stopped_by(loss: Loss) -> str:
    return "the controllers" if loss.quorum else f"writes to {_first(loss.topics)}"


def only_voter_problems(cluster: ClusterDescription, quorum: QuorumDescription) -> list[Problem]:
    """Several brokers suggest that any of them may fail, which one voter does not allow.

    That is how the cluster was set up, so it is still healthy.
    """
    if len(quorum.voters) != 1 or len(cluster.brokers) < 2:
        return []
    voter = quorum.voters[0].node_id
    text = f"node {voter} is the only voter: its loss would stop the controllers"
    command = "add two voters on other hosts (pegel cluster quorum add)"
    return [Problem(Health.HEALTHY, text, command, "one voter", {"node": voter})]


def _first(topics: Sequence[str]) -> str:
    return topics[0] if len(topics) == 1 else f"{topics[0]} and {len(topics) - 1} more"


def _silent_controllers(quorum: QuorumDescription, here: LocalNodes) -> list[Problem]:
    silent = [v for v in silent_voters(quorum) if v.node_id not in voters_without_vote(quorum)]
    voters = len(quorum.voters)
    if not silent:
        if voters != 2:
            return []
        waiting = here.yet_to_vote(
            [v.node_id for v in quorum.voters], [o.node_id for o in quorum.observers]
        )
        if not waiting:
            return [_PAIR]
        node_id = waiting[0].partition("@")[0]
        command = f"make node {node_id} a voter (pegel cluster quorum add {waiting[0]})"
        return [replace(_PAIR, remedy=command)]
    spare = voters - len(silent) - (voters // 2 + 1)
    outlook = (
        "one more failure stops the controllers"
        if spare <= 0
        else f"{spare + 1} more failures stop the controllers"
    )
    names = ", ".join(_controller(v) for v in silent)
    answer = "does not respond" if len(silent) == 1 else "do not respond"
    nodes = [v.node_id for v in silent]
    start = restart(nodes, here.way_back) or "start it again"
    command = f"pegel cluster replace {nodes[0] if len(nodes) == 1 else 'ID'}"
    return [
        Problem(
            Health.DEGRADED,
            f"controller {names} {answer}: {voters - len(silent)} of {voters} voters are left, "
            f"and {outlook}",
            f"{start}, or give its vote to a spare controller ({command})",
            "controllers silent",
            {
                "controllers": nodes,
                "left": voters - len(silent),
                "voters": voters,
                "spare": max(0, spare),
            },
            cause=SilentVoters(frozenset(nodes)),
        )
    ]


def _controller(voter: QuorumReplica) -> str:
    return f"{voter.node_id} ({voter.address})" if voter.address else str(voter.node_id)


def led_from(
    d: LogDir, topics: Iterable[TopicDescription]
) -> Iterator[tuple[TopicDescription, PartitionDescription]]:
    """Partitions whose leader's log is in this directory; all led there if that is unknown."""
    held = {(r.topic, r.partition) for r in d.replicas}
    for topic in topics:
        for p in topic.partitions:
            if p.leader == d.node_id and (not held or (topic.name, p.partition) in held):
                yield topic, p


def is_full(d: LogDir, reserved: Mapping[int, int], nodes: Sequence[NodeDescription]) -> bool:
    """Whether the broker says that it rejects clients' records, or is certain to reject the next.

    No broker's word is available without a controller, from earlier releases, or while a broker is
    idle and does not look at its disk. Less free space than the reserve is proof enough then.
    Brokers other than Pegel's have no reserve.
    """
    if any(node.disk_full for node in nodes if node.node_id == d.node_id):
        return True
    if d.error or d.total_bytes <= 0 or d.usable_bytes < 0 or d.node_id not in reserved:
        return False
    return d.usable_bytes < reserve_of(d.total_bytes, reserved[d.node_id])


def _short_of_room(
    log_dirs: Sequence[LogDir],
    reserved: Mapping[int, int],
    topics: Sequence[TopicDescription],
    nodes: Sequence[NodeDescription],
) -> list[Problem]:
    """Disks that are full or nearly full; the warning comes long before brokers reject records."""
    found = []
    for d in log_dirs:
        if d.error or d.total_bytes <= 0 or d.usable_bytes < 0:
            continue
        reserve = reserve_of(d.total_bytes, reserved.get(d.node_id, AUTOMATIC))
        where = f"the disk with {d.path} on broker {d.node_id}"
        left = f"{d.usable_bytes >> 20} MiB of {d.total_bytes >> 20} are free"
        advice = _how_to_make_room(d)
        about: dict[str, object] = {
            "broker": d.node_id,
            "path": d.path,
            "free": d.usable_bytes,
            "total": d.total_bytes,
        }
        if is_full(d, reserved, nodes):
            # If other brokers can lead in its place, nothing is rejected.
            led = sum(1 for _ in led_from(d, topics))
            text = f"{where} is full ({left}): it refuses writes until there is space"
            if led:
                text += f", so {counted(led, 'partition')} cannot be written"
            health = Health.UNAVAILABLE if led else Health.DEGRADED
            about["partitions"] = led
            fault = BrokerFault(d.node_id, Condition.DISK_FULL)
            found.append(Problem(health, text, advice, "disk full", about, fault))
        elif d.usable_bytes < _EARLY * max(reserve, reserve_of(d.total_bytes)):
            text = f"{where} is nearly full ({left})"
            found.append(Problem(Health.DEGRADED, text, advice, "disk nearly full", about))
    return found


def _how_to_make_room(d: LogDir) -> str:
    """Records are given up only if it is they that fill the disk."""
    records = sum(replica.size_bytes for replica in d.replicas)
    if 2 * records >= d.total_bytes - d.usable_bytes:
        shorten = "pegel topics alter TOPIC --set retention.bytes=BYTES"
        return f"add space, or delete old records: {shorten}"
    return (
        f"add space, or find out what else fills it: records take only {records >> 20} MiB, so a "
        "shorter retention would free little"
    )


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
