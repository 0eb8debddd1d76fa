"""What a Raft node keeps on disk: a segmented write-ahead log and one snapshot.

One stream of checksummed records (``wal_format``) contains entries, truncations and hard states. So
one sync covers them all, and they reach the disk in the order in which they were decided. Each
segment starts with the hard state at that time, so that older segments can be deleted.

A separate file contains the directory's id. The file is ignored if there is no log, so a directory
that loses its log also loses its id. Another file says how far the log is synced (``synced_end``).

All methods block; the runner calls them on its disk queues.
"""

from __future__ import annotations

import logging
import re
import struct
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum

import msgpack

from pegel.runtime.checksum import crc32c
from pegel.runtime.disks.disk import Disk, File
from pegel.runtime.disks.retry import lacks_room
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.ready import HardState, Snapshot
from pegel_controller.raft.synced_end import Position, SyncedEnd
from pegel_controller.raft.voters import NO_DIRECTORY, Membership
from pegel_controller.raft.wal_format import frame, scan

_log = logging.getLogger("pegel.controller")

DIRECTORY_FILE = "directory.id"
_SEGMENT_SUFFIX = ".wal"
_SNAPSHOT_SUFFIX = ".snapshot"
_FORMAT_VERSION = 1
# The fields are the magic bytes, the CRC-32C of everything after the checksum, the index and the
# term.
_SNAPSHOT_HEADER = struct.Struct(">4sIQQ")
_SNAPSHOT_MAGIC = b"PGS1"
_MISSING_FILE = f"a {_SNAPSHOT_SUFFIX} or {_SEGMENT_SUFFIX} file is missing or incomplete"


class _LostEndError(RaftError):
    """The log ends before the position up to which it was synced."""


class RecordKind(IntEnum):
    """The first element of a log record. The numbers are stored in the files."""

    ENTRY = 0
    HARD_STATE = 1
    TRUNCATE = 2
    SEGMENT = 3
    COMPACTED = 4  # a leader's snapshot replaced everything up to this index


@dataclass(slots=True)
class Recovered:
    """The state with which a restarted node begins. All of this state is durable."""

    hard_state: HardState = field(default_factory=lambda: HardState(is_new=None))
    snapshot: Snapshot | None = None
    entries: list[Entry] = field(default_factory=list)
    # Whether the log was copied from a running node, and has not caught up since.
    is_copy: bool = False


