"""The sides of the comparison: each is a cluster, and the client that is used with it."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from dev.measure.etcd.programs import JsonProgram, PegelProgram, Program
from pegel.testing import LocalCluster


class Cluster(Protocol):
    """``addresses`` are those of etcd's JSON interface, by node."""

    @property
    def addresses(self) -> Mapping[int, str]: ...

    async def leader(self) -> int: ...

    def kill(self, node_id: int) -> None: ...

    def restart(self, *node_ids: int) -> None: ...


class PegelCluster(LocalCluster):
    """Three nodes with the settings that ``pegel up`` has by default."""

    @property
    def addresses(self) -> Mapping[int, str]:
        """See ``Cluster``."""
        return {node_id: node.http for node_id, node in self.nodes.items()}

    async def leader(self) -> int:
        """Every change goes through the active controller."""
        return self.active_controller()


@dataclass(frozen=True, slots=True)
class Side:
    """``bootstrap``: use Pegel's client; by default, the JSON interface."""

    name: str
    cluster: Cluster
    bootstrap: str = ""

    def program(self, number: int, without: int = 0) -> Program:
        """Programs are spread over the nodes, except the one that is about to be killed."""
        if self.bootstrap:
            return PegelProgram(self.bootstrap)
        nodes = [address for node, address in self.cluster.addresses.items() if node != without]
        return JsonProgram(nodes[number % len(nodes)])

    def owner(self, lock: str, ttl: int) -> list[str]:
        """The command of a process that takes a lock, says so, and keeps it."""
        address = self.bootstrap or next(iter(self.cluster.addresses.values()))
        kind = "pegel" if self.bootstrap else "json"
        return [sys.executable, "-m", "dev.measure.etcd.owner", kind, address, lock, str(ttl)]
