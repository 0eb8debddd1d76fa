"""Effects that wait for the next Ready, and what earlier Readys contained. Pure."""

from __future__ import annotations

from pegel_controller.raft.log_view import Entry, EntryKind, LogView
from pegel_controller.raft.ready import Envelope, HardState, ReadResult, Ready, Snapshot

# The maximum number of entries to apply in one Ready. The limit is needed because a server that
# restarts or catches up has thousands of entries to apply, and has to answer heartbeats in between.
COMMITTED_MAX = 200


class Outbox:
    """Collects effects for the next Ready.

    Messages in the list ``now`` may be sent at once. Messages in the list ``after_sync`` must wait
    until the Ready is durable.
    """

    def __init__(self, hard: HardState, last_index: int, applied_index: int) -> None:
        self.now: list[Envelope] = []
        self.after_sync: list[Envelope] = []
        self.reads: list[ReadResult] = []
        self._snapshot: Snapshot | None = None
        self._truncate_from: int | None = None
        # These attributes record what has already been handed out in a ``Ready``: the last entry to
        # persist, the last entry to apply, and the latest ``HardState``.
        self._entries_to = last_index
        self._applied_to = applied_index
        self._hard = hard

    def on_truncated(self, index: int) -> None:
        """Note that the log now ends before ``index``.

        The stored log has to be truncated only if an earlier Ready included the entry at ``index``.
        """
        if index <= self._entries_to:
            known = self._truncate_from
            self._truncate_from = index if known is None else min(known, index)
            self._entries_to = index - 1

    def on_installed(self, snapshot: Snapshot, *, keeps_suffix: bool) -> None:
        """Note that a leader's ``snapshot`` was installed.

        If ``keeps_suffix`` is true, the entries after the snapshot are kept. Otherwise the snapshot
        replaces the whole log.
        """
        if not keeps_suffix:
            self._truncate_from = snapshot.index + 1
        self._snapshot = snapshot
        self._entries_to = max(self._entries_to, snapshot.index)
        self._applied_to = snapshot.index

    def take(
        self,
        term: int,
        vote: int | None,
        directory: bytes,
        log: LogView,
        *,
        is_new: bool,
        knows_cluster: bool,
    ) -> Ready | None:
        """All effects since the last call; None if there are none."""
        handed, last, commit = self._hard, log.last_index, log.commit_index
        entries = _between(log, self._entries_to, last) if last > self._entries_to else ()
        unapplied = _between(log, self._applied_to, commit) if commit > self._applied_to else ()
        committed = unapplied[:COMMITTED_MAX]
        voted = (term, vote, directory, knows_cluster) != (
            handed.term,
            handed.vote,
            handed.directory,
            handed.knows_cluster,
        )
        changed = voted or (commit, is_new) != (handed.commit_index, handed.is_new)
        out = self.now or self.after_sync or self.reads
        work = entries or committed or self._snapshot or self._truncate_from is not None
        if not (changed or out or work):
            return None
        hard = (
            HardState(term, vote, commit, directory, is_new, knows_cluster) if changed else handed
        )
        # When a membership entry is committed, the commit index has to be synced. The reason is
        # that after a restart, the commit index determines which memberships need a quorum
        # (``deciding``).
        renewed = changed and any(entry.kind is EntryKind.MEMBERSHIP for entry in unapplied)
        result = Ready(
            hard_state=hard if changed else None,
            snapshot=self._snapshot,
            truncate_from=self._truncate_from,
            entries=entries,
            messages=tuple(self.now),
            messages_after_sync=tuple(self.after_sync),
            committed=committed,
            reads=tuple(self.reads),
            must_sync=bool(
                voted or renewed or entries or self._snapshot or self._truncate_from is not None
            ),
        )
        self._hard, self._snapshot, self._truncate_from = hard, None, None
        self._entries_to, self._applied_to = last, self._applied_to + len(committed)
        self.now, self.after_sync, self.reads = [], [], []
        return result


def _between(log: LogView, after: int, last: int) -> tuple[Entry, ...]:
    return tuple(log.between(after, last))
