"""Reads the batches of one partition from a store, a few megabytes at a time. Calls block."""

from __future__ import annotations

import zlib
from collections.abc import Iterable, Iterator

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import check_batch
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel_tools.addons.backups.batches import Cut, at_their_offsets, split
from pegel_tools.addons.backups.choice import Part
from pegel_tools.addons.backups.format import DamagedFileError, DataFile, batches_path, checksum
from pegel_tools.addons.backups.small_pieces import SmallPieces
from pegel_tools.addons.backups.stores import Store

_SLICE_BYTES = 2 << 20


def read_whole(store: Store, file: DataFile) -> bytes:
    """The batches of a data file, checked. Raises BackupError."""
    data = store.read(path := batches_path(file.number))
    if checksum([data]) != file.sha256:
        raise DamagedFileError(path, "its checksum is wrong")
    return data


def batches_of(
    store: Store, parts: Iterable[Part], small: SmallPieces | None = None
) -> Iterator[Batch]:
    """Each batch of these pieces once, checked. Raises BackupError."""
    reached = 0
    for part, content in (small or SmallPieces(store, ())).contents(parts):
        for batch in _batches_in(store, part, content):
            # Pieces overlap if a lost file was copied again, and has then come back.
            if batch.header.next_offset > reached:
                yield batch
        reached = part.piece.end


def _batches_in(store: Store, part: Part, content: bytes | None) -> Iterator[Batch]:
    """``content``: the bytes of the piece, if they have been read already."""
    path, piece, done, size = batches_path(part.file), part.piece, 0, _SLICE_BYTES
    crc = 0
    while done < piece.size:
        if content is None:
            data = store.read(path, piece.position + done, min(size, piece.size - done))
        else:
            data = content[done : done + size]
        used = 0
        try:
            for batch in split(data):
                check_batch(data, used, batch.header)
                used += len(batch.data)
                yield batch
        except CorruptBatchError as error:
            raise DamagedFileError(path, str(error)) from None
        if not used and (size >= piece.size - done or len(data) < size):
            raise DamagedFileError(path, "it ends in the middle of a record batch")
        size = _SLICE_BYTES if used else 2 * size  # one batch is larger than that
        done += used
        crc = zlib.crc32(memoryview(data)[:used], crc)
    if piece.crc is not None and piece.crc != crc:
        raise DamagedFileError(path, f"the checksum of {piece.topic}-{piece.partition} is wrong")


class StoredPartition:
    """What a partition had at the chosen time: its ``parts`` from ``start`` to the ``cut``."""

    def __init__(
        self, store: Store, small: SmallPieces, number: int, parts: list[Part], start: int, cut: Cut
    ) -> None:
        self._store, self._small, self._parts = store, small, parts
        self.number, self.start, self.cut = number, start, cut

    @property
    def end(self) -> int:
        return self.cut.offset

    def batches(self) -> Iterator[Batch]:
        """Only the records that were there, without markers of transactions."""
        for batch in batches_of(self._store, self._parts, self._small):
            header = batch.header
            if header.next_offset > self.start and not header.is_control and self.cut.has(header):
                yield batch

    def log(self) -> Iterator[Batch]:
        """Batches for an empty log, in which each record keeps its offset."""
        return at_their_offsets(self.batches(), self.end)
