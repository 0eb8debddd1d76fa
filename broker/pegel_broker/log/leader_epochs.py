"""The leader epoch cache of a log: the start offset of each leader epoch (KIP-101, KIP-279).

This module is pure.
"""

from __future__ import annotations

from bisect import bisect_right

NO_EPOCH = -1
NO_OFFSET = -1


class LeaderEpochs:
    """The leader epochs of a log and their start offsets. Both increase strictly.

    ``latest`` is the newest epoch, or -1. ``dirty`` is set by every change and cleared by the code
    that writes the entries to ``leader-epoch-checkpoint``.
    """

    __slots__ = ("_epochs", "_starts", "dirty", "latest")

    def __init__(self, entries: list[tuple[int, int]] | None = None) -> None:
        """Start with ``entries``, the checkpoint's (epoch, start offset) pairs in any order."""
        self._epochs: list[int] = []
        self._starts: list[int] = []
        self.latest = NO_EPOCH
        for epoch, start in sorted(entries or ()):
            self.assign(epoch, start)
        self.dirty = False

    def entries(self) -> list[tuple[int, int]]:
        return list(zip(self._epochs, self._starts, strict=True))

    def newest(self, count: int) -> list[tuple[int, int]]:
        """Return the last ``count`` of ``entries``."""
        return list(zip(self._epochs[-count:], self._starts[-count:], strict=True))

    def between(self, start_offset: int, end_offset: int) -> LeaderEpochs:
        """Return a copy that has only the epochs of these offsets."""
        first = max(0, bisect_right(self._starts, start_offset) - 1)
        end = bisect_right(self._starts, end_offset)
        copy = LeaderEpochs()
        copy._epochs, copy._starts = self._epochs[first:end], self._starts[first:end]
        copy.latest = copy._epochs[-1] if copy._epochs else NO_EPOCH
        return copy

    def assign(self, epoch: int, start_offset: int) -> None:
        """Note that ``epoch`` begins at ``start_offset``, which is the current log end.

        Epochs that start at or after ``start_offset`` have no records, so they are removed, even if
        they are newer than ``epoch``. Such a newer epoch exists when a leader writes nothing,
        becomes a follower, and then copies records of an older epoch.
        """
        if epoch < 0 or epoch == self.latest:
            return
        self.truncate_from_end(start_offset)
        if epoch <= self.latest:
            return
        self._epochs.append(epoch)
        self._starts.append(start_offset)
        self.latest = epoch
        self.dirty = True

    def end_offset_for(self, epoch: int, log_end_offset: int) -> tuple[int, int]:
        """Return the largest known epoch <= ``epoch``, and its end offset.

        Returns ``(-1, -1)`` if ``epoch`` is above all known epochs, or if no epoch is known.

        If ``epoch`` is below all known epochs, the result is ``epoch`` itself and the start offset
        of the first known epoch. A follower whose log is that old then truncates to this offset, as
        in Apache Kafka.
        """
        if epoch < 0 or not self._epochs:
            return NO_EPOCH, NO_OFFSET
        if epoch == self._epochs[-1]:
            return epoch, log_end_offset
        index = bisect_right(self._epochs, epoch)
        if index == len(self._epochs):
            return NO_EPOCH, NO_OFFSET
        return (self._epochs[index - 1] if index else epoch), self._starts[index]

    def epoch_for(self, offset: int) -> int:
        """The leader epoch of the record at ``offset``, or -1 if it is before all known ones."""
        index = bisect_right(self._starts, offset)
        return self._epochs[index - 1] if index else NO_EPOCH

    def truncate_from_end(self, end_offset: int) -> None:
        """Remove epochs that start at or after the new log end."""
        while self._starts and self._starts[-1] >= end_offset:
            self._starts.pop()
            self._epochs.pop()
            self.latest = self._epochs[-1] if self._epochs else NO_EPOCH
            self.dirty = True

    def truncate_from_start(self, start_offset: int) -> None:
        """Remove epochs that end before the new log start.

        The epoch that contains the new log start now starts there.
        """
        index = bisect_right(self._starts, start_offset) - 1
        if index < 0 or (index == 0 and self._starts[0] == start_offset):
            return
        del self._starts[:index]
        del self._epochs[:index]
        self._starts[0] = start_offset
        self.dirty = True

    def clear(self) -> None:
        self.dirty = self.dirty or bool(self._epochs)
        self._epochs.clear()
        self._starts.clear()
        self.latest = NO_EPOCH
