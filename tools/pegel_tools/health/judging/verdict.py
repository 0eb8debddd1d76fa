"""Judges a cluster: who can write what right now, and what is wrong, worst first. Pure.

The live page's headline, ``pegel cluster health`` and ``pegel explain`` all show this one verdict.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from pegel.admin.types import (
    ClusterDescription,
    HeldBack,
    LogDir,
    NodeDescription,
    PartitionDescription,
    QuorumDescription,
    Reassignment,
    TopicDescription,
)
from pegel.runtime.scheduling.steps import Steps, at_once
from pegel.text.plurals import counted
from pegel_tools.health.judging.causes import Condition, name_brokers
from pegel_tools.health.judging.checks.brokers import (
    clock_problems,
    find_problems,
    link_problems,
    without_moves,
)
from pegel_tools.health.judging.checks.capacity import capacity_problems, full_brokers
from pegel_tools.health.judging.checks.config_mismatch import Settings, settings_problems
from pegel_tools.health.judging.checks.disk_space import is_full, led_from
from pegel_tools.health.judging.checks.groups import GroupState, group_problems, hanging_problems
from pegel_tools.health.judging.checks.node_findings import (
    cordon_problems,
    correction_problems,
    held_expiry_problems,
    late_clock_problems,
    overload_problems,
    second_process_problems,
    set_aside_problems,
    shared_address_problems,
)
from pegel_tools.health.judging.checks.quorum import only_voter_problems, quorum_problems
from pegel_tools.health.judging.checks.racks import shared_rack_problems
from pegel_tools.health.judging.checks.replication_advice import (
    replication_problems,
    single_replica_problems,
)
from pegel_tools.health.judging.elections import Elections, recent_loss_problems, waiting_problems
from pegel_tools.health.judging.incidents import find_incidents
from pegel_tools.health.judging.losses import Loss, among_live, foresee
from pegel_tools.health.judging.problem import Health, Problem, document, worst, worst_first
from pegel_tools.health.judging.rebuilds import Rebuild, find_rebuilds
from pegel_tools.health.judging.unchecked import Cause, Unchecked
from pegel_tools.health.judging.writes import Brokers, Writes, count
from pegel_tools.health.local_nodes import NOWHERE, LocalNodes

# What the loss of a node would stop does not depend on these.
_NOT_ABOUT_LOSSES = {"groups", "history", "restores", "transactions"}


@dataclass(frozen=True, slots=True)
class ClusterFacts:
    """What is known about a cluster; anything but ``cluster`` may be missing.

    Attributes:
        min_insync_replicas: by topic; 1 if missing.
        knows_minimum: whether the last request for min.insync.replicas was answered.
        undecided: the problem that there is no active controller, if so.
        writable: while there is none, the partitions whose leaders say that they accept writes.
        silent: live brokers that do not respond.
        stuck: brokers that respond, but whose disks do not.
        slow: brokers whose disks respond late.
        waiting: by partition, the replica that has not confirmed its newest records for a while.
        stalled: leaders, and followers that have stopped copying from them.
        reserved: log.dir.reserved.bytes by broker, for those that have it.
        settings: the settings of the brokers that have told them.
        addon_problems: what the checks of add-ons have found.
        fenced_for: by fenced broker, the controller's keyword for the reason.
        countdowns: by fenced broker, the seconds until the controller rebuilds its replicas.
        elections: whom partitions wait for, and which had an unclean election.
        groups: consumer groups with their lag.
        unchecked: what could not be looked at, so that the other facts may lack it.
        others: problems found in other ways.
        here: knows the commands for the nodes of this directory.
    """

    cluster: ClusterDescription
    topics: Sequence[TopicDescription] = ()
    min_insync_replicas: Mapping[str, int] = field(default_factory=dict)
    undecided: Problem | None = None
    silent: Collection[int] = ()
    stuck: Collection[int] = ()
    slow: Collection[int] = ()
    waiting: Mapping[tuple[str, int], int] = field(default_factory=dict)
    stalled: Collection[tuple[int, int]] = ()
    moves: Sequence[Reassignment] = ()
    log_dirs: Sequence[LogDir] = ()
    reserved: Mapping[int, int] = field(default_factory=dict)
    fenced_for: Mapping[int, str] = field(default_factory=dict)
    quorum: QuorumDescription | None = None
    nodes: Sequence[NodeDescription] = ()
    held: Sequence[HeldBack] = ()
    groups: Sequence[GroupState] = ()
    others: Sequence[Problem] = ()
    here: LocalNodes = NOWHERE
    settings: Mapping[int, Settings] = field(default_factory=dict)
    addon_problems: Sequence[Problem] = ()
    writable: Collection[tuple[str, int]] = ()
    unchecked: Sequence[Unchecked] = ()
    knows_minimum: bool = True
    countdowns: Mapping[int, float] = field(default_factory=dict)
    elections: Elections = field(default_factory=Elections)

    @property
    def answering(self) -> set[int]:
        """The live brokers that respond."""
        return {b.node_id for b in self.cluster.brokers if not b.fenced}.difference(self.silent)

    @property
    def can_foresee(self) -> bool:
        """Whether enough is known to promise that a node may fail."""
        failed = {one.what for one in self.unchecked if one.cause is Cause.FAILED}
        return self.undecided is None and self.knows_minimum and failed <= _NOT_ABOUT_LOSSES

    @property
    def full_dirs(self) -> list[LogDir]:
        """Log directories in which brokers reject clients' records."""
        return [d for d in self.log_dirs if is_full(d, self.reserved, self.nodes)]

    @property
    def live_nodes(self) -> list[NodeDescription]:
        """The reports about links, without those to dead nodes."""
        fenced = {b.node_id for b in self.cluster.brokers if b.fenced}
        return among_live(self.nodes, self.quorum, fenced)

    def losses(self, *, by_rack: bool = False) -> list[Loss]:
        """What the loss of each node or rack would stop; see ``foresee``."""
        topics = [
            replace(t, partitions=tuple(self._with_working_isr(t.name, p) for p in t.partitions))
            for t in without_moves(self.topics, self.moves)
        ]
        minimum, full = self.min_insync_replicas, {d.node_id for d in self.full_dirs}
        return foresee(
            self.cluster,
            self.quorum,
            topics,
            minimum,
            self.live_nodes,
            full,
            stuck=self.stuck,
            by_rack=by_rack,
        )

    def _with_working_isr(self, topic: str, p: PartitionDescription) -> PartitionDescription:
        """Without the replicas that are about to leave its ISR."""
        failing = {*self.silent, *self.stuck, self.waiting.get((topic, p.partition))}
        working = tuple(replica for replica in p.isr if replica not in failing)
        return p if working == p.isr else replace(p, isr=working)


