"""The controller that a cluster began with: its settings name it as the only voter."""

from __future__ import annotations

from random import Random

from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState
from pegel_controller.raft.voters import Membership

OLD, NEW = b"o" * 16, b"n" * 16
OPTIONS = RaftOptions(forming_wait=0.3)


def _founder(*entries: Entry, knows_cluster: bool = False) -> RaftNode:
    hard = HardState(len(entries), directory=NEW, is_new=True, knows_cluster=knows_cluster)
    return RaftNode(1, [1], Random(1), OPTIONS, 0.0, hard_state=hard, entries=entries)


def test_it_forms_a_cluster_if_nobody_calls() -> None:
    node = _founder()
    assert (node.role, node.next_deadline()) == ("follower", 0.3)
    node.tick(0.3)
    assert node.role == "leader"


def test_a_call_of_an_existing_cluster_is_remembered_durably() -> None:
    node = _founder()
    node.on_cluster_exists(0.1)
    node.tick(60.0)
    ready = node.ready()
    assert node.role == "follower"
    assert ready.must_sync
    assert ready.hard_state.knows_cluster


def test_a_founder_that_has_copied_only_the_start_of_the_log_does_not_lead() -> None:
    alone = Membership((1,), directories=(OLD,))
    node = _founder(Entry(1, 1, EntryKind.MEMBERSHIP, alone.encode()), knows_cluster=True)
    node.tick(60.0)
    assert node.role == "follower"


def test_a_crash_during_the_first_write_does_not_keep_it_from_leading() -> None:
    node = _founder(Entry(1, 1, EntryKind.NO_OP, b""))
    node.tick(0.3)
    assert node.role == "leader"
