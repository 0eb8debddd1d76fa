"""Checks that enough controllers still have the metadata log, before ``pegel up`` starts a cluster.

The loss of a single disk needs no action: its node follows without a vote until it has the log
again. If too many are lost, no leader could ever be elected, so an error is better than waiting.
"""

from __future__ import annotations

import shlex
from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING

import click

from pegel.runtime.disks.disk import RealDisk
from pegel_deploy.local_cluster.layout import Layout
from pegel_deploy.local_cluster.raft_files import read_raft

if TYPE_CHECKING:
    from pegel_controller.raft.sole_voter import LogEnd


def require_majority(directory: Path, layout: Layout) -> None:
    """Raises click.ClickException if the nodes that still have the metadata log are no majority."""
    from pegel_controller.raft.quorum import remembering_size

    controllers = [i for i, place in sorted(layout.nodes.items()) if place.is_controller]
    lost = {i for i in controllers if _has_forgotten(directory / f"node-{i}")}
    logs = [directory / f"node-{i}" / "raft" for i in controllers]
    logs = [log for log in logs if any(log.glob("*.wal"))]
    if not logs and not any(_belongs(directory / f"node-{i}") for i in layout.nodes):
        return  # the cluster has never been active
    furthest, end = _furthest(logs)
    voters = (end and end.voters) or [i for i in controllers if i not in layout.joining]
    lost &= set(voters)
    left = len(voters) - len(lost)
    if lost and left < remembering_size(len(voters)):
        names = ", ".join(f"node-{i}" for i in sorted(lost))
        help_ = "Restore them from a backup, or start a new cluster in another --data-dir"
        if furthest is not None:
            config = shlex.quote(str(furthest.parent / "server.properties"))
            help_ = (
                "Restore them from a backup or, if they are permanently lost, continue without "
                f"them: pegel cluster quorum recover --config {config}"
            )
        raise click.ClickException(
            f"{names} in {directory}: the metadata log (raft) is missing, and {left} out of "
            f"{len(voters)} voters is not enough. {help_}"
        )


def _belongs(home: Path) -> bool:
    """Whether the node's broker was part of a cluster."""
    from pegel_broker.membership.log_id_file import has_joined

    return has_joined(RealDisk(), str(home / "log"))


def _has_forgotten(home: Path) -> bool:
    """Whether the controller's log has been lost.

    A node that never ran has no log either. But it has a properties file, and its broker has not
    joined a cluster.
    """
    if any((home / "raft").glob("*.wal")):
        return False
    return _belongs(home) or not (home / "server.properties").exists()


def _furthest(logs: Collection[Path]) -> tuple[Path | None, LogEnd | None]:
    """The most advanced log, and where it ends; None for both if no log has an entry."""
    from pegel_controller.raft.sole_voter import log_end

    ends = [
        (end.term, end.index, path, end)
        for path in logs
        if (found := read_raft(path)) is not None and (end := log_end(found)) is not None
    ]
    return max(ends)[2:] if ends else (None, None)
