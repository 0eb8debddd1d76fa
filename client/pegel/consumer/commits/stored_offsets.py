"""Knows which offsets the group already has, so that a commit of all positions can be small."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pegel.types import CommittedOffset, TopicPartition

Offsets = Mapping[TopicPartition, CommittedOffset]


class StoredOffsets:
    """The offsets of the program's own commits, until anything else may have replaced them.

    Attributes:
        changes: grows with each call of ``forget``.
    """

    def __init__(self) -> None:
        self._known: dict[TopicPartition, CommittedOffset] = {}
        self.changes = 0

    def moved(self, positions: Offsets) -> Offsets:
        """Return the positions that the group lacks.

        If it has them all, return them all: the response also tells a member that it was fenced.
        """
        known = self._known
        return {tp: at for tp, at in positions.items() if known.get(tp) != at} or positions

    def has(self, tp: TopicPartition, position: CommittedOffset) -> bool:
        """Whether the group is known to have this offset of the partition."""
        known = self._known.get(tp)
        return known is not None and known.offset == position.offset

    def is_continued_by(self, tp: TopicPartition, position: CommittedOffset) -> bool:
        """Whether the group is known to have this offset of the partition, or an earlier one."""
        known = self._known.get(tp)
        return known is not None and known.offset <= position.offset

    def forget(self, partitions: Iterable[TopicPartition]) -> None:
        """Forget these partitions, because the group may get other offsets for them."""
        self.changes += 1
        for tp in partitions:
            self._known.pop(tp, None)

    def on_committed(self, offsets: Offsets, changes: int) -> None:
        """A commit has succeeded; ``changes`` is that attribute's value when the commit began."""
        if changes == self.changes:
            self._known.update(offsets)
        else:  # nothing shows which of two commits the coordinator has got last
            self.forget(offsets)