class WriteAheadLog:
    """The files of one Raft node in ``directory``.

    There must be only one writer, because this class is not thread-safe.
    """

    def __init__(self, disk: Disk, directory: str, segment_bytes: int) -> None:
        self._disk = disk
        self._directory = directory
        self._segment_bytes = segment_bytes
        self._file: File | None = None
        self._size = 0
        self._number = 0
        self._hard_state = HardState()
        self._synced_end = SyncedEnd(disk, directory)
        # This maps each segment's number to its highest entry index, which determines when the
        # segment can be deleted.
        self._last_indexes: dict[int, int] = {}

    def recover(self, *, is_alone: bool = False) -> Recovered:
        """Read the stored state, and open the log for appending.

        If a crash has left an incomplete write at the end of the log (a torn tail), it is cut off.

        ``is_alone`` means that the settings name no other voter. If the log names none either, a
        copy of a running node's directory may lack its end, because no election depends on it.

        Raises:
            RaftError: there is damage other than a torn tail. The message gives its location, and
                says what to do.
        """
        try:
            return self._recover(is_alone)
        except RaftError as error:
            self.close()
            raise RaftError(f"{error}. {self._advice(error)}") from None

    def _advice(self, error: RaftError) -> str:
        advice = (
            f"While the other controllers run, move {self._directory} away and start this node "
            "again: it copies the metadata from them, and gets its vote back. Restore this node's "
            "`raft` directory from a backup only if no other controller has the metadata, and "
            "then run `pegel cluster quorum recover --restored --execute` before you start it"
        )
        if isinstance(error, _LostEndError):
            advice += (
                ". If the directory was copied from a running node, or if you have no backup, "
                f"delete {self._synced_end.path} to accept the loss"
            )
        elif self._synced_end.is_copy():
            advice = (
                "This directory is a copy. If you still have the original, stop its node, and copy "
                f"it again into an empty directory. {advice}"
            )
        return advice

    def _recover(self, is_alone: bool) -> Recovered:
        self._disk.make_directories(self._directory)
        names = self._disk.list_directory(self._directory)
        found = Recovered(snapshot=self._newest_snapshot(names))
        numbers = [int(n.removesuffix(_SEGMENT_SUFFIX)) for n in _numbered(names, _SEGMENT_SUFFIX)]
        if numbers and numbers != list(range(numbers[0], numbers[-1] + 1)):
            missing = min(set(range(numbers[0], numbers[-1])).difference(numbers))
            raise RaftError(f"the metadata log lacks a segment: {self._segment_path(missing)}")
        if numbers or found.snapshot is not None:
            synced = self._synced_end.read()
            if is_alone and self._is_short_copy(numbers, synced, found.snapshot):
                _log.warning(
                    "%s was copied from a running node: the last changes of the metadata are lost",
                    self._directory,
                )
                synced = Position(0, 0)
            if synced.segment > max(numbers, default=0):
                path = self._segment_path(synced.segment)
                raise _LostEndError(f"the metadata log has lost its end: {path} is missing")
        else:
            synced = Position(0, 0)
            self._synced_end.remove()
        entries: list[Entry] = []
        for number in numbers:
            self._recover_segment(number, number == numbers[-1], entries, found, synced)
        found.entries = _behind_snapshot(entries, found.snapshot, self._directory)
        dropped = bool(entries) and not found.entries
        last = found.entries[-1].index if found.entries else 0
        last = max(last, found.snapshot.index if found.snapshot else 0)
        if found.hard_state.commit_index > last:
            raise RaftError(
                f"{self._directory}: entries up to {found.hard_state.commit_index} were committed, "
                f"but the log ends at {last}; {_MISSING_FILE}"
            )
        if numbers:
            found.hard_state = replace(found.hard_state, directory=self._read_directory())
        if found.hard_state.is_new is None:
            is_empty = not (found.entries or found.snapshot)
            found.hard_state = replace(found.hard_state, is_new=is_empty)
        self._hard_state = found.hard_state
        if not numbers:
            self._start_segment(1)
        if found.snapshot is not None and dropped:
            # The log does not continue past the snapshot, and may even end before it. That happens
            # if a leader's snapshot was saved and the node crashed before the log recorded the
            # snapshot. It also happens if this node took a snapshot of entries that were applied
            # but not yet synced.
            index = found.snapshot.index
            self.append(index + 1, (), None, sync=True, compacted=index)
        # Remove any snapshot file that a crash has left half-written.
        for name in _numbered(names, f"{_SNAPSHOT_SUFFIX}.tmp"):
            self._remove(self._path(name))
        found.is_copy = self._synced_end.begin(synced)
        return found

    def accept_copy(self) -> None:
        """Note that a copied log has everything that the original had acknowledged."""
        self._synced_end.accept_copy()

    def _is_short_copy(
        self, numbers: Sequence[int], synced: Position, snapshot: Snapshot | None
    ) -> bool:
        """Whether this is a copy of a sole voter's log, taken before the copy of ``synced_end``."""
        if not numbers or not self._synced_end.is_copy():
            return False
        found, entries, size = Recovered(), list[Entry](), 0
        for number in numbers:
            path = self._segment_path(number)
            data = self._disk.read_file(path)
            _replay_all(
                scan(data, path, last_segment=number == numbers[-1])[0], path, entries, found
            )
            size = len(data)
        memberships = [snapshot.membership] if snapshot else []
        memberships += [
            Membership.decode(e.data) for e in entries if e.kind == EntryKind.MEMBERSHIP
        ]
        is_sole_voter = not memberships or len(memberships[-1].voters) == 1
        return is_sole_voter and Position(numbers[-1], size) < synced

    def _remove(self, path: str) -> bool:
        """Remove a file that is no longer needed. If that fails, the next snapshot tries again."""
        try:
            self._disk.remove(path)
        except FileNotFoundError:
            pass
        except OSError as error:
            _log.warning("an old file of the metadata log cannot be removed yet: %s", error)
            return False
        return True

    def append(
        self,
        truncate_from: int | None,
        entries: Sequence[Entry],
        hard_state: HardState | None,
        *,
        sync: bool,
        compacted: int | None = None,
    ) -> None:
        """Write the truncation, the entries and the hard state, in this order.

        If ``sync`` is true, one sync covers them all.

        After a temporary ``OSError`` (``pegel.runtime.disks.retry``), the log is unchanged and the
        call can be repeated. After any other error, the log is unusable.

        ``compacted`` is the index of a leader's snapshot that is already saved and replaces all
        entries up to that index. Recovery must ignore those entries, because the stored log may be
        shorter than the snapshot or contradict it.
        """
        if self._size >= self._segment_bytes:
            self._roll()
        assert self._file is not None, "recover() first"
        records: list[list[object]] = []
        if truncate_from is not None:
            records.append([RecordKind.TRUNCATE, truncate_from])
        if compacted is not None:
            records.append([RecordKind.COMPACTED, compacted])
        records += [[RecordKind.ENTRY, e.index, e.term, e.kind, e.data] for e in entries]
        if hard_state is not None:
            if hard_state.directory != self._hard_state.directory:
                self._disk.write_file(
                    self._path(DIRECTORY_FILE), hard_state.directory.hex().encode()
                )
            self._hard_state = hard_state
            records.append([RecordKind.HARD_STATE, *_packed(hard_state)])
        framed = [frame(bytes(msgpack.packb(record))) for record in records]
        self._file.append(framed)
        self._size += sum(map(len, framed))
        if entries:
            known = self._last_indexes.get(self._number, 0)
            self._last_indexes[self._number] = max(known, entries[-1].index)
        if sync:
            self._file.sync()
            self._synced_end.write(Position(self._number, self._size))

    def save_snapshot(self, snapshot: Snapshot) -> None:
        """Make ``snapshot`` durable, then drop older ones.

        This does not touch the log. Another thread may therefore write to the log meanwhile, or
        save a snapshot with another index.
        """
        crc = crc32c(struct.pack(">QQ", snapshot.index, snapshot.term))
        head = snapshot.head()
        crc = crc32c(snapshot.data, crc32c(head, crc))
        header = _SNAPSHOT_HEADER.pack(_SNAPSHOT_MAGIC, crc, snapshot.index, snapshot.term)
        name = f"{snapshot.index:020d}{_SNAPSHOT_SUFFIX}"
        # Unlike ``+``, ``join`` releases the GIL while it copies.
        self._disk.write_file(self._path(name), b"".join((header, head, snapshot.data)))
        for other in _numbered(self._disk.list_directory(self._directory), _SNAPSHOT_SUFFIX):
            if other < name:
                self._remove(self._path(other))

    def compact(self, index: int) -> None:
        """Remove the segments whose entries are all covered by a durable snapshot at ``index``."""
        for number in sorted(self._last_indexes):
            if number == self._number or self._last_indexes[number] > index:
                # Stop at the first segment that is still needed, so that the remaining segments
                # have no gaps.
                break
            if not self._remove(self._segment_path(number)):
                break
            del self._last_indexes[number]

    def close(self) -> None:
        self._synced_end.close()
        if self._file is not None:
            self._file.sync()
            self._file.close()
            self._file = None

    def _read_directory(self) -> bytes:
        """Return the directory's id.

        The id is empty if its file is damaged, or if a release without ids wrote the log.
        """
        path = self._path(DIRECTORY_FILE)
        if not self._disk.exists(path):
            return b""
        try:
            found = bytes.fromhex(self._disk.read_file(path).decode())
        except ValueError:
            return b""
        return found if len(found) == len(NO_DIRECTORY) else b""

    def _path(self, name: str) -> str:
        return f"{self._directory}/{name}"

    def _segment_path(self, number: int) -> str:
        return self._path(f"{number:020d}{_SEGMENT_SUFFIX}")

    def _roll(self) -> None:
        assert self._file is not None
        full = self._file
        full.sync()
        self._start_segment(self._number + 1)
        full.close()

    def _start_segment(self, number: int) -> None:
        """Begin a new segment. If this fails, the previous segment remains the current one."""
        record = [RecordKind.SEGMENT, _FORMAT_VERSION, *_packed(self._hard_state)]
        header = frame(bytes(msgpack.packb(record)))
        file = self._disk.open(self._segment_path(number), create=True)
        try:
            file.truncate(0)  # an earlier attempt may have left bytes
            file.append([header])
            file.sync()
            self._disk.sync_directory(self._directory)
        except BaseException:
            file.close()
            raise
        self._file, self._number, self._size = file, number, len(header)
        self._last_indexes[number] = 0

    def _recover_segment(
        self, number: int, last: bool, entries: list[Entry], found: Recovered, synced: Position
    ) -> None:
        path = self._segment_path(number)
        data = self._disk.read_file(path)
        payloads, size = scan(data, path, last_segment=last)
        if number == synced.segment and size < synced.size:
            raise _LostEndError(
                f"the metadata log has lost its end: {path} is damaged at offset {size}, but "
                f"{synced.size} bytes were synced"
            )
        if not payloads and not last:
            raise RaftError(f"the metadata log's {path} is empty")
        self._last_indexes[number] = _replay_all(payloads, path, entries, found)
        if last:
            # Write the segment again, because the data just read may exist only in the page cache.
            # The process may have been killed before its sync, or the sync may have failed. Another
            # sync would not be enough: after a failed sync, Linux marks the unwritten pages as
            # clean.
            self._rewrite(path, data[:size])
            self._file = self._disk.open(path)
            self._number, self._size = number, size
            if not payloads:  # the crash came before the segment's first record
                self._hard_state = found.hard_state
                self._file.close()
                self._start_segment(number)

    def _rewrite(self, path: str, data: bytes) -> None:
        try:
            self._disk.write_file(path, data)
        except OSError as error:
            if not lacks_room(error):
                raise
            # There is no room for a copy, so overwrite the file in place. The bytes are the same,
            # so a crash during this write does no more harm than a crash before it.
            file = self._disk.open(path)
            try:
                file.truncate(len(data))
                file.write_at(0, data)
                file.sync()
            finally:
                file.close()

    def _newest_snapshot(self, names: Sequence[str]) -> Snapshot | None:
        snapshots = _numbered(names, _SNAPSHOT_SUFFIX)
        if not snapshots:
            return None
        path = self._path(snapshots[-1])
        data = self._disk.read_file(path)
        if len(data) < _SNAPSHOT_HEADER.size:
            raise RaftError(f"{path} is truncated at {len(data)} bytes")
        magic, crc, index, term = _SNAPSHOT_HEADER.unpack_from(data)
        body = data[_SNAPSHOT_HEADER.size :]
        # Snapshots are written to a temporary file and then renamed, so a wrong checksum indicates
        # damage rather than a torn write. Never fall back to an older snapshot.
        if magic != _SNAPSHOT_MAGIC or crc32c(body, crc32c(data[8:24])) != crc:
            raise RaftError(f"{path} is damaged: its checksum does not match")
        return Snapshot.decode(index, term, body)


