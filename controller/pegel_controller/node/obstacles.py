"""Explains why a node has no cluster to work with, and what an operator can do. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from pegel.text.parsing.addresses import write_address
from pegel_controller.raft.interfaces import RaftStatus
from pegel_controller.raft.quorum import remembering_size

_MANUAL = "docs/operations/recovery.md"
_RECOVER = "`pegel cluster quorum recover`"

# A controller's id and address, and why it was not reached; "" if it has answered.
Attempt = tuple[int, tuple[str, int], str]


def other_log(ours: str, controller: int, theirs: str) -> str:
    """For a node that has met a controller of another cluster with the same cluster id."""
    return (
        f"controller {controller} belongs to another cluster with the same cluster id: its "
        f"metadata log is {theirs}, but this node's data belongs to {ours}. The cluster was formed "
        "a second time; the two do not join, and both keep their data. Stop the nodes of the "
        "cluster that you do not want, and move their data directories away "
        f'({_MANUAL}, "Two clusters with one id")'
    )


def formed_again(ours: str, caller: int, theirs: str) -> str:
    """For a voter that was called by a node of an older cluster."""
    return (
        f"this node began a new cluster with an empty disk (metadata log {ours}), but node "
        f"{caller} expects a controller of an older one here (metadata log {theirs}). This node "
        "refuses clients, because that cluster would never get the records. To keep the old "
        "cluster, move this node's data directory away, and start it while the others run "
        f'({_MANUAL}, "Two clusters with one id")'
    )


def old_copy(caller: int) -> str:
    """For a sole voter that was called by a voter which its log does not contain."""
    return (
        f"this node's data directory is a copy from before controller {caller} joined, so it has "
        "begun a new cluster beside the old one. This node refuses clients, because the old "
        "cluster would never get the records. To keep the old cluster, move this node's data "
        f'directory away, and start it while the others run ({_MANUAL}, "A disk is lost")'
    )


def recovered_without(controller: int, other: int) -> str:
    """For a voter whose log lacks a recovery that the controller ``other`` has."""
    return (
        f"controller {other} reports that the quorum was recovered, but this node still has its "
        "metadata log from before, with which it could elect a rival leader. Move its directory "
        "`raft` away (its records can stay), start it again, and run "
        f"`pegel cluster quorum add {controller}@HOST:PORT` "
        f'({_MANUAL}, "Most controllers are lost")'
    )


def recovered_twice(controller: int, other: int) -> str:
    """For a sole voter that has met the controller ``other``, which was recovered separately."""
    return (
        f"controller {other} and this node come from different recoveries of the quorum, so there "
        "would be two clusters. Keep the recovery that clients have used. To keep that of "
        f"controller {other}, delete its file `raft/history-lost` if it has one, move this node's "
        "directory `raft` away (its records can stay), start both, and run `pegel cluster quorum "
        f'add {controller}@HOST:PORT` ({_MANUAL}, "Most controllers are lost")'
    )


def left_out(controller: int) -> str:
    """For a controller without a leader, on a node whose broker has found the active one."""
    return (
        "the cluster has an active controller again, but this node's controller does not follow "
        "it. If `pegel cluster quorum` does not show it as a voter, give it a vote with "
        f"`pegel cluster quorum add {controller}@HOST:PORT`, at its address in `controllers`"
    )


def no_active_controller(attempts: Sequence[Attempt]) -> str:
    """For a node that is still searching: where it has looked, and what it found there."""
    waits = "no active controller answers it"
    if any(why for _, _, why in attempts):
        return f"{waits}. {_tried(attempts)}"
    answering = ", ".join(f"{node}@{write_address(*address)}" for node, address, _ in attempts)
    if not answering:
        return f"{waits}: its own controller has not been elected yet"
    return f"{waits}: it reaches {answering}, but they have no leader; their logs say why"


def _tried(attempts: Sequence[Attempt]) -> str:
    by_result: dict[str, list[str]] = {}
    for node, address, why in attempts:
        result = why or "answers, but has no leader"
        by_result.setdefault(result, []).append(f"{node}@{write_address(*address)}")
    results = "; ".join(f"{', '.join(names)} ({result})" for result, names in by_result.items())
    return (
        f"It has tried {results}. Start the missing controllers, or correct --controllers "
        "(controller.quorum.voters): it needs the port on which each controller listens for other "
        "nodes, not the port for clients"
    )


def why_no_leader(
    status: RaftStatus, answers: Mapping[int, bytes], attempts: Sequence[Attempt] = ()
) -> str:
    """Empty if there is a leader, or if the controllers can elect one once enough of them run.

    Args:
        answers: the voters that answer this one's requests for votes, with their directories.
    """
    if status.leader_id is not None or status.node_id not in status.voters:
        return ""
    if status.last_index == 0:
        return _why_empty_waits(status, answers, attempts)
    directories = {**answers, status.node_id: status.directory}
    voters = status.voters
    lost = [
        voter
        for voter in voters
        if voter in directories and not status.membership.is_voter(voter, directories[voter])
    ]
    if not lost or len(voters) - len(lost) >= remembering_size(len(voters)):
        return _why_copy_waits(status, answers)
    return (
        f"{len(lost)} of {len(voters)} controllers ({_names(lost)}) have lost their metadata log, "
        "so no leader can be elected. Give them their old data directories back. If those are "
        f"lost for good, stop this node and run {_RECOVER} on it "
        f'({_MANUAL}, "Most controllers are lost")'
    )


def _why_copy_waits(status: RaftStatus, answers: Mapping[int, bytes]) -> str:
    silent = [v for v in status.voters if v != status.node_id and v not in answers]
    if not status.is_copy or not silent:
        return ""
    return (
        f"waiting for controller{'s' if len(silent) > 1 else ''} {_names(silent)}: this node's "
        "data directory is a copy, so the node votes only when all controllers run, because any "
        "of them may have newer data. Start a controller that has lost its disk with an empty "
        "directory. To go on without it and accept the loss, stop this node and delete its file "
        '`raft/synced-end` (docs/operations/data-directories.md, "Old copies")'
    )


def _why_empty_waits(
    status: RaftStatus, answers: Mapping[int, bytes], attempts: Sequence[Attempt]
) -> str:
    if not status.is_voter:
        return (
            "the cluster exists, but this node does not have its metadata log, and waits for a "
            f"leader to copy it from. If most controllers have lost their disks, run {_RECOVER} on "
            f'one that has not ({_MANUAL}, "Most controllers are lost"). If no controller has the '
            "log any more, restore it from a copy, or start over with empty data directories on "
            "all nodes, including this one"
        )
    silent = [v for v in status.voters if v != status.node_id and v not in answers]
    if not silent:
        return ""
    failed = [(node, address, why) for node, address, why in attempts if why and node in silent]
    return (
        f"waiting for controller{'s' if len(silent) > 1 else ''} {_names(silent)}: this node is "
        f"empty, and a new cluster is formed only when all controllers ({_names(status.voters)}) "
        "run, because any of them may have the data of an existing one"
    ) + (f". {_tried(failed)}" if failed else "")


def _names(ids: Iterable[int]) -> str:
    return ", ".join(map(str, ids))
