"""Predicts what the loss of each node would stop, for ``pegel cluster health``. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from pegel.admin.types import (
    ClusterDescription,
    NodeDescription,
    PartitionDescription,
    QuorumDescription,
    QuorumReplica,
    TopicDescription,
)
from pegel.monitoring.cut_links import cut_links

# Controllers that vote fetch from their leader several times a second.
SILENT_MS = 3_000
# Even with a busy metadata log, a follower catches up completely now and then.
BEHIND_MS = 3_000
# Followers respond to the leader's heartbeats, every 200 ms. Nodes report others that have been
# unreachable for 1 s.
_QUIET_MS = 800

Links = Collection[tuple[int, int]]


@dataclass(slots=True)
class Loss:
    """The effect of losing one live node, with its broker and controller, or a whole ``rack``.

    For a rack, ``node_id`` is the first of its nodes.

    ``quorum``: the controllers would lose their majority. ``topics``: topics in which a partition
    could no longer be written. ``by_design``: topics with too few replicas to survive any loss,
    however healthy the cluster is; ``quorum_by_design``: the same for clusters with one or two
    controllers. ``needs_all``: those of ``by_design`` that have several replicas, and how many.
    ``unreadable``: topics in which a partition cannot be written even now, and would lose its last
    in-sync replica.
    """

    node_id: int
    quorum: bool = False
    quorum_by_design: bool = False
    topics: list[str] = field(default_factory=list)
    by_design: list[str] = field(default_factory=list)
    rack: str = ""
    needs_all: dict[str, int] = field(default_factory=dict, compare=False)
    unreadable: list[str] = field(default_factory=list)

    @property
    def stops_something(self) -> bool:
        topics = self.topics or self.by_design or self.unreadable
        return self.quorum or self.quorum_by_design or bool(topics)

    @property
    def is_avoidable(self) -> bool:
        """Whether it would stop something that would keep running if the cluster were healthy."""
        return self.quorum or bool(self.topics)


def among_live(
    nodes: Sequence[NodeDescription], quorum: QuorumDescription | None, fenced: Collection[int]
) -> list[NodeDescription]:
    """The reports without nodes that are dead, but that the controller still counts as live.

    A link to a dead node is not cut. Others report it as unreachable before its silence is long
    enough to be sure.
    """
    quiet = {} if quorum is None else {v.node_id: quorum.silence_ms(v) for v in quorum.voters}
    dead = {*fenced, *(node_id for node_id, silence in quiet.items() if silence > _QUIET_MS)}
    return [
        replace(node, unreachable=tuple(i for i in node.unreachable if i not in dead))
        for node in nodes
        if node.node_id not in dead
    ]


def silent_voters(quorum: QuorumDescription) -> list[QuorumReplica]:
    """Controllers silent towards their leader for longer than a high load could explain."""
    return [v for v in quorum.voters if quorum.silence_ms(v) > SILENT_MS]


def voters_without_vote(quorum: QuorumDescription) -> set[int]:
    """Controllers that respond, but not from the directory that has their vote (KIP-853).

    They appear both among the voters, without a sign of life, and among the observers.
    """
    observers = {o.node_id for o in quorum.observers if quorum.silence_ms(o) <= SILENT_MS}
    return {v.node_id for v in silent_voters(quorum)} & observers


def lagging_voters(quorum: QuorumDescription) -> dict[int, int]:
    """Controllers that respond but do not catch up with the metadata log; missing entries."""
    now = max((v.last_caught_up_ms for v in quorum.voters), default=-1)
    silent = silent_voters(quorum)
    return {
        v.node_id: quorum.high_watermark - v.log_end_offset
        for v in quorum.voters
        if v not in silent
        and 0 <= v.log_end_offset < quorum.high_watermark
        and (v.last_caught_up_ms < 0 or now - v.last_caught_up_ms > BEHIND_MS)
    }


def foresee(
    cluster: ClusterDescription,
    quorum: QuorumDescription | None,
    topics: Sequence[TopicDescription],
    min_insync_replicas: Mapping[str, int],
    nodes: Sequence[NodeDescription] = (),
    full: Collection[int] = (),
    *,
    stuck: Collection[int] = (),
    by_rack: bool = False,
) -> list[Loss]:
    """What the loss of each live node would stop, one node at a time.

    Things that have already stopped are not included. Records acknowledged with acks=all survive in
    every case: they are on all in-sync replicas that may be elected.

    Args:
        quorum: None if unknown.
        min_insync_replicas: by topic; 1 if missing.
        nodes: reports about broken links.
        full: brokers whose disks are so full that they reject records as leaders.
        stuck: nodes whose disks do not respond. Their controllers cannot store a vote or an entry.
        by_rack: one rack at a time instead. Controllers that are not brokers report no rack, so
            they are taken to be elsewhere.
    """
    live = {b.node_id for b in cluster.brokers if not b.fenced}
    cut = cut_links(nodes)
    voters: set[int] = set()
    able: set[int] = set()
    if quorum is not None:
        voters = {v.node_id for v in quorum.voters}
        able = voters - {v.node_id for v in silent_voters(quorum)} - lagging_voters(quorum).keys()
        able.difference_update(stuck)
        # A node that has just died is not silent yet, but lacks the entry that fenced its broker.
        fenced = {b.node_id for b in cluster.brokers} - live
        able -= fenced & {
            v.node_id for v in quorum.voters if v.log_end_offset < quorum.high_watermark
        }
    failures = _racks(cluster) if by_rack else [(Loss(n), {n}) for n in sorted(live | able)]
    failure_of = {node_id: place for place, (_, gone) in enumerate(failures) for node_id in gone}
    # After the loss of the active controller, any of these may be the next one.
    successors: dict[int, list[int]] = {}
    for place, (loss, gone) in enumerate(failures):
        electable = _electable(able - gone, len(voters), cut)
        if gone & able and not electable:
            loss.quorum, loss.quorum_by_design = len(voters) > 2, len(voters) <= 2
        if cut and quorum is not None and quorum.leader_id in gone:
            successors[place] = electable
    for topic in topics:
        wanted = min_insync_replicas.get(topic.name, 1)
        for p in topic.partitions:
            needed = max(1, min(wanted, len(p.replicas)))
            in_sync = [replica for replica in p.isr if replica in live]
            if p.leader not in live or not in_sync:
                continue
            if len(in_sync) < needed or set(in_sync) <= set(full):
                # Writes have stopped, but consumers still read.
                if in_sync[0] in failure_of:
                    loss, gone = failures[failure_of[in_sync[0]]]
                    stopped = loss.unreadable if len(p.replicas) > 1 else loss.by_design
                    if (
                        gone.issuperset(p.awaited if p.async_replicas else in_sync)
                        and topic.name not in stopped[-1:]
                    ):
                        stopped.append(topic.name)
                continue
            for place in sorted(
                {failure_of[r] for r in in_sync if r in failure_of} | {*successors}
            ):
                loss, gone = failures[place]
                remaining = [replica for replica in in_sync if replica not in gone]
                # A broker that cannot reach the next active controller is fenced.
                outcomes = [
                    [replica for replica in remaining if _reached(controller, [replica], cut)]
                    for controller in successors.get(place, ())
                ]
                if not all(_is_written(p, o, needed, cut, full) for o in outcomes or [remaining]):
                    stopped = loss.by_design if len(p.replicas) <= needed else loss.topics
                    if topic.name not in stopped[-1:]:
                        stopped.append(topic.name)
                    if 1 < len(p.replicas) <= needed:
                        loss.needs_all[topic.name] = len(p.replicas)
    return [loss for loss, _ in failures]


def _racks(cluster: ClusterDescription) -> list[tuple[Loss, set[int]]]:
    """Each rack that has a live broker, with its nodes; none if the cluster has only one rack."""
    racks: dict[str, set[int]] = {}
    for broker in cluster.brokers:
        if broker.rack:
            racks.setdefault(broker.rack, set()).add(broker.node_id)
    live = {b.node_id for b in cluster.brokers if not b.fenced}
    return [
        (Loss(min(nodes), rack=rack), nodes)
        for rack, nodes in sorted(racks.items())
        if len(racks) > 1 and nodes & live
    ]


def _electable(able: Collection[int], voters: int, cut: Links) -> list[int]:
    """Those that can reach a majority of the voters."""
    return [one for one in sorted(able) if _reached(one, able, cut) > voters // 2]


def _is_written(
    p: PartitionDescription, left: Sequence[int], needed: int, cut: Links, full: Collection[int]
) -> bool:
    """Whether any leader, now or after an election, can reach enough of the replicas ``left``.

    Leaders with a full disk hand over to a replica with free space, if there is one. An
    asynchronous replica can follow a new leader, but cannot be elected.
    """
    leaders = [p.leader] if p.leader in left else [r for r in left if r not in p.async_replicas]
    return (
        bool(leaders)
        and not set(left) <= set(full)
        and all(_reached(leader, left, cut) >= needed for leader in leaders)
    )


def _reached(one: int, others: Collection[int], cut: Links) -> int:
    """How many of ``others`` it can reach, including itself."""
    return sum((min(one, other), max(one, other)) not in cut for other in others)
