"""Checks the controllers, and what the loss of another node or rack would stop. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pegel.admin.types import (
    ClusterDescription,
    QuorumDescription,
    QuorumReplica,
)
from pegel_tools.health.judging.causes import SilentVoters, restart
from pegel_tools.health.judging.losses import (
    Loss,
    lagging_voters,
    silent_voters,
    voters_without_vote,
)
from pegel_tools.health.judging.problem import Health, Problem, first_and_more
from pegel_tools.health.local_nodes import NOWHERE, LocalNodes

# A majority is required, which means both of two.
_PAIR = Problem(
    Health.DEGRADED,
    "the quorum has only two voters: the loss of either stops the controllers",
    "add a third voter (pegel cluster add --arbiter, then pegel cluster quorum add)",
    "two voters",
)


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
    return "the controllers" if loss.quorum else f"writes to {first_and_more(loss.topics)}"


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
