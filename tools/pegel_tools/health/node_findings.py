"""What nodes report that only an operator can settle: clones, and records set aside. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from pathlib import PurePosixPath

from pegel.admin.types import NodeDescription
from pegel.runtime.plurals import counted
from pegel_tools.health.problem import Health, Problem


def second_process_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    return [
        Problem(
            Health.DEGRADED,
            f"a second process, on {node.second_process}, runs with the id of node {node.node_id}",
            "stop the one that is a copy, or give it its own node.id and an empty data directory",
            "second process",
            {"node": node.node_id, "host": node.second_process},
        )
        for node in nodes
        if node.second_process
    ]


def set_aside_problems(nodes: Sequence[NodeDescription]) -> list[Problem]:
    """Records that may have been acknowledged, but that the cluster does not serve."""
    found = []
    for node in nodes:
        if not node.set_aside:
            continue
        paths = [PurePosixPath(path) for path in node.set_aside]
        # A folder is called TOPIC-PARTITION.ID-stray.
        partitions = sorted({path.name.rpartition(".")[0] for path in paths})
        more = " and others" if node.set_aside_count > len(paths) else ""
        directory = str(paths[0].parent)
        text = (
            f"broker {node.node_id} has set aside records of {', '.join(partitions)}{more} "
            f"({counted(node.set_aside_count, 'folder')}): they may be the last copy"
        )
        command = (
            f"on its host, pegel backup salvage PLACE {shlex.quote(directory)}; restore what you "
            "need, then remove the folders that end in -stray"
        )
        about: dict[str, object] = {
            "broker": node.node_id,
            "partitions": partitions,
            "n": node.set_aside_count,
            "path": directory,
        }
        found.append(Problem(Health.DEGRADED, text, command, "set aside", about))
    return found
