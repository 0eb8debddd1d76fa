"""Entries that are not urgent go to the followers that a quorum needs, and to the others later."""

from __future__ import annotations

from random import Random

from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState
from pegel_controller.raft.timeouts import ElectionTimeouts
from tests.controller.raft.wire import Wire

NOW = 10.0
INTERVAL = RaftOptions().spare_interval


def exchange(wire: Wire, peer: int, now: float = NOW, leader: int = 1) -> None:
    while any(m[:2] == (leader, peer) for m in wire.sent):
        wire.deliver(leader, peer, now)
        if any(m[:2] == (peer, leader) for m in wire.sent):
            wire.deliver(peer, leader, now)


def propose(wire: Wire, now: float = NOW, *, is_urgent: bool = False) -> list[int]:
    """The followers that are sent the entry at once."""
    wire.nodes[1].propose(b"x", now, is_urgent=is_urgent)
    wire.pump()
    return [to for _, to, _ in wire.sent]


def with_spare(spare: int) -> Wire:
    """Node 1 leads, and has just sent an entry to both; ``spare`` was the slower one."""
    wire = Wire(lambda _: HardState(1, None, 0))
    wire.tick(1, NOW)
    for _ in range(3):
        for peer in (5 - spare, spare):
            exchange(wire, peer)
    wire.tick(1, NOW)
    for peer in (5 - spare, spare):
        exchange(wire, peer)
    assert propose(wire) == [2, 3], "after a pause, nobody has to wait"
    for peer in (5 - spare, spare):
        exchange(wire, peer)
    return wire


def test_the_slower_follower_gets_a_batch_later_even_if_nothing_follows() -> None:
    wire = with_spare(3)
    leader = wire.nodes[1]
    for _ in range(3):
        assert propose(wire) == [2]
        assert leader.log.commit_index < leader.log.last_index
        exchange(wire, 2)
        assert leader.log.commit_index == leader.log.last_index
    assert leader.next_deadline() == NOW + INTERVAL
    wire.tick(1, NOW + INTERVAL)
    assert [(to, len(m.entries)) for _, to, m in wire.sent if m.entries] == [(3, 3)]
    assert leader.next_deadline() > NOW + INTERVAL


def test_an_urgent_entry_goes_to_all_at_once_with_those_before_it() -> None:
    wire = with_spare(3)
    propose(wire)
    exchange(wire, 2)
    assert propose(wire, is_urgent=True) == [2, 3]
    exchange(wire, 3)
    assert wire.nodes[1].log.commit_index == wire.nodes[1].log.last_index


def test_an_urgent_entry_does_not_wait_for_one_that_follows_it() -> None:
    wire = with_spare(3)
    wire.nodes[1].propose(b"urgent", NOW)
    assert propose(wire) == [2, 3]


def test_the_spare_follower_takes_the_place_of_one_that_stalls() -> None:
    wire = with_spare(3)
    leader, later = wire.nodes[1], NOW + INTERVAL
    propose(wire)
    wire.tick(1, later)
    wire.lose(1, 2)
    exchange(wire, 3, later)
    assert leader.log.commit_index == leader.log.last_index
    assert propose(wire, later) == [3]


def test_the_leader_hands_over_to_a_spare_follower_without_waiting() -> None:
    wire = with_spare(3)
    propose(wire)
    wire.nodes[1].transfer_leadership(3, NOW)
    wire.pump()
    exchange(wire, 3)
    assert wire.nodes[3].is_leader


def test_a_candidate_that_lacks_entries_does_not_delay_the_election() -> None:
    """Its turn is first, because of its id."""
    wire = with_spare(2)
    propose(wire)
    exchange(wire, 3)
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
