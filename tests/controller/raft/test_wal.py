"""The write-ahead log after crashes, torn writes and corruption, with real files."""

from __future__ import annotations

import errno
from pathlib import Path

import pytest

from dev.support.disk_habits import DiskWithHabits, Habit
from dev.support.memory_disk import MemoryDisk
from pegel.runtime.disks.disk import RealDisk
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.ready import HardState, Membership, Snapshot
from pegel_controller.raft.wal import Recovered, WriteAheadLog

DISK = RealDisk()


def _entry(index: int, term: int, size: int = 10) -> Entry:
    return Entry(index, term, EntryKind.COMMAND, bytes([index % 251]) * size)


def _open(path: Path, segment_bytes: int = 1 << 20) -> tuple[WriteAheadLog, Recovered]:
    log = WriteAheadLog(DISK, str(path), segment_bytes)
    return log, log.recover()


def _segments(path: Path) -> list[Path]:
    return sorted(path.glob("*.wal"))


def test_written_entries_are_read_back(tmp_path: Path) -> None:
    log, found = _open(tmp_path)
    assert found == Recovered(HardState(is_new=True))
    log.append(None, [_entry(1, 1), _entry(2, 1), _entry(3, 1)], HardState(1, 2, 1), sync=True)
    log.append(2, [_entry(2, 3)], HardState(3, None, 1), sync=True)
    log.close()
    _, found = _open(tmp_path)
    assert found.entries == [_entry(1, 1), _entry(2, 3)]
    assert found.hard_state == HardState(3, None, 1)


