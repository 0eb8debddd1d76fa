"""Who takes over from a leader that is known to be dead, if the first in turn lacks entries."""

from __future__ import annotations

from random import Random

from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState
from pegel_controller.raft.timeouts import ElectionTimeouts
from tests.controller.raft.wire import Wire

NOW = 10.0


def exchange(wire: Wire, peer: int, now: float = NOW, leader: int = 1) -> None:
    while any(m[:2] == (leader, peer) for m in wire.sent):
        wire.deliver(leader, peer, now)
        if any(m[:2] == (peer, leader) for m in wire.sent):
            wire.deliver(peer, leader, now)


def with_node_2_behind() -> Wire:
    """Node 1 leads; its last entry has reached only node 3."""
    wire = Wire(lambda _: HardState(1, None, 0))
    wire.tick(1, NOW)
    for _ in range(3):
        for peer in (3, 2):
            exchange(wire, peer)
    wire.nodes[1].propose(b"x", NOW)
    wire.pump()
    exchange(wire, 3)
    wire.sent.clear()
    return wire


def test_a_candidate_that_lacks_entries_does_not_delay_the_election() -> None:
    """Its turn is first, because of its id."""
    wire = with_node_2_behind()
    died = NOW + 1.0  # long after both have started
    for peer in (2, 3):
        wire.nodes[peer].on_peer_lost(1, died)
    now = wire.nodes[2].next_deadline()
    wire.tick(2, now)
    wire.deliver(2, 3, now)
    wire.deliver(3, 2, now)
    now = wire.nodes[3].next_deadline()
    assert now < died + RaftOptions().peer_lost_stagger
    wire.tick(3, now)
    exchange(wire, 2, now, leader=3)
    assert wire.nodes[3].is_leader


def test_voters_that_refuse_such_a_candidate_keep_their_order() -> None:
    options = RaftOptions()
    timeouts = ElectionTimeouts(options, Random(0))
    first, second, third = (timeouts.on_leader_lost(rank, NOW) for rank in range(3))
    moved = [timeouts.on_candidate_behind(deadline, first) for deadline in (second, third)]
    assert moved[0] < first + options.peer_lost_delay_max
    assert moved[1] - moved[0] > options.peer_lost_stagger / 2
