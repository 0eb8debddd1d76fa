"""A local cluster in which a test can inject disk, network and clock faults."""

from __future__ import annotations

from pegel.testing.cluster import ClusterError, LocalCluster
from pegel.testing.switches import DiskState, Switches


class BreakableCluster(LocalCluster):
    """A ``LocalCluster`` with fault injection, which needs no privileges.

    ::

        with BreakableCluster() as cluster:
            leader = cluster.leader_of("orders", 0)
            cluster.hang_disk(leader)
            ...
            cluster.heal(leader)

    Clients still reach every broker: only links between nodes can be cut. Faults persist when a
    node is restarted.
    """

    _node_options = ("--breakable",)

    def fill_disk(self, node_id: int) -> None:
        """Reject every write to the node's disk, as if it were full."""
        self._set_disk(node_id, DiskState.IS_FULL)

    def hang_disk(self, node_id: int) -> None:
        """Block writes, syncs, and reads that miss the page cache, until the disk is healed."""
        self._set_disk(node_id, DiskState.HANGS)

    def cut(self, one: int, other: int) -> None:
        """Cut the link between two nodes: nothing gets through, and neither side is notified."""
        self._set_link(one, other, None)

    def slow(self, one: int, other: int, seconds: float) -> None:
        """Delay all traffic between two nodes by ``seconds`` each way. Raises ValueError."""
        self._set_link(one, other, seconds)

    def set_clock(self, node_id: int, seconds_ahead: float) -> None:
        """Set a node's wall clock ahead by this much: negative sets it back, 0 corrects it."""
        switches = self._switches(node_id)
        switches.clock_ahead_ms = round(seconds_ahead * 1000)
        switches.close()

    def heal_disk(self, node_id: int) -> None:
        """Make the disk work again, with free space."""
        self._set_disk(node_id, DiskState.WORKS)

    def heal_link(self, one: int, other: int) -> None:
        """Restore the link; data that was held back is delivered first."""
        self._set_link(one, other, 0.0)

    def heal(self, *node_ids: int) -> None:
        """Heal the disks, clocks and links of these nodes, or of all nodes if none is given."""
        for node_id in node_ids or self.nodes:
            self.heal_disk(node_id)
            self.set_clock(node_id, 0)
            for other in self.nodes:
                if other != node_id:
                    self.heal_link(node_id, other)

    def _set_disk(self, node_id: int, state: DiskState) -> None:
        switches = self._switches(node_id)
        switches.disk = state
        switches.close()

    def _set_link(self, one: int, other: int, seconds: float | None) -> None:
        if one == other:
            raise ClusterError(f"there is no link from node {one} to itself")
        for source, target in ((one, other), (other, one)):
            switches, node = self._switches(source), self.nodes[target]
            try:
                for address in filter(None, (node.client, node.controller)):
                    switches.set_delay_to(int(address.rpartition(":")[2]), seconds)
            finally:
                switches.close()

    def _switches(self, node_id: int) -> Switches:
        if node_id not in self.nodes:
            raise ClusterError(
                f"there is no node {node_id}; the nodes are {', '.join(map(str, self.nodes))}"
            )
        return Switches(self.nodes[node_id].data_dir)