@dataclass(frozen=True, slots=True)
class HealthVerdict:
    """The overall health of a cluster.

    ``headline`` says who can write what; its health is that of writes alone. ``rebuilds`` says
    what becomes of the replicas of each fenced broker.
    """

    headline: Problem
    writes: Writes
    problems: tuple[Problem, ...]
    rebuilds: Mapping[int, Rebuild] = field(default_factory=dict)

    @property
    def health(self) -> Health:
        return worst(self.problems)


def judge(facts: ClusterFacts) -> HealthVerdict:
    return at_once(judge_in_steps(facts))


def judge_in_steps(facts: ClusterFacts) -> Steps[HealthVerdict]:
    """Each step goes through all partitions, and the live page runs on a node's event loop."""
    cluster, undecided = facts.cluster, facts.undecided
    topics = without_moves(facts.topics, facts.moves)
    brokers = _brokers(facts, topics)
    found = [] if undecided is None else [undecided]
    found += shared_address_problems(cluster.brokers)
    writes = count(topics, facts.min_insync_replicas, brokers)
    yield writes.partitions
    has_stopped = undecided is not None and writes.nothing == writes.partitions
    found += find_problems(
        cluster,
        [] if has_stopped else topics,  # naming some partitions would hide the cause
        facts.min_insync_replicas,
        facts.log_dirs,
        facts.reserved,
        fenced_for=facts.fenced_for,
        brokers=brokers,
        nodes=facts.nodes,
    )
    yield writes.partitions
    if undecided is None:
        found += waiting_problems(topics, facts.elections, brokers.live)
        found += recent_loss_problems(topics, facts.elections)
        cordoned = {node.node_id for node in facts.nodes if node.is_cordoned}
        staying = [broker for broker in cluster.brokers if broker.node_id not in cordoned]
        remaining = replace(cluster, brokers=tuple(staying))
        found += [*cordon_problems(facts.nodes), *single_replica_problems(remaining, topics)]
        if facts.quorum is not None:
            found += quorum_problems(facts.quorum, facts.here)
            found += only_voter_problems(cluster, facts.quorum)
            found += replication_problems(
                remaining, facts.quorum, topics, facts.min_insync_replicas, facts.settings
            )
        known = {broker.node_id for broker in cluster.brokers}  # others do not report clocks
        # Otherwise, the disk explains it.
        suspected = [
            pair for pair in facts.stalled if brokers.why_missing(pair[1]) is Condition.STALLED
        ]
        found += [*second_process_problems(facts.nodes), *set_aside_problems(facts.nodes)]
        found += [*held_expiry_problems(facts.nodes), *correction_problems(facts.nodes)]
        found += [*overload_problems(facts.nodes), *capacity_problems(facts.nodes, facts.topics)]
        found += link_problems(facts.live_nodes, suspected)
        found += clock_problems([node for node in facts.nodes if node.node_id in known])
        found += late_clock_problems(facts.nodes)
        found += [*shared_rack_problems(cluster, topics), *settings_problems(facts.settings)]
        found += facts.addon_problems
        # Without a controller, a coordinator may be missing: no reason to abort a transaction.
        found += [*hanging_problems(facts.held), *group_problems(facts.groups)]
        found += [one.problem() for one in facts.unchecked]
    found += facts.others
    headline = _headline_without_controller(brokers) if has_stopped else _headline(writes)
    if undecided is not None and headline.health is Health.HEALTHY:
        text = "all partitions can be written, but no controller leads"
        headline = _say(Health.DEGRADED, text, "without controller", headline.about)
    rebuilds: dict[int, Rebuild] = {}
    # Nothing is rebuilt without a controller, and a hidden topic may have more replicas.
    is_known = not any(one.what in {"topics", "reassignments"} for one in facts.unchecked)
    if undecided is None and is_known:
        full = full_brokers(facts.nodes, facts.topics)
        rebuilds = find_rebuilds(
            cluster, facts.topics, facts.moves, facts.log_dirs, facts.countdowns, full
        )
    return HealthVerdict(headline, writes, tuple(worst_first(found)), rebuilds)


