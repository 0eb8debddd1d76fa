"""Votes of a server whose directory is not the one that the voter set names.

Candidates with a log older than directory ids cannot ask for a certain directory: there the server
itself must refuse.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

import pytest

from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.messages import VoteRequest, VoteResponse
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState
from pegel_controller.raft.voters import Membership
from tests.controller.raft.wire import Wire

A, B, C, NEW = (bytes([n]) * 16 for n in (1, 2, 3, 9))
LATER = 10.0  # seconds after the start; no leader has been heard


def _server(
    directory: bytes, entries: Sequence[Entry] = (), vote: int | None = None, *, may_form: bool
) -> RaftNode:
    hard = HardState(1 if vote or entries else 0, vote, 0, directory, is_new=not entries)
    return RaftNode(
        2,
        (1, 2, 3),
        Random(1),
        RaftOptions(),
        0.0,
        hard_state=hard,
        entries=entries,
        may_form=may_form,
    )


def _is_voted_for(node: RaftNode, request: VoteRequest) -> bool:
    node.step(3, request, LATER)
    ready = node.ready()
    assert ready is not None
    (answer,) = [e.message for e in (*ready.messages, *ready.messages_after_sync)]
    assert isinstance(answer, VoteResponse)
    return answer.granted


def _of_an_older_log(term: int = 9) -> VoteRequest:
    return VoteRequest(term, 40, 1, pre_vote=False, transfer=False, directory=b"", is_formed=True)


def test_an_empty_directory_that_has_voted_and_was_restarted() -> None:
    """It may vote as a server without memory: that does not give it one."""
    assert not _is_voted_for(_server(NEW, vote=1, may_form=False), _of_an_older_log())


def test_an_empty_directory_that_learns_late_how_the_cluster_was_formed() -> None:
    node = _server(NEW, may_form=True)
    assert not _is_voted_for(node, _of_an_older_log(3))
    forming = VoteRequest(4, 0, 0, pre_vote=False, transfer=False, directory=b"", is_formed=False)
    assert not _is_voted_for(node, forming)
    assert not _is_voted_for(node, _of_an_older_log(5))


def test_an_empty_directory_that_knew_of_a_cluster_remembers_it_after_a_restart() -> None:
    """Together with another server that lost its disk, it would form a second cluster."""
    node = _server(NEW, may_form=True)
    node.step(3, _of_an_older_log(), LATER)
    ready = node.ready()
    assert ready is not None
    assert ready.hard_state is not None
    assert ready.must_sync
    again = RaftNode(2, (1, 2, 3), Random(1), RaftOptions(), 0.0, hard_state=ready.hard_state)
    again.tick(LATER)
    assert again.role == "follower"
    forming = VoteRequest(12, 0, 0, pre_vote=False, transfer=False, directory=b"", is_formed=False)
    assert not _is_voted_for(again, forming)


@pytest.mark.parametrize(("directory", "votes"), [(B, True), (NEW, False)])
def test_a_server_whose_log_names_another_directory(directory: bytes, votes: bool) -> None:
    """It was restored from an old copy, or has followed for a while."""
    named = Membership((1, 2, 3), directories=(A, B, C))
    log = [Entry(1, 1, EntryKind.MEMBERSHIP, named.encode())]
    assert _is_voted_for(_server(directory, log, may_form=False), _of_an_older_log()) is votes


@pytest.mark.parametrize(("directory", "commits"), [(A, 2), (NEW, 0)])
def test_only_a_voter_can_say_what_is_committed(directory: bytes, commits: int) -> None:
    """A cluster formed again with the same ids has other entries with the same terms."""
    named = Membership((1, 2, 3), directories=(A, B, C))
    log = [Entry(1, 1, EntryKind.MEMBERSHIP, named.encode()), Entry(2, 1, EntryKind.COMMAND, b"x")]
    node = _server(B, log, may_form=False)
    node.tick(LATER)
    assert node.role == "precandidate"
    node.step(1, VoteResponse(1, False, True, directory, True, 2, 1), LATER)
    assert node.log.commit_index == commits


def _formed_by_two() -> tuple[Wire, float]:
    """The third server has not heard of the leader yet."""
    wire = Wire(lambda n: HardState(0, None, 0, (A, B, C)[n - 1], is_new=True))
    now = 10.0
    wire.form(1, 2, now)
    while wire.sent:
        wire.lose(1, 3)
        wire.deliver(1, 2, now)
        wire.deliver(2, 1, now)
    assert wire.nodes[1].membership.directories == (A, B, b"")
    return wire, now + 0.05


def test_a_leader_that_dies_at_once_can_be_replaced_by_a_voter_that_did_not_elect_it() -> None:
    """Its directory is named as soon as it answers, not with the next heartbeat."""
    wire, now = _formed_by_two()
    wire.tick(1, now)  # the first heartbeat that reaches the third server
    while wire.sent:
        sender, to, _ = wire.sent[0]
        wire.deliver(sender, to, now)
    now += 5
    wire.tick(3, now)
    for _ in range(2):
        wire.deliver(3, 2, now)
        wire.deliver(2, 3, now)
    assert wire.nodes[3].role == "leader"


def test_an_empty_directory_gets_the_vote_only_once_it_has_caught_up() -> None:
    wire, now = _formed_by_two()
    leader = wire.nodes[1]
    wire.tick(1, now)
    wire.deliver(1, 3, now)
    leader.propose(b"more", now)
    wire.pump()
    wire.deliver(1, 2, now)
    wire.deliver(2, 1, now)
    assert leader.log.commit_index == leader.log.last_index
    wire.deliver(3, 1, now)  # it lacks the last entry
    assert leader.membership.directory_of(3) == b""
    while wire.sent:
        sender, to, _ = wire.sent[0]
        wire.deliver(sender, to, now)
    assert leader.membership.directory_of(3) == C