def test_creating_a_segment_is_retried_after_an_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Everything was written except the sync of the directory, which could not be opened."""
    log, _ = _open(tmp_path, segment_bytes=1)
    log.append(None, [_entry(1, 1)], HardState(1, 1, 0), sync=True)

    def no_files(_path: str) -> None:
        raise OSError(errno.EMFILE, "Too many open files")

    with monkeypatch.context() as short_of_files:
        short_of_files.setattr(DISK, "sync_directory", no_files)
        with pytest.raises(OSError, match="Too many open files"):
            log.append(None, [_entry(2, 1)], None, sync=True)
    log.append(None, [_entry(2, 1)], None, sync=True)
    log.close()
    assert _open(tmp_path)[1].entries == [_entry(1, 1), _entry(2, 1)]


def test_a_truncation_without_new_entries_is_durable(tmp_path: Path) -> None:
    log, _ = _open(tmp_path)
    log.append(None, [_entry(1, 1), _entry(2, 1)], None, sync=True)
    log.append(2, [], HardState(2), sync=True)
    log.close()
    assert _open(tmp_path)[1].entries == [_entry(1, 1)]


@pytest.mark.parametrize("batches", [2])
def test_a_torn_end_is_truncated_to_the_last_complete_record(tmp_path: Path, batches: int) -> None:
    origin = tmp_path / "origin"
    log, _ = _open(origin)
    sizes, states = [], []
    for i in range(1, batches + 3):
        log.append(None, [_entry(i, 1)], HardState(1, 1, i - 1), sync=True)
        sizes.append(_segments(origin)[0].stat().st_size)
        states.append(i)
    log.close()
    data = _segments(origin)[0].read_bytes()
    for cut in range(sizes[-1 - batches], len(data) + 1):
        torn = tmp_path / f"cut-{cut}"
        torn.mkdir()
        (torn / _segments(origin)[0].name).write_bytes(data[:cut])
        again, found = _open(torn)
        whole = max(i for i, size in zip(states, sizes, strict=True) if size <= cut)
        # The entry may be complete although the following hard state is torn.
        assert len(found.entries) in {whole, whole + 1}
        assert found.entries == [_entry(i, 1) for i in range(1, len(found.entries) + 1)]
        assert found.hard_state.commit_index <= len(found.entries)
        following = len(found.entries) + 1
        again.append(None, [_entry(following, 1)], None, sync=True)
        again.close()
        assert len(_open(torn)[1].entries) == following


def test_corruption_in_the_middle_is_reported_with_file_and_offset(tmp_path: Path) -> None:
    log, _ = _open(tmp_path)
    for i in range(1, 6):
        log.append(None, [_entry(i, 1)], None, sync=True)
    log.close()
    path = _segments(tmp_path)[0]
    whole = path.read_bytes()
    header = len(whole) - 5 * (len(whole) - 20) // 5
    for at in range(header, len(whole) - 40):
        damaged = bytearray(whole)
        damaged[at] ^= 0x10
        path.write_bytes(damaged)
        with pytest.raises(RaftError, match=rf"{path.name} is damaged at offset \d+"):
            _open(tmp_path)
        assert path.read_bytes() == bytes(damaged), "a refused log is left as it is"


def test_segments_are_rolled_and_deleted_once_a_snapshot_covers_them(tmp_path: Path) -> None:
    log, _ = _open(tmp_path, segment_bytes=200)
    for i in range(1, 31):
        log.append(None, [_entry(i, 1)], HardState(1, None, i), sync=True)
    assert len(_segments(tmp_path)) > 3
    snapshot = Snapshot(20, 1, Membership((1, 2, 3)), b"state")
    log.save_snapshot(snapshot)
    log.compact(20)
    log.close()
    again, found = _open(tmp_path, segment_bytes=200)
    assert found.snapshot == snapshot
    assert found.entries == [_entry(i, 1) for i in range(21, 31)]
    assert found.hard_state == HardState(1, None, 30)
    again.save_snapshot(Snapshot(25, 1, Membership((1,)), b"later"))
    again.close()
    assert len(list(tmp_path.glob("*.snapshot"))) == 1
    assert _open(tmp_path)[1].entries[0].index == 26


def test_a_missing_segment_is_an_error(tmp_path: Path) -> None:
    log, _ = _open(tmp_path, segment_bytes=100)
    for i in range(1, 20):
        log.append(None, [_entry(i, 1)], None, sync=True)
    log.close()
    _segments(tmp_path)[1].unlink()
    with pytest.raises(RaftError, match="lacks a segment"):
        _open(tmp_path)


def test_a_corrupt_snapshot_is_an_error_and_nothing_is_deleted(tmp_path: Path) -> None:
    log, _ = _open(tmp_path)
    log.append(None, [_entry(1, 1)], HardState(1, None, 1), sync=True)
    log.save_snapshot(Snapshot(1, 1, Membership((1,)), b"state" * 100))
    log.close()
    path = next(tmp_path.glob("*.snapshot"))
    whole = path.read_bytes()
    for at in (0, 5, 9, 17, 30, len(whole) - 1):
        damaged = bytearray(whole)
        damaged[at] ^= 1
        path.write_bytes(damaged)
        with pytest.raises(RaftError, match="damaged"):
            _open(tmp_path)
    assert path.exists()
    assert len(_segments(tmp_path)) == 1


def test_a_log_that_contradicts_an_installed_snapshot_is_dropped(tmp_path: Path) -> None:
    log, _ = _open(tmp_path)
    log.append(None, [_entry(i, 1) for i in range(1, 9)], HardState(1), sync=True)
    # The crash happens here: the leader's snapshot is saved, but the log has yet to be truncated.
    log.save_snapshot(Snapshot(5, 2, Membership((1, 2, 3)), b"leader's"))
    log.close()
    assert _open(tmp_path)[1].entries == []


@pytest.mark.parametrize(("last", "committed"), [(1, 5), (1, 2), (0, 1)])
def test_a_commit_index_beyond_the_log_is_an_error(
    tmp_path: Path, last: int, committed: int
) -> None:
    log, _ = _open(tmp_path)
    entries = [_entry(index, 1) for index in range(1, last + 1)]
    log.append(None, entries, HardState(1, None, committed), sync=True)
    log.close()
    with pytest.raises(RaftError, match="were committed"):
        _open(tmp_path)


def test_a_log_shorter_than_its_snapshot_continues_after_it(tmp_path: Path) -> None:
    """Entries that other nodes have are applied, and may be in a snapshot, before the own log
    has them."""
    log, _ = _open(tmp_path)
    for index in (20, 30):  # a leader's snapshot, which the log knows, and an own one
        log.save_snapshot(Snapshot(index, 2, Membership((1, 2, 3)), b"state"))
        if index == 20:
            log.append(21, [], HardState(2, None, 20), sync=True, compacted=20)
    log.close()
    log, found = _open(tmp_path)
    assert not found.entries
    log.append(None, [_entry(31, 2)], HardState(2, None, 31), sync=True)
    log.close()
    assert _open(tmp_path)[1].entries == [_entry(31, 2)]


def test_entries_after_a_leaders_snapshot_can_be_compacted(tmp_path: Path) -> None:
    """The log knows the snapshot at 2; the next entry was deleted with its segment."""
    log, _ = _open(tmp_path, segment_bytes=60)
    log.append(None, [_entry(i, 1) for i in (1, 2, 3)], HardState(1), sync=True)
    log.save_snapshot(Snapshot(2, 1, Membership((1, 2, 3)), b"leader's"))
    log.append(None, [], HardState(1, None, 2), sync=True, compacted=2)
    log.save_snapshot(Snapshot(3, 1, Membership((1, 2, 3)), b"own"))
    log.compact(3)
    log.append(None, [_entry(4, 1)], HardState(1, None, 4), sync=True)
    log.close()
    assert _open(tmp_path)[1].entries == [_entry(4, 1)]


def test_entries_after_an_installed_snapshot_survive_a_restart(tmp_path: Path) -> None:
    """The log ends before the snapshot, reaches it with other terms, or continues after it."""
    for last, truncate, kept in ((3, 21, []), (30, 21, []), (22, None, [21, 22])):
        path = tmp_path / str(last)
        log, _ = _open(path)
        term = 2 if kept else 1
        log.append(None, [_entry(i, term) for i in range(1, last + 1)], HardState(1), sync=True)
        log.save_snapshot(Snapshot(20, 2, Membership((1, 2, 3)), b"leader's"))
        log.append(truncate, [], HardState(2, None, 20), sync=True, compacted=20)
        log.compact(20)
        first = 21 + len(kept)
        log.append(None, [_entry(first, 2)], HardState(2, None, first), sync=True)
        log.close()
        found = _open(path)[1]
        assert [e.index for e in found.entries] == [*kept, first]
        assert found.hard_state == HardState(2, None, first)


def test_a_crash_before_the_log_records_a_snapshot_is_repaired(tmp_path: Path) -> None:
    for last in (3, 30):
        path = tmp_path / str(last)
        log, _ = _open(path)
        log.append(None, [_entry(i, 1) for i in range(1, last + 1)], HardState(1), sync=True)
        log.save_snapshot(Snapshot(20, 2, Membership((1, 2, 3)), b"leader's"))
        log.close()  # the crash: the log does not know the snapshot
        log, found = _open(path)
        assert found.entries == []
        log.append(None, [_entry(21, 2)], HardState(2, None, 21), sync=True)
        log.close()
        assert [e.index for e in _open(path)[1].entries] == [21]


def test_the_initial_state_of_a_restarted_node_is_durable() -> None:
    """A killed process leaves its last writes only in the page cache: its successor must sync
    them before it relies on them."""
    disk = MemoryDisk()
    killed = WriteAheadLog(disk, "/raft", 1 << 20)
    killed.recover()
    killed.append(None, [_entry(1, 1)], HardState(1, 2, 0), sync=True)
    killed.append(None, [_entry(2, 1)], HardState(2, 3, 0), sync=False)
    found = WriteAheadLog(disk, "/raft", 1 << 20).recover()
    assert [e.index for e in found.entries] == [1, 2]
    disk.crash()
    assert WriteAheadLog(disk, "/raft", 1 << 20).recover() == found


def test_a_snapshot_that_a_crash_has_cut_short_is_removed(tmp_path: Path) -> None:
    _open(tmp_path)[0].close()
    (tmp_path / f"{7:020d}.snapshot.tmp").write_bytes(b"PGS1")
    log, found = _open(tmp_path)
    log.close()
    assert (found.snapshot, [*tmp_path.glob("*.tmp")]) == (None, [])


def _reopened(disk: MemoryDisk) -> tuple[WriteAheadLog, Recovered]:
    """With a segment for each append."""
    log = WriteAheadLog(disk, "/wal", 1)
    return log, log.recover()


@pytest.mark.parametrize("restarts", [False, True])
def test_exactly_the_covered_segments_are_removed(restarts: bool) -> None:
    log, _ = _reopened(disk := MemoryDisk())
    for first in 1, 4, 7:
        log.append(None, [_entry(first + n, 1) for n in range(3)], None, sync=True)
    if restarts:
        log, _ = _reopened(disk)
    for index, left in (0, 3), (2, 3), (3, 2), (5, 2), (9, 1):
        log.compact(index)
        assert sum(name.endswith(".wal") for name in disk.list_directory("/wal")) == left
    with pytest.raises(RaftError):  # there is no snapshot in their place
        _reopened(disk)


@pytest.mark.parametrize("flag", [False, True])
def test_a_vote_outlasts_its_segment_and_a_crash_in_the_next(flag: bool) -> None:
    log, _ = _reopened(disk := MemoryDisk())
    state = HardState(3, 2, 0, is_new=flag, knows_cluster=not flag)
    log.append(None, [], state, sync=True)
    disk.write_file(f"/wal/{3:020d}.wal", b"")
    log, _ = _reopened(disk)
    log.compact(0)
    assert _reopened(disk)[1] == Recovered(state)


def test_a_gap_between_entries_is_an_error() -> None:
    log, _ = _reopened(disk := MemoryDisk())
    log.append(None, [_entry(1, 1), _entry(3, 1)], None, sync=True)
    with pytest.raises(RaftError, match=r"2\.wal"):
        _reopened(disk)


def test_foreign_files_and_refused_removals_do_no_harm() -> None:
    disk = DiskWithHabits(Habit.COMPANIONS, Habit.SCANNED)
    log = WriteAheadLog(disk, "/raft", 1)
    log.recover()
    for index in range(1, 6):
        log.append(None, [Entry(index, 1, EntryKind.COMMAND, b"change")], None, sync=True)
        log.save_snapshot(Snapshot(index, 1, Membership((1,)), b"state"))
        log.compact(index)
        log.close()
        disk.between_runs()
        log = WriteAheadLog(disk, "/raft", 1)
        assert log.recover().snapshot.index == index
    assert not disk.exists(f"/raft/{1:020d}.wal")
    assert not disk.exists(f"/raft/{1:020d}.snapshot")
    assert disk.exists(f"/raft/._{1:020d}.snapshot")