def _brokers(facts: ClusterFacts, topics: Sequence[TopicDescription]) -> Brokers:
    cluster = facts.cluster
    full = facts.full_dirs
    # A broker with a damaged replica does not copy that one, which is reported by itself.
    damaged = {r for topic in topics for p in topic.partitions for r in p.offline_replicas}
    return Brokers(
        live={b.node_id for b in cluster.brokers if not b.fenced},
        silent=facts.silent,
        stuck=facts.stuck,
        waiting=facts.waiting,
        refusing={(topic.name, p.partition) for d in full for topic, p in led_from(d, topics)},
        full={d.node_id for d in full},
        leaseless=_leaseless(facts, topics),
        slow=facts.slow,
        holding_up={node.node_id: node.slow for node in facts.nodes if node.slow},
        stalled={follower for _, follower in facts.stalled} - damaged,
        way_back={
            b.node_id: command
            for b in cluster.brokers
            if (command := facts.here.way_back(b.node_id))
            and (b.fenced or (b.node_id in facts.silent and facts.here.pid(b.node_id) is None))
        },
    )


def _leaseless(facts: ClusterFacts, topics: Sequence[TopicDescription]) -> set[tuple[str, int]]:
    """Partitions that need a controller: their leader says so, or an in-sync replica is silent."""
    if facts.undecided is None:
        return set()
    silent = set(facts.silent)
    return {
        (topic.name, p.partition)
        for topic in topics
        for p in topic.partitions
        if (topic.name, p.partition) not in facts.writable or not silent.isdisjoint(p.awaited)
    }


def _headline_without_controller(brokers: Brokers) -> Problem:
    """From one side of a broken network, the other side looks dead, although it may work."""
    answering = sorted(set(brokers.live) - set(brokers.silent))
    if not brokers.silent or not answering:
        return _say(Health.UNAVAILABLE, "nothing can be written: no controller leads", "undecided")
    text = (
        f"nothing can be written: no controller leads, as far as {name_brokers(answering)} can "
        "tell. The other brokers may be running behind a broken network: try one as --bootstrap"
    )
    return _say(Health.UNAVAILABLE, text, "one side", {"brokers": answering})


def _headline(writes: Writes) -> Problem:
    about = {
        "partitions": writes.partitions,
        "nothing": writes.nothing,
        "without_all": writes.without_all,
        "internal": writes.internal,
    }
    told = []
    if writes.nothing:
        told.append(f"{_of(writes.nothing, writes.partitions)} cannot be written at all")
    if writes.without_all:
        refused = _of(writes.without_all, writes.partitions)
        verb = "accepts" if writes.without_all == 1 else "accept"
        told.append(f"{refused} {verb} writes with acks=1, but not with acks=all")
    if writes.internal:
        told.append("some groups or transactions cannot commit")
    if not told and not writes.partitions:
        return _say(Health.HEALTHY, "there are no topics yet", "empty", about)
    if not told:
        return _say(Health.HEALTHY, "all partitions can be written, with any acks", "all", about)
    return _say(Health.UNAVAILABLE, "; ".join(told), "some", about)


def _say(
    health: Health, text: str, kind: str, about: Mapping[str, object] | None = None
) -> Problem:
    return Problem(health, text, "", kind, about or {})


def _of(number: int, partitions: int) -> str:
    return (
        counted(number, "partition")
        if number == partitions
        else f"{number:,} of {partitions:,} partitions"
    )


def verdict_document(verdict: HealthVerdict) -> dict[str, object]:
    """The JSON form, as the live page gets it."""
    return {
        "health": verdict.health.name.lower(),
        "headline": document(verdict.headline),
        "problems": [document(problem) for problem in verdict.problems],
        "incidents": [one.document() for one in find_incidents(verdict.problems, verdict.rebuilds)],
    }
