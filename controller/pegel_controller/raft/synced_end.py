"""A note of how far the write-ahead log is synced, in a file beside the log.

A log that has lost its end looks as if a crash had interrupted its last write. But this node may
have acknowledged the lost entries, and its vote could now elect a leader that lacks them. With the
note, recovery can tell the two cases apart.

The note is written after each sync of the log, and is not synced itself. So the note can be behind
the log, but never ahead. A missing or damaged note claims nothing. Earlier releases ignore the
file, which only leaves the note further behind.

In a copy of a running node's directory, the note can be ahead, because it was copied later. So the
note also has the identity of its own file, which shows whether it was copied. Any copy may lack
entries that the node acknowledged later, also the copy of a stopped node. A byte after the note
says whether the log is a copy that has yet to catch up.
"""

from __future__ import annotations

import struct
from contextlib import suppress
from typing import NamedTuple

from pegel.runtime.disks.disk import Disk, File
from pegel.runtime.disks.file_identity import is_copy
from pegel_controller.raft.wal_format import HEADER_SIZE, first_payload, frame

FILE = "synced-end"
_POSITION = struct.Struct(">QQ")
_RUNNING, _COPY = b"R", b"C"


class Position(NamedTuple):
    """A place in the log: the number of a segment, and a size in bytes within that segment."""

    segment: int
    size: int


class SyncedEnd:
    """Reads and writes the note for the log in ``directory``. All methods block."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self.path = f"{directory}/{FILE}"
        self._disk = disk
        self._file: File | None = None
        self._identity = b""
        self._end = Position(0, 0)
        self._state = _RUNNING

    def read(self) -> Position:
        """Return the position up to which the log is known to have been synced."""
        payload = self._payload()
        return Position(*_POSITION.unpack_from(payload)) if payload else Position(0, 0)

    def is_copy(self) -> bool:
        """Whether this file is a copy: its identity differs from the one stored in the note."""
        identity = self._payload()[_POSITION.size :].decode(errors="replace")
        disk, path = self._disk, self.path
        return bool(identity) and is_copy(
            identity, disk.identity(path), inodes_last=disk.has_lasting_inodes(path)
        )

    def begin(self, end: Position) -> bool:
        """Note that the node runs. Return whether the log is a copy that is yet to be accepted."""
        payload = self._payload()
        state = self._data()[HEADER_SIZE + len(payload) :][:1] if payload else b""
        self._state = _COPY if state == _COPY or self.is_copy() else _RUNNING
        self.write(end)
        return self._state == _COPY

    def accept_copy(self) -> None:
        """Sync this change, or a power cut would make the log a copy again."""
        self._state = _RUNNING
        self.write(self._end)
        if self._file is not None:
            with suppress(OSError):
                self._file.sync()

    def _data(self) -> bytes:
        return self._disk.read_file(self.path) if self._disk.exists(self.path) else b""

    def _payload(self) -> bytes:
        return bytes(first_payload(self._data()) or b"")

    def write(self, end: Position) -> None:
        """Note that the log is synced up to ``end``. After a failure, the note stays behind."""
        self._end = end
        with suppress(OSError):
            if self._file is None:
                self._file = self._disk.open(self.path, create=True)
                self._identity = self._disk.identity(self.path).encode()
            self._file.write_at(0, frame(_POSITION.pack(*end) + self._identity) + self._state)

    def remove(self) -> None:
        """Remove the note of an earlier log. The caller syncs the directory."""
        if self._disk.exists(self.path):
            self._disk.remove(self.path)

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None
