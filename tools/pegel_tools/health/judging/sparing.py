"""Answers whether the cluster can spare a node, for those who stop or remove one. Pure.

``pegel cluster health --json`` prints the answer. ``install.sh``, the pods' preStop hook and
``pegel cluster replace`` act on it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from pegel.admin.types import ClusterDescription, QuorumDescription
from pegel_tools.health.judging.losses import Loss, silent_voters, voters_without_vote

_NAMED_MAX = 5


@dataclass(frozen=True, slots=True)
class Sparing:
    """Whether a node may be stopped now, as for a restart.

    ``why`` says what would stop with the node. A node may be stopped nevertheless if nothing can
    stand in for it by design: it has a topic's only replica, or is one of at most two voters.
    There is a ``remedy`` if waiting cannot help. A node may be removed for good only if it is not
    ``running``.
    """

    node: int
    can_spare: bool
    why: str = ""
    remedy: str = ""
    running: bool = True


def spare_nodes(
    cluster: ClusterDescription,
    quorum: QuorumDescription | None,
    losses: Sequence[Loss] | None,
    fenced_but_running: Collection[int] = (),
) -> list[Sparing]:
    """Return the answer for each broker and voter. ``losses`` is None if they are unknown."""
    nodes = {broker.node_id for broker in cluster.brokers}
    running = {broker.node_id for broker in cluster.brokers if not broker.fenced}
    running.update(fenced_but_running)
    if quorum is not None:  # a controller may outlast its broker
        voters = {voter.node_id for voter in quorum.voters}
        silent = {voter.node_id for voter in silent_voters(quorum)} - voters_without_vote(quorum)
        nodes |= voters
        running |= voters - silent
    loss_of = {loss.node_id: loss for loss in losses or ()}

    def answer(node: int) -> Sparing:
        if node not in running:
            return Sparing(node, True, running=False)
        if losses is None:
            return Sparing(node, False, "a check has failed, so the node may be needed")
        return _sparing(loss_of.get(node, Loss(node)))

    return [answer(node) for node in sorted(nodes)]


def _sparing(loss: Loss) -> Sparing:
    node = loss.node_id
    if loss.quorum:
        return Sparing(node, False, "the controllers would lose their majority")
    if loss.topics:
        return Sparing(node, False, f"writes to {name_topics(loss.topics)} would stop")
    if loss.unreadable:
        why = f"it has the last in-sync replica of {name_topics(loss.unreadable)}"
        return Sparing(node, False, f"{why}, so reads would stop too")
    if loss.needs_all and not loss.quorum_by_design:
        topic = min(loss.needs_all)
        why = (
            f"writes to {name_topics([*loss.needs_all])} would stop, because min.insync.replicas "
            "requires all replicas"
        )
        lower = f"pegel topics alter {topic} --set min.insync.replicas={loss.needs_all[topic] - 1}"
        return Sparing(node, False, why, f"add a replica, or run `{lower}`")
    if loss.quorum_by_design:
        return Sparing(node, True, "without a third voter, the controllers pause")
    if loss.by_design:
        return Sparing(node, True, f"it has the only replica of {name_topics(loss.by_design)}")
    return Sparing(node, True)


def name_topics(topics: Sequence[str]) -> str:
    more = len(topics) - _NAMED_MAX
    return ", ".join(sorted(topics)[:_NAMED_MAX]) + (f" and {more} more" if more > 0 else "")
