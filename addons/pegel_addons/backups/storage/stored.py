"""Reads the batches of one partition from a store, a few megabytes at a time. Calls block."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterable, Iterator

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import check_batch
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel_addons.backups.storage.batches import Cut, at_their_offsets, split
from pegel_addons.backups.storage.choice import Part
from pegel_addons.backups.storage.format import (
    DamagedFileError,
    DataFile,
    batches_path,
    checksum,
    decode_data_file,
    index_path,
)
from pegel_addons.backups.storage.small_pieces import SmallPieces
from pegel_addons.backups.storage.stores import Store

_SLICE_BYTES = 2 << 20

# Called with the first and the last offset of batches that were damaged before they were copied.
OnCopiedDamage = Callable[[int, int], None]


def description_of(store: Store, number: int) -> DataFile:
    """Raises BackupError."""
    return decode_data_file(store.read(path := index_path(number)), path)


def read_whole(store: Store, file: DataFile) -> bytes:
    """The batches of a data file, with all the checks of a restore. Raises BackupError."""
    data = _read_as_written(store, file)
    for piece in file.pieces:
        content = data[piece.position : piece.position + piece.size]
        for _ in _intact_in(store, Part(file.number, piece), content, None):
            pass
    return data


def _read_as_written(store: Store, file: DataFile) -> bytes:
    data = store.read(path := batches_path(file.number))
    if checksum([data]) != file.sha256:
        raise DamagedFileError(path, "its checksum is wrong")
    return data


def batches_of(
    store: Store,
    parts: Iterable[Part],
    small: SmallPieces | None = None,
    on_copied_damage: OnCopiedDamage | None = None,
) -> Iterator[Batch]:
    """Each batch of these pieces once, checked. Raises BackupError.

    Up to 0.4.0, backups copied damaged batches. With ``on_copied_damage``, those are left out.
    """
    reached = 0
    for part, content in (small or SmallPieces(store, ())).contents(parts):
        for batch in _intact_in(store, part, content, on_copied_damage):
            # Pieces overlap if a lost file was copied again, and has then come back.
            if batch.header.next_offset > reached:
                yield batch
        reached = part.piece.end


def _intact_in(
    store: Store, part: Part, content: bytes | None, on_copied_damage: OnCopiedDamage | None
) -> Iterator[Batch]:
    """A damaged batch's header cannot be trusted, so its neighbours tell which offsets are lost."""
    piece, reached, is_after_damage = part.piece, 0, False
    lost: list[tuple[int, int]] = []
    for batch, is_contradicted in _with_neighbours(_batches_in(store, part, content), piece.start):
        if is_contradicted or batch.header.base_offset < reached or not _is_intact(batch):
            if not (lost or is_after_damage):  # Raises if the file has changed since the backup.
                _read_as_written(store, description_of(store, part.file))
            is_after_damage = True
            continue
        if is_after_damage:
            lost.append((max(reached, piece.start), batch.header.base_offset - 1))
        reached, is_after_damage = batch.header.next_offset, False
        yield batch
    if is_after_damage:
        lost.append((max(reached, piece.start), piece.end - 1))
    for first, last in lost:
        if on_copied_damage is None:
            raise DamagedFileError(
                batches_path(part.file),
                f"offsets {first} to {last} of {piece.topic}-{piece.partition} were already "
                "damaged in the cluster, and a restore leaves them out",
            )
        on_copied_damage(first, last)


def _with_neighbours(batches: Iterator[Batch], start: int) -> Iterator[tuple[Batch, bool]]:
    """Yield each batch, and whether it is one of two that overlap after a gap.

    No checksum covers a base offset, so the gap may be the damage, or the second batch may be.
    """
    batch, is_second = next(batches, None), False
    while batch is not None:
        following = next(batches, None)
        is_first = (
            following is not None
            and batch.header.base_offset > start
            and following.header.base_offset < batch.header.next_offset
            and _is_intact(batch)
        )
        yield batch, is_first or is_second
        start = batch.header.next_offset
        batch, is_second = following, is_first


def _is_intact(batch: Batch) -> bool:
    try:
        check_batch(batch.data, 0, batch.header)
    except CorruptBatchError:
        return False
    return True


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
    """What a partition had at the chosen time: its ``parts`` from ``start`` to the ``cut``.

    Attributes:
        damaged: the first and last offsets of the damaged batches that reading has left out.
    """

    def __init__(
        self, store: Store, small: SmallPieces, number: int, parts: list[Part], start: int, cut: Cut
    ) -> None:
        self._store, self._small, self._parts = store, small, parts
        self.number, self.start, self.cut = number, start, cut
        self.damaged: set[tuple[int, int]] = set()

    @property
    def end(self) -> int:
        return self.cut.offset

    def batches(self) -> Iterator[Batch]:
        """Only the records that were there, without markers of transactions."""
        for batch in batches_of(self._store, self._parts, self._small, self._on_damage):
            header = batch.header
            if header.next_offset > self.start and not header.is_control and self.cut.has(header):
                yield batch

    def _on_damage(self, first: int, last: int) -> None:
        if last >= self.start and first < self.end:
            self.damaged.add((first, last))

    def log(self) -> Iterator[Batch]:
        """Batches for an empty log, in which each record keeps its offset."""
        return at_their_offsets(self.batches(), self.end)
