"""Three nodes of the Raft core, whose messages a test delivers or loses."""

from __future__ import annotations

from collections.abc import Callable
from random import Random

from pegel_controller.raft.messages import Message
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState


class Wire:
    """Three nodes; messages wait until the test delivers them."""

    def __init__(self, hard_state: Callable[[int], HardState]) -> None:
        self.nodes = {
            i: RaftNode(i, (1, 2, 3), Random(i), RaftOptions(), 0.0, hard_state=hard_state(i))
            for i in (1, 2, 3)
        }
        self.sent: list[tuple[int, int, Message]] = []

    def pump(self) -> None:
        for node_id, node in self.nodes.items():
            while (ready := node.ready()) is not None:
                self.sent += [
                    (node_id, e.to, e.message)
                    for e in (*ready.messages, *ready.messages_after_sync)
                ]
                if ready.committed:
                    node.on_applied(ready.committed[-1].index)
                node.on_persisted(ready, node._now)

    def tick(self, node_id: int, now: float) -> None:
        self.nodes[node_id].tick(now)
        self.pump()

    def deliver(self, sender: int, to: int, now: float) -> None:
        """Delivers all messages between two nodes, in order."""
        found = [m for m in self.sent if m[:2] == (sender, to)]
        assert found
        self.sent = [m for m in self.sent if m[:2] != (sender, to)]
        for _, _, message in found:
            self.nodes[to].step(sender, message, now)
            self.pump()

    def deliver_among(self, nodes: tuple[int, ...], now: float) -> None:
        """Delivers the messages between these nodes, until they send no more."""
        while found := [m for m in self.sent if m[0] in nodes and m[1] in nodes]:
            self.deliver(*found[0][:2], now)

    def form(self, leader: int, voter: int, now: float) -> None:
        """All answer the pre-vote of ``leader``, as a new cluster needs; only ``voter`` votes."""
        (third,) = self.nodes.keys() - {leader, voter}
        self.tick(leader, now)
        for peer in (third, voter, voter):
            self.deliver(leader, peer, now)
            self.deliver(peer, leader, now)
        assert self.nodes[leader].role == "leader"

    def lose(self, sender: int, to: int) -> None:
        self.sent = [m for m in self.sent if m[:2] != (sender, to)]
