"""Reads the batches of one partition from a store, a few megabytes at a time. Calls block."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import check_batch
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel_tools.addons.backups.batches import Cut, at_their_offsets, cut_at, split
from pegel_tools.addons.backups.choice import ChosenPartition, Part, Pieces
from pegel_tools.addons.backups.format import BackupError, TopicBackup, batches_path
from pegel_tools.addons.backups.stores import Store

_SLICE_BYTES = 2 << 20


def batches_of(store: Store, parts: Iterable[Part]) -> Iterator[Batch]:
    """All batches of these pieces, checked. Raises BackupError."""
    for file, piece in parts:
        path, done, size = batches_path(file), 0, _SLICE_BYTES
        while done < piece.size:
            data = store.read(path, piece.position + done, min(size, piece.size - done))
            used = 0
            try:
                for batch in split(data):
                    check_batch(data, used, batch.header)
                    used += len(batch.data)
                    yield batch
            except CorruptBatchError as error:
                raise BackupError(f"{path} is damaged: {error}") from None
            if not used and (size >= piece.size - done or len(data) < size):
                raise BackupError(f"{path} is damaged: it ends in the middle of a record batch")
            size = _SLICE_BYTES if used else 2 * size  # one batch is larger than that
            done += used


class StoredPartition:
    """What a partition had at the chosen time."""

    def __init__(
        self, store: Store, pieces: Pieces, topic: TopicBackup, number: int, chosen: ChosenPartition
    ) -> None:
        """Finds the end, which may take reading. Raises BackupError."""
        self._store = store
        self.number = number
        self.start = chosen.start
        self._parts = pieces.between(topic, number, chosen.start, chosen.end)
        self.cut = Cut(chosen.end, chosen.end, {})

    def find_end(self, chosen: ChosenPartition, until_ms: int | None) -> None:
        """Leave out what was written after ``until_ms``. Raises BackupError."""
        if until_ms is None or chosen.sure_until == chosen.end:
            return
        tail = [part for part in self._parts if part.piece.end > chosen.sure_until]
        found = batches_of(self._store, tail)
        self.cut = cut_at(found, chosen.sure_until, chosen.end, until_ms)
        self._parts = [part for part in self._parts if part.piece.start < self.cut.offset]

    @property
    def end(self) -> int:
        return self.cut.offset

    def batches(self) -> Iterator[Batch]:
        """Only the records that were there, without markers of transactions."""
        for batch in batches_of(self._store, self._parts):
            header = batch.header
            if header.next_offset > self.start and not header.is_control and self.cut.has(header):
                yield batch

    def log(self) -> Iterator[Batch]:
        """Batches for an empty log, in which each record keeps its offset."""
        return at_their_offsets(self.batches(), self.end)