def _numbered(names: Sequence[str], suffix: str) -> list[str]:
    """Return the log's own files with this suffix, in order, without those like ``._NAME``."""
    return sorted(name for name in names if re.fullmatch(r"[0-9]{20}" + re.escape(suffix), name))


def _replay_all(
    payloads: Sequence[bytes], path: str, entries: list[Entry], found: Recovered
) -> int:
    """Apply the records of one segment, and return the highest index that the log has reached."""
    highest = 0
    for payload in payloads:
        try:
            _replay(msgpack.unpackb(payload), entries, found)
        except RaftError as error:
            raise RaftError(f"{path}: {error}") from None
        except Exception as error:  # the checksum is right, so this is not a torn write
            raise RaftError(f"{path} has a record that cannot be decoded: {error!r}") from None
        if entries:
            highest = max(highest, entries[-1].index)
    return highest


def _replay(record: list[object], entries: list[Entry], found: Recovered) -> None:
    """Apply one log record to the state that has been recovered so far."""
    match record:
        case [RecordKind.ENTRY, int(index), int(term), int(kind), bytes(data), *_]:
            _cut(entries, index)
            if entries and entries[-1].index != index - 1:
                raise RaftError(f"entry {index} follows entry {entries[-1].index}")
            entries.append(Entry(index, term, EntryKind(kind), data))
        case [RecordKind.HARD_STATE, int(term), (int() | None) as vote, int(commit), *later]:
            is_new, knows_cluster = _flags(later)
            found.hard_state = HardState(
                term, vote, commit, is_new=is_new, knows_cluster=knows_cluster
            )
        case [RecordKind.TRUNCATE, int(index), *_]:
            _cut(entries, index)
        case [RecordKind.COMPACTED, int(index), *_]:
            entries[:] = [entry for entry in entries if entry.index > index]
        case [RecordKind.SEGMENT, int(version), *state]:
            if version != _FORMAT_VERSION:
                raise RaftError(f"format version {version} is unknown to this release")
            _replay([RecordKind.HARD_STATE, *state], entries, found)
        case _:
            raise RaftError(f"an unknown record {record!r:.80}")


