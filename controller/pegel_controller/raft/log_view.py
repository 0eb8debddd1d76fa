"""The log as the Raft core sees it: the entries in memory that follow a snapshot. Pure.

Indexes start at 1. Entries up to ``snapshot_index`` are compacted; only the term of the last of
them is still known. Committed entries must never be truncated, and any attempt to do so is an
error.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import field
from enum import IntEnum

from pegel.protocol.immutable import immutable
from pegel_controller.raft.errors import RaftError


class EntryKind(IntEnum):
    COMMAND = 0
    NO_OP = 1
    MEMBERSHIP = 2


@immutable
class Entry:
    index: int
    term: int
    kind: EntryKind
    # The data is left out of ``repr`` because it may contain a secret.
    data: bytes = field(repr=False)


class LogView:
    """The entries from ``first_index`` to ``last_index``. Their terms never decrease."""

    __slots__ = ("_entries", "commit_index", "last_index", "snapshot_index", "snapshot_term")

    def __init__(self, snapshot_index: int = 0, snapshot_term: int = 0) -> None:
        self._entries: list[Entry] = []
        self.snapshot_index = snapshot_index
        self.snapshot_term = snapshot_term
        # The commit index never decreases, and is at least ``snapshot_index``.
        self.commit_index = snapshot_index
        # This is always ``snapshot_index`` plus the number of entries. It is stored rather than
        # computed because it is read very often.
        self.last_index = snapshot_index

    @property
    def first_index(self) -> int:
        return self.snapshot_index + 1

    @property
    def last_term(self) -> int:
        return self._entries[-1].term if self._entries else self.snapshot_term

    def term_at(self, index: int) -> int | None:
        """The entry's term; None if it is compacted or does not exist yet."""
        if index == self.snapshot_index:
            return self.snapshot_term
        position = index - self.snapshot_index - 1
        return self._entries[position].term if 0 <= position < len(self._entries) else None

    def is_up_to_date(self, last_index: int, last_term: int) -> bool:
        """Whether a candidate's log is recent enough for a vote (Raft paper, section 5.4.1)."""
        return (last_term, last_index) >= (self.last_term, self.last_index)

    def append(self, entries: Sequence[Entry]) -> None:
        """Add entries after the last one."""
        for entry in entries:
            assert entry.index == self.last_index + 1
            assert entry.term >= self.last_term
            self._entries.append(entry)
            self.last_index = entry.index

    def merge(self, entries: Sequence[Entry]) -> tuple[int | None, Sequence[Entry]]:
        """Add a leader's entries. Truncate this log only if it conflicts with those entries.

        The caller must have checked that the logs match just before ``entries``. Truncating
        unconditionally would let a delayed, shorter message remove entries that this node has
        acknowledged. Returns the first truncated index (None if nothing was truncated) and the
        entries that were appended.

        Raises:
            RaftError: the leader contradicts a committed entry.
        """
        for position, entry in enumerate(entries):
            if entry.index <= self.snapshot_index:
                # This entry is already committed and compacted here, so it cannot conflict.
                continue
            known = self.term_at(entry.index)
            if known == entry.term:
                continue
            if known is not None:
                self.truncate_from(entry.index)
            self.append(entries[position:])
            return (entry.index if known is not None else None), entries[position:]
        return None, ()

    def truncate_from(self, index: int) -> None:
        """Drop the entries from ``index`` on. Raises RaftError if any of them is committed."""
        if index <= self.commit_index:
            raise RaftError(f"entry {index} is committed (up to {self.commit_index})")
        del self._entries[index - self.first_index :]
        self.last_index = min(self.last_index, index - 1)

    def conflict_hint(self, previous_index: int) -> tuple[int, int]:
        """Return the term and index that the leader should back off to after a mismatch.

        The hint lets the leader skip a whole term per round trip (Raft paper, section 5.3). If this
        log is too short, the returned term is 0, and the returned index is the one that follows the
        log's last entry.
        """
        term = self.term_at(previous_index)
        if term is None:
            return 0, min(self.last_index + 1, previous_index)
        index = previous_index
        while index > max(self.first_index, self.commit_index + 1):
            if self.term_at(index - 1) != term:
                break
            index -= 1
        return term, index

    def between(self, after: int, last: int) -> list[Entry]:
        """Return the entries whose index is greater than ``after`` and at most ``last``."""
        assert after + 1 >= self.first_index
        return self._entries[after + 1 - self.first_index : last + 1 - self.first_index]

    def slice(self, start: int, end: int, bytes_max: int) -> list[Entry]:
        """Return the entries from ``start`` to ``end`` that fit into ``bytes_max`` bytes.

        The first entry is returned even if it is larger than that.
        """
        chosen: list[Entry] = []
        size = 0
        for entry in self.between(start - 1, end):
            size += len(entry.data)
            if chosen and size > bytes_max:
                break
            chosen.append(entry)
        return chosen

    def commit_to(self, index: int) -> None:
        """Increase the commit index; it never decreases."""
        assert index <= self.last_index
        self.commit_index = max(self.commit_index, index)

    def compact(self, index: int) -> None:
        """Drop the entries up to ``index``, which are now in a snapshot."""
        assert self.snapshot_index <= index <= self.commit_index
        term = self.term_at(index)
        assert term is not None
        del self._entries[: index - self.snapshot_index]
        self.snapshot_index, self.snapshot_term = index, term

    def reset(self, index: int, term: int) -> None:
        """Empty the log, because a snapshot lies beyond the log's end or contradicts the log."""
        assert index > self.commit_index
        self._entries.clear()
        self.snapshot_index, self.snapshot_term, self.commit_index = index, term, index
        self.last_index = index
