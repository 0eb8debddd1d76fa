"""Decides where a backup ends each log, so that each transaction is whole or absent. Pure.

A log does not tell which of its commit markers belong to the same transaction as those of another
log. So a backup needs a time at which no transaction is half committed, and takes these steps:

1. It reads the last stable offset of each partition, and then its end: ``stable`` and ``before``.
2. It asks the coordinators whether a transaction is being committed.
3. It reads the offsets of groups.
4. It repeats step 2.
5. It reads the end of each partition again: ``after``.

Suppose that no coordinator was committing, and no log has a commit marker from ``before`` to
``after``. Then each transaction was either complete before step 2, with all its markers and
offsets, or not decided until step 4, and has none of them. The backup leaves out the second kind.
"""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(slots=True)
class Tail:
    """Follows the batches of a log from ``stable`` to ``after``, including uncommitted ones.

    Attributes:
        end: where the backup ends. Only records of open transactions follow, so the backup does
            not have to wait for their outcome.
        has_late_commit: a commit marker was written while the backup took its steps.
    """

    stable: int
    before: int
    after: int
    end: int = field(init=False)
    has_late_commit: bool = False
    _open: dict[int, int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.end = min(self.stable, self.after)

    def on_plain(self, next_offset: int) -> None:
        """Advance ``end`` past a batch outside any transaction, or past a gap in the offsets."""
        self.end = next_offset

    def on_transactional(self, producer_id: int, offset: int) -> None:
        self._open.setdefault(producer_id, offset)

    def on_marker(self, producer_id: int, offset: int, *, is_commit: bool) -> None:
        self._open.pop(producer_id, None)
        self.end = offset + 1
        self.has_late_commit |= is_commit and offset >= self.before

    @property
    def has_open(self) -> bool:
        return bool(self._open)

    def left_out(self, end: int) -> dict[int, int]:
        """By producer, the first offset of each open transaction that begins before ``end``."""
        return {producer: first for producer, first in self._open.items() if first < end}
