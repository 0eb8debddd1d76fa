"""Finds out what a new backup can build on. Calls block."""

from __future__ import annotations

from dataclasses import dataclass

from pegel_addons.backups.creating.copies import Copy, copies
from pegel_addons.backups.storage.choice import Coverage
from pegel_addons.backups.storage.contents import data_files, moments, next_number
from pegel_addons.backups.storage.format import BackupError, DamagedFileError, Moment
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stored import description_of, read_whole
from pegel_addons.backups.storage.stores import Store


@dataclass(frozen=True, slots=True)
class Earlier:
    """What earlier backups have left.

    ``last``: the newest moment that can be read. ``copies``: what was written, by topic.
    ``coverage``: what is still there. ``last_file``, ``next_file``: the numbers of the newest
    complete data file, and for the next one. ``unchecked``: the sizes, by number, of the files in
    which an earlier release may have stored damaged batches of these copies. ``sizes``: those of
    all sound files of these copies.
    """

    last: Moment | None
    copies: dict[str, Copy]
    inventory: Inventory
    coverage: Coverage
    last_file: int
    next_file: int
    unchecked: dict[int, int]
    sizes: dict[int, int]


def find_earlier(store: Store, cluster_id: str) -> Earlier:
    """Raises BackupError if the store has backups of another cluster."""
    # First: if another backup writes there meanwhile, both use this number, and one of them fails.
    number = next_number(store)
    last = next(moments(store, on_damage=lambda _: None), None)
    if last is not None and last.cluster_id != cluster_id:
        raise BackupError(
            f"this backup belongs to cluster {last.cluster_id}, not to {cluster_id}: use another "
            "location"
        )
    last_file = 0 if last is None else last.last_file
    inventory = Inventory(store)
    newer = data_files(store, last_file)
    found, coverage, unchecked = copies(last, newer), Coverage(()), {}
    current = {
        (name, copy.began) for some in (found, copies(last, ())) for name, copy in some.items()
    }
    sizes = {}
    checked_until = last_file if last is not None and last.is_checked else 0
    for file in inventory.sound_files():
        coverage.add_file(file)
        if any((piece.topic, piece.copy) in current for piece in file.pieces):
            sizes[file.number] = file.size
            if not file.is_checked and file.number > checked_until:
                unchecked[file.number] = file.size
    return Earlier(
        last,
        found,
        inventory,
        coverage,
        unchecked=unchecked,
        sizes=sizes,
        last_file=newer[-1].number if newer else last_file,
        next_file=max(number, last_file + 1),  # pruning may have removed the newest files
    )


def check_file(inventory: Inventory, number: int) -> bool:
    """Whether a data file is intact. Damage is noted in the store. Raises BackupError."""
    try:
        read_whole(inventory.store, description_of(inventory.store, number))
    except DamagedFileError:
        inventory.note_damage(number)
        return False
    return True
