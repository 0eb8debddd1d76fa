"""A leader's lease: while it is valid nobody else is elected, however late messages arrive."""

from __future__ import annotations

from copy import deepcopy
from random import Random

import pytest

from pegel_controller.raft.messages import VoteRequest
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState
from tests.controller.raft.wire import Wire


def test_a_late_response_does_not_make_a_voter_forget_its_leader() -> None:
    """The response to an old pre-vote has a higher term, and the candidate of that term asks
    next."""
    wire = Wire(lambda _: HardState(1, None, 0))
    leader, voter, rival = (wire.nodes[i] for i in (1, 2, 3))
    wire.form(1, 2, 10.0)
    for _ in range(2):
        for peer in (2, 3):
            wire.deliver(1, peer, 10.0)
            wire.deliver(peer, 1, 10.0)
    wire.sent.clear()
    assert leader.log.last_index == voter.log.last_index == rival.log.last_index == 1
    now = 10.895
    wire.tick(2, now)
    asked = [m for m in wire.sent if m[:2] == (2, 3)]  # the pre-vote with the late response
    wire.lose(2, 3)
    wire.tick(3, now)
    wire.deliver(3, 2, now)
    wire.deliver(2, 3, now)
    assert rival.role == "candidate"
    vote = [m for m in wire.sent if m[:2] == (3, 2)]
    assert [type(m[2]) for m in vote] == [VoteRequest]
    wire.lose(3, 2)
    wire.tick(1, now)  # a heartbeat of the leader reaches the voter, which responds
    wire.deliver(1, 2, now)
    wire.deliver(2, 1, now)
    assert leader.lease_valid(now + 0.1)
    wire.sent += asked
    wire.deliver(2, 3, now)
    wire.deliver(3, 2, now)
    wire.sent += vote
    wire.deliver(3, 2, now + 0.01)
    if any(m[:2] == (2, 3) for m in wire.sent):  # a vote
        wire.deliver(2, 3, now + 0.02)
    assert not (rival.role == "leader" and leader.lease_valid(now + 0.1))


def test_reads_do_not_keep_a_leader_that_no_voter_answers() -> None:
    """Each read starts a round, here just before the heartbeat that would notice the silence."""
    wire = Wire(lambda _: HardState(1, None, 0))
    leader, now = wire.nodes[1], 10.0
    wire.form(1, 2, now)
    for _ in range(8):
        now += RaftOptions().heartbeat_interval
        if leader.role == "leader":
            leader.read_index(now - 0.0001)
            wire.pump()
        wire.tick(1, now)
    assert leader.role != "leader"


def test_a_copy_of_the_leader_gets_no_vote_during_the_lease():
    """A campaign under the leader's id does not prove that the leader has stepped down."""
    wire = Wire(lambda _: HardState(1, None, 0))
    leader, now = wire.nodes[1], 10.0
    wire.tick(1, now)
    wire.deliver_among((1, 2, 3), now)
    clone = deepcopy(leader)
    clone.step_down(now)
    for _ in range(5):
        now += 0.25
        wire.tick(1, now)
        wire.deliver_among((1, 2, 3), now)

    wire.nodes[1] = clone
    wire.tick(1, now)
    assert any(isinstance(message, VoteRequest) for _, _, message in wire.sent)
    wire.deliver_among((1, 2), now)

    assert leader.lease_valid(now)
    assert clone.role != "leader"


class _Soonest(Random):
    def uniform(self, a: float, _: float) -> float:
        return a


@pytest.mark.parametrize("rate", [1.0, 1.02, 1.049])
def test_a_lease_ends_first_by_slower_clocks_too(rate: float) -> None:
    """``rate``: that of the voters' clocks, compared with the leader's."""
    wire = Wire(lambda _: HardState(1, None, 0))
    for node_id, rng in (2, _Soonest()), (3, Random(3)):
        state = HardState(1, None, 0)
        wire.nodes[node_id] = RaftNode(
            node_id, (1, 2, 3), rng, RaftOptions(), 0.0, hard_state=state
        )

    leader, rival = wire.nodes[1], wire.nodes[2]
    for now in (10.0, 10.2):  # the election, and the last heartbeat that arrives
        wire.tick(1, now)
        wire.deliver_among((1, 2, 3), now)
    assert leader.lease_valid(10.7)
    elapsed = 0.0
    while rival.role != "leader":
        elapsed += 0.001
        wire.tick(2, 10.2 + elapsed * rate)
        wire.deliver_among((2, 3), 10.2 + elapsed * rate)
    assert elapsed < 0.61
    assert not leader.lease_valid(10.2 + elapsed)
