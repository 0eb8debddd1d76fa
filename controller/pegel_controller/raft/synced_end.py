"""A note of how far the write-ahead log is synced, in a file beside the log.

A log that has lost its end looks as if a crash had interrupted its last write. But this node may
have acknowledged the lost entries, and its vote could now elect a leader that lacks them. With the
note, recovery can tell the two cases apart.

The note is written after each sync of the log, and is not synced itself. So the note can be behind
the log, but never ahead. A missing or damaged note claims nothing. Earlier releases ignore the
file, which only leaves the note further behind.

In a copy of a running node's directory, the note can be ahead, because it was copied later. So the
note also has the identity of its own file, which shows whether it was copied.
"""

from __future__ import annotations

import struct
from contextlib import suppress
from typing import NamedTuple

from pegel.runtime.disk import Disk, File
from pegel_controller.raft.wal_format import first_payload, frame

FILE = "synced-end"
_POSITION = struct.Struct(">QQ")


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

    def read(self) -> Position:
        """Return the position up to which the log is known to have been synced."""
        payload = self._payload()
        return Position(*_POSITION.unpack_from(payload)) if payload else Position(0, 0)

    def is_copy(self) -> bool:
        """Whether this file is a copy: its identity differs from the one stored in the note."""
        identity = self._payload()[_POSITION.size :]
        return bool(identity) and identity != self._disk.identity(self.path).encode()

    def _payload(self) -> bytes:
        data = self._disk.read_file(self.path) if self._disk.exists(self.path) else b""
        return bytes(first_payload(data) or b"")

    def write(self, end: Position) -> None:
        """Note that the log is synced up to ``end``. After a failure, the note stays behind."""
        with suppress(OSError):
            if self._file is None:
                self._file = self._disk.open(self.path, create=True)
                self._identity = self._disk.identity(self.path).encode()
            self._file.write_at(0, frame(_POSITION.pack(*end) + self._identity))

    def remove(self) -> None:
        """Remove the note of an earlier log. The caller syncs the directory."""
        if self._disk.exists(self.path):
            self._disk.remove(self.path)

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None
