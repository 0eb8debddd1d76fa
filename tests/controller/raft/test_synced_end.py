"""Recovery tells a write that a crash has interrupted from the loss of what was synced."""

from __future__ import annotations

import pytest

from dev.support.memory_disk import MemoryDisk
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.ready import Membership, Snapshot
from pegel_controller.raft.wal import WriteAheadLog

SEGMENT, NOTE = f"/raft/{1:020d}.wal", "/raft/synced-end"
ENTRIES = [Entry(index, 1, EntryKind.COMMAND, b"change") for index in (1, 2, 3)]


def recover(disk):
    return WriteAheadLog(disk, "/raft", 1 << 20).recover()


def written(*, synced):
    """Return a disk with ``ENTRIES``, of which so many are synced, and the size of those."""
    disk = MemoryDisk()
    log = WriteAheadLog(disk, "/raft", 1 << 20)
    log.recover()
    log.append(None, ENTRIES[:synced], None, sync=True)
    size = len(disk.read_file(SEGMENT))
    log.append(None, ENTRIES[synced:], None, sync=False)
    return disk, log, size


def test_a_cut_is_refused_only_if_it_removes_synced_bytes():
    disk, _, synced = written(synced=2)
    whole = disk.read_file(SEGMENT)
    for size in range(len(whole)):
        disk.write_file(SEGMENT, whole[:size])
        if size >= synced:
            assert recover(disk).entries == ENTRIES[:2]
            continue
        with pytest.raises(RaftError, match=f"has lost its end: {SEGMENT}"):
            recover(disk)
        assert disk.read_file(SEGMENT) == whole[:size]


def test_an_operator_can_accept_the_loss():
    disk, _, _ = written(synced=3)
    disk.write_file(SEGMENT, disk.read_file(SEGMENT)[:-1] + b"?")
    with pytest.raises(RaftError, match=f"delete {NOTE} to accept the loss"):
        recover(disk)
    disk.remove(NOTE)
    assert recover(disk).entries == ENTRIES[:2]


def test_a_snapshot_does_not_hide_that_the_only_segment_is_missing():
    disk, log, _ = written(synced=3)
    log.save_snapshot(Snapshot(1, 1, Membership((1,)), b"state"))
    disk.remove(SEGMENT)
    with pytest.raises(RaftError, match=f"{SEGMENT} is missing"):
        recover(disk)


def test_a_new_log_is_not_measured_by_the_note_of_an_earlier_one():
    disk, _, _ = written(synced=3)
    disk.remove(SEGMENT)
    for _ in range(2):
        assert recover(disk).hard_state.is_new


def test_a_note_that_is_behind_the_log_is_harmless():
    """A power failure leaves such a note, and so does an earlier release."""
    disk, log, _ = written(synced=1)
    log.close()
    assert recover(disk).entries == ENTRIES


def copy_with_a_later_note(voters):
    disk, log, _ = written(synced=3)
    members = Entry(4, 1, EntryKind.MEMBERSHIP, Membership(voters).encode())
    log.append(None, [members], None, sync=True)
    early = disk.read_file(SEGMENT)
    log.append(None, [Entry(5, 1, EntryKind.COMMAND, b"later")], None, sync=True)
    disk.write_file(SEGMENT, early)
    with pytest.raises(RaftError, match="has lost its end"):  # The note is still the original.
        WriteAheadLog(disk, "/raft", 1 << 20).recover(is_alone=True)
    disk.write_file(NOTE, disk.read_file(NOTE))
    return disk


def test_only_a_sole_voter_accepts_a_copy_that_lacks_its_end():
    for voters, is_alone in ((1,), False), ((1, 2, 3), True):
        log = WriteAheadLog(copy_with_a_later_note(voters), "/raft", 1 << 20)
        with pytest.raises(RaftError, match="has lost its end"):
            log.recover(is_alone=is_alone)
    log = WriteAheadLog(copy_with_a_later_note((1,)), "/raft", 1 << 20)
    assert len(log.recover(is_alone=True).entries) == 4


@pytest.mark.parametrize("is_accepted", [False, True])
def test_a_copy_stays_one_until_it_is_accepted_and_its_end_stays_guarded(is_accepted):
    disk, _, _ = written(synced=3)
    disk.write_file(NOTE, disk.read_file(NOTE))
    log = WriteAheadLog(disk, "/raft", 1 << 20)
    assert log.recover().is_copy
    if is_accepted:
        log.accept_copy()
        disk.crash()
    whole = disk.read_file(SEGMENT)
    disk.write_file(SEGMENT, whole[:-1])
    with pytest.raises(RaftError, match="has lost its end"):
        recover(disk)
    disk.write_file(SEGMENT, whole)
    assert recover(disk).is_copy != is_accepted
