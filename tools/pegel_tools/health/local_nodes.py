"""The nodes of a `pegel up` in this directory: the commands for those that do not vote."""

from __future__ import annotations

import json
import shlex
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path

from pegel.runtime.disks.disk import RealDisk
from pegel.runtime.networks.free_ports import HOST

DATA_DIR = "pegel-data"


@dataclass(frozen=True, slots=True)
class LocalNodes:
    """``roles`` and ``votes_at`` (the controller's port) are by node id.

    ``joining``: nodes that were added as voters, but that the other controllers may not know yet.
    """

    roles: Mapping[int, str]
    votes_at: Mapping[int, int]
    joining: Collection[int] = ()
    directory: Path = Path(DATA_DIR)

    def pid(self, node_id: int) -> int | None:
        """The process that has locked the node's directory; None if the node is not running."""
        return RealDisk().lock_holder(str(self.directory / f"node-{node_id}" / "node.lock")) or None

    def start(self, node_id: int) -> str:
        """The command that starts a node again, or "" if unknown."""
        file = self._properties(node_id)
        if node_id not in self.roles or not file.exists():
            return ""
        return f"pegel server --config {shlex.quote(str(file))}"

    def resume_or_start(self, node_id: int) -> str:
        """Like ``start``, but a silent node that still has a process cannot be started."""
        pid = self.pid(node_id) if node_id in self.roles else None
        if pid is None:
            return self.start(node_id)
        return f"kill -CONT {pid} (if node {node_id} is paused; its process still exists)"

    def way_back(self, node_id: int) -> str:
        """Like ``resume_or_start``; if the node's files are gone, says how to create them again."""
        command = self.resume_or_start(node_id)
        if command or node_id not in self.roles:
            return command
        return f"restart `pegel up`: it creates node {node_id} again"

    def yet_to_vote(self, voters: Collection[int], alive: Collection[int] = ()) -> list[str]:
        """ID@HOST:PORT of nodes added as voters, and of those ``alive`` that could vote."""
        return [
            f"{i}@{HOST}:{port}"
            for i, port in sorted(self.votes_at.items())
            if "controller" in self.roles[i]
            and i not in voters
            and (i in self.joining or i in alive)
            and self._properties(i).exists()
        ]

    def _properties(self, node_id: int) -> Path:
        return self.directory / f"node-{node_id}" / "server.properties"


NOWHERE = LocalNodes({}, {})


def how_to_vote(node: str) -> str:
    """A line for ``node`` (ID@HOST:PORT), which was added to vote but is not a voter yet."""
    node_id = node.partition("@")[0]
    return f"give node {node_id} its vote with: pegel cluster quorum add {node}"


def local_nodes(cluster_id: str, directory: Path = Path(DATA_DIR)) -> LocalNodes:
    """``NOWHERE`` if the cluster is not the one in this directory."""
    try:
        saved = json.loads((directory / "cluster.json").read_text())
        if saved["cluster_id"] != cluster_id:
            return NOWHERE
        ports = {int(i): int(controller) for i, (_, controller, _) in saved["ports"].items()}
        roles = {i: str(saved["roles"][str(i)]) for i in ports}
        return LocalNodes(roles, ports, [int(i) for i in saved.get("joining", [])], directory)
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return NOWHERE
