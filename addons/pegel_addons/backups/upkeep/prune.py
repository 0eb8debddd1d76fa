"""Removes old moments, and the data that only they need."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace

from pegel.protocol.record_batch.compression import Buffer
from pegel_addons.backups.storage.choice import Coverage
from pegel_addons.backups.storage.contents import moments, next_number
from pegel_addons.backups.storage.format import (
    DamagedFileError,
    DataFile,
    Moment,
    Piece,
    batches_path,
    damage_path,
    index_path,
    number_of,
)
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stored import read_whole
from pegel_addons.backups.storage.stores import Store
from pegel_addons.backups.storage.writing import FILE_BYTES, write_data_file

# A data file is rewritten once this share of its bytes is unneeded.
_WASTE = 0.25


class _Needs:
    """What the moments that are kept have, or the next backup may continue."""

    def __init__(self, kept: Iterable[Moment]) -> None:
        self.last_file = 0
        self._extents: dict[tuple[str, int, int], tuple[int, int]] = {}
        for moment in kept:
            self.last_file = max(self.last_file, moment.last_file)
            for topic in moment.topics:
                for number, extent in enumerate(topic.partitions):
                    key = topic.name, topic.copy, number
                    start, end = self._extents.get(key, (extent.start, extent.end))
                    self._extents[key] = min(start, extent.start), max(end, extent.end)

    def pieces_of(self, file: DataFile) -> list[Piece]:
        if file.number > self.last_file:
            return list(file.pieces)
        return [
            piece
            for piece in file.pieces
            if piece.key in self._extents and piece.end > self._extents[piece.key][0]
        ]

    def are_met_by(self, coverage: Coverage) -> bool:
        return all(coverage.has(key, *extent) for key, extent in self._extents.items())


def prune(
    store: Store,
    before_ms: int,
    *,
    execute: bool,
    on_spared: Callable[[str], None] = lambda _: None,
) -> tuple[int, int]:
    """Remove moments taken before a time; returns their number, and the bytes freed. Blocks.

    A moment is removed only if a later one has all its files. Moments are removed first, and a data
    file only after its needed pieces are in another, so an interruption loses nothing that stays.

    Args:
        on_spared: gets the path of each old moment that stays because all later ones are damaged.

    Raises:
        BackupError: the description of a moment is damaged.
    """
    found = moments(store)  # first: a backup that ends meanwhile has newer data files
    inventory = Inventory(store)
    inventory.keep_descriptions()
    sound = _sound_coverage(inventory)
    old: list[str] = []

    def kept() -> Iterator[Moment]:
        has_restorable = False
        for i, moment in enumerate(found):
            if i and moment.taken_ms < before_ms:
                if has_restorable:
                    old.append(moment.path)
                    continue
                on_spared(moment.path)
            has_restorable = has_restorable or not any(sound.gaps(moment.topics))
            yield moment

    needs = _Needs(kept())
    useless, wasteful = _sort_out(needs, inventory)
    if execute:
        first_number = max(next_number(store), needs.last_file + 1)
        for path in old:
            store.remove(path)
        for number in useless:  # before anything is written, as the disk may be full
            _remove(inventory, number)
        for number in sorted(inventory.found_damaged.difference(useless)):
            inventory.note_damage(number)
        wasteful = _rewrite(inventory, wasteful, first_number)
    freed = sum(inventory.sizes.get(batches_path(number), 0) for number in useless)
    return len(old), freed + sum(map(_waste, wasteful))


def _sound_coverage(inventory: Inventory) -> Coverage:
    """Find the offsets that sound files have, and read the files whose pieces exist twice.

    An interrupted rewrite leaves pieces in two files. One of them is going to be removed, so the
    right size is not enough evidence that the other is intact.
    """
    described, twice, sound = Coverage(()), Coverage(()), Coverage(())
    has_duplicates = False
    for file in inventory.files():
        for piece in file.pieces:
            for extent in described.within(piece.key, piece.start, piece.end):
                twice.add(piece.key, extent.start, extent.end)
                has_duplicates = True
        described.add_file(file)
        if inventory.is_sound(file):
            sound.add_file(file)
    return _checked_coverage(inventory, twice) if has_duplicates else sound


def _checked_coverage(inventory: Inventory, twice: Coverage) -> Coverage:
    """Find the offsets that sound files have, after reading each file that overlaps ``twice``."""
    sound = Coverage(())
    for file in inventory.sound_files():
        try:
            if any(twice.within(piece.key, piece.start, piece.end) for piece in file.pieces):
                read_whole(inventory.store, file)
        except DamagedFileError:
            inventory.found_damaged.add(file.number)
        else:
            sound.add_file(file)
    return sound


def _best_first(inventory: Inventory) -> Iterator[DataFile]:
    """The sound files from the newest to the oldest, and then the damaged ones."""
    damaged = []
    for file in inventory.files(newest_first=True):
        if inventory.is_sound(file):
            yield file
        else:
            damaged.append(file)
    yield from damaged


def _sort_out(needs: _Needs, inventory: Inventory) -> tuple[list[int], list[DataFile]]:
    """The numbers of the files to remove, and the files to rewrite, with their needed pieces."""
    useless, wasteful = [], []
    undescribed = {number for path in inventory.sizes if (number := number_of(path))}
    staying = Coverage(())
    for file in _best_first(inventory):
        undescribed.discard(file.number)
        pieces = [p for p in needs.pieces_of(file) if not staying.has(p.key, p.start, p.end)]
        if not pieces:
            useless.append(file.number)
        elif inventory.is_sound(file):
            needed = replace(file, pieces=tuple(pieces))
            staying.add_file(needed)
            if _waste(needed) > _WASTE * file.size:
                wasteful.append(needed)
    if needs.are_met_by(staying):  # otherwise, somebody may still repair a description
        useless += sorted(number for number in undescribed if number <= needs.last_file)
    return useless, wasteful[::-1]


def _waste(file: DataFile) -> int:
    return file.size - sum(piece.size for piece in file.pieces)


def _rewrite(inventory: Inventory, files: list[DataFile], first_number: int) -> list[DataFile]:
    """Move the pieces of these files into new ones; returns the files that were not damaged."""
    rewritten = []
    for number, group in enumerate(_fitting_together(files), first_number):
        contents: list[tuple[Piece, list[Buffer]]] = []
        sources = []
        for file in group:
            try:
                data = read_whole(inventory.store, file)
            except DamagedFileError:  # a new checksum would hide the damage
                inventory.note_damage(file.number)
                continue
            contents += [(p, [data[p.position : p.position + p.size]]) for p in file.pieces]
            sources.append(file)
        if sources:
            write_data_file(inventory.store, number, contents)
        for file in sources:
            _remove(inventory, file.number)
        rewritten += sources
    return rewritten


def _fitting_together(files: list[DataFile]) -> Iterator[list[DataFile]]:
    """Groups of files whose pieces fit into one data file."""
    group: list[DataFile] = []
    size = 0
    for file in files:
        needed = file.size - _waste(file)
        if group and size + needed > FILE_BYTES:
            yield group
            group, size = [], 0
        group.append(file)
        size += needed
    if group:
        yield group


def _remove(inventory: Inventory, number: int) -> None:
    for path in index_path(number), batches_path(number), damage_path(number):
        if path in inventory.sizes:
            inventory.store.remove(path)
