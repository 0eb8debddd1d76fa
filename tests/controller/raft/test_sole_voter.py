"""One voter continues a log whose majority is permanently lost."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest

from pegel.runtime.disks.disk import RealDisk
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import HardState, Snapshot
from pegel_controller.raft.sole_voter import LogEnd, continue_alone, log_end
from pegel_controller.raft.voters import Membership
from pegel_controller.raft.wal import WriteAheadLog


@pytest.mark.parametrize("voters", [(1, 2), (1, 2, 3), (1, 2, 3, 4, 5)])
@pytest.mark.parametrize("compacted", [False, True])
def test_it_leads_at_once_with_its_whole_log(
    tmp_path: Path, voters: tuple[int, ...], compacted: bool
) -> None:
    log = WriteAheadLog(RealDisk(), str(tmp_path), 1 << 20)
    log.recover()
    members = Membership(voters, (), tuple(bytes([v]) * 16 for v in voters), b"l" * 16)
    entries = [
        Entry(1, 1, EntryKind.MEMBERSHIP, members.encode()),
        Entry(2, 1, EntryKind.COMMAND, b"a"),
        Entry(3, 2, EntryKind.COMMAND, b"never committed"),
    ]
    log.append(None, entries, HardState(4, 3, 2, bytes([1]) * 16), sync=True)
    if compacted:
        log.save_snapshot(Snapshot(2, 1, members, b"state"))
    found = log.recover()
    assert log_end(found) == LogEnd(2, 3, voters)
    continue_alone(log, found, 1, Random(0))
    log.close()

    found = WriteAheadLog(RealDisk(), str(tmp_path), 1 << 20).recover()
    assert log_end(found) == LogEnd(5, 4, (1,))
    node = RaftNode(
        1,
        voters,
        Random(0),
        RaftOptions(),
        0.0,
        hard_state=found.hard_state,
        snapshot=found.snapshot,
        entries=found.entries,
    )
    assert (node.role, node.term, node.log.commit_index) == ("leader", 6, 4)
    assert node.membership.log_id == members.log_id
    assert node.membership.directory_of(1) == bytes([1]) * 16
    assert node.propose(b"b", 0.0) == 6
    while ready := node.ready():
        node.on_persisted(ready, 0.0)
    assert node.log.commit_index == 6


def test_an_empty_log_has_no_end(tmp_path: Path) -> None:
    assert log_end(WriteAheadLog(RealDisk(), str(tmp_path), 1 << 20).recover()) is None
