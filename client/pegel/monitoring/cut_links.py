"""Which links between live nodes are cut, for ``pegel cluster health`` and the metrics. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Protocol


class Neighbour(Protocol):
    """A live node, and the live nodes that do not respond to it."""

    @property
    def node_id(self) -> int: ...

    @property
    def unreachable(self) -> tuple[int, ...]: ...


def cut_links(nodes: Iterable[Neighbour]) -> set[tuple[int, int]]:
    """Pairs of live nodes in which one gets no response from the other; smaller id first."""
    return {
        (min(node.node_id, other), max(node.node_id, other))
        for node in nodes
        for other in node.unreachable
    }
