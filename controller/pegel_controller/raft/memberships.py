"""The memberships in a log: the newest one applies as soon as it is appended (section 4.1).

This module is pure.
"""

from __future__ import annotations

from collections.abc import Sequence

from pegel_controller.raft.log_view import Entry, EntryKind
from pegel_controller.raft.ready import Snapshot
from pegel_controller.raft.voters import Membership


class Memberships:
    """The memberships in the log, each with its log index.

    ``newest`` is the last membership in the log, committed or not. ``newest_index`` is its index.
    """

    def __init__(self, index: int, first: Membership) -> None:
        # The memberships with their indexes, in log order. The list is never empty.
        self._known: list[tuple[int, Membership]] = [(index, first)]
        self.newest_index, self.newest = index, first

    def copy(self) -> Memberships:
        twin = Memberships(self.newest_index, self.newest)
        twin._known = list(self._known)
        return twin

    def deciding(self, commit_index: int) -> tuple[Membership, ...]:
        """Return the memberships in which an election or a commit needs a quorum.

        The result always includes the newest membership. If that membership changed the number of
        voters from two to three, from three to two, or from two to one, the result also includes
        the previous membership until the change is known to be committed (see ``quorum.py``).
        """
        if self.newest_index > commit_index:
            before = self.at(self.newest_index - 1)
            sizes = len(before.voters), len(self.newest.voters)
            # A change from one voter to two needs no second quorum, because the single voter
            # already has every committed entry.
            if sizes in {(2, 3), (3, 2), (2, 1)}:
                return self.newest, before
        return (self.newest,)

    def at(self, index: int) -> Membership:
        """The membership that applies at ``index``."""
        return next(membership for start, membership in reversed(self._known) if start <= index)

    def on_appended(self, entries: Sequence[Entry]) -> None:
        found = [entry for entry in entries if entry.kind is EntryKind.MEMBERSHIP]
        if found:
            self._known += [(entry.index, Membership.decode(entry.data)) for entry in found]
            self.newest_index, self.newest = self._known[-1]

    def on_truncated(self, index: int) -> None:
        """Drop the memberships from ``index`` on, because the log now ends before that index."""
        while len(self._known) > 1 and self._known[-1][0] >= index:
            self._known.pop()
        self.newest_index, self.newest = self._known[-1]

    def on_snapshot(self, snapshot: Snapshot) -> None:
        later = [item for item in self._known if item[0] > snapshot.index]
        self._known = [(snapshot.index, snapshot.membership), *later]
        self.newest_index, self.newest = self._known[-1]