def _packed(state: HardState) -> list[object]:
    """Return the items of the record that stores a hard state.

    Earlier releases read only the first three or four items.
    """
    return [state.term, state.vote, state.commit_index, state.is_new, state.knows_cluster]


def _flags(later: list[object]) -> tuple[bool | None, bool]:
    """Read ``is_new`` and ``knows_cluster``, which are missing in the logs of earlier releases."""
    is_new = later[0] if later and isinstance(later[0], bool) else None
    return is_new, len(later) > 1 and later[1] is True


def _cut(entries: list[Entry], index: int) -> None:
    """Drop the entries from ``index`` on."""
    if entries and entries[-1].index >= index:
        del entries[max(0, index - entries[0].index) :]


def _behind_snapshot(
    entries: list[Entry], snapshot: Snapshot | None, directory: str
) -> list[Entry]:
    """Return the entries after the snapshot, or none if the log contradicts the snapshot.

    Such a contradiction arises if the node crashed after a leader's snapshot was saved, but before
    the log was truncated.
    """
    if not entries:
        return []
    first, start = entries[0].index, (snapshot.index if snapshot else 0) + 1
    if first > start:
        raise RaftError(f"{directory}: entries {start} to {first - 1} are missing; {_MISSING_FILE}")
    if snapshot is not None:
        if entries[-1].index < snapshot.index:
            return []
        if first <= snapshot.index and entries[snapshot.index - first].term != snapshot.term:
            return []
    return entries[start - first :]
