"""Finds out what a new backup can build on. Calls block."""

from __future__ import annotations

from dataclasses import dataclass

from pegel_tools.addons.backups.choice import Coverage
from pegel_tools.addons.backups.contents import data_files, moments, next_number
from pegel_tools.addons.backups.copies import Copy, copies
from pegel_tools.addons.backups.format import BackupError, Moment
from pegel_tools.addons.backups.inventory import Inventory
from pegel_tools.addons.backups.stores import Store


@dataclass(frozen=True, slots=True)
class Earlier:
    """What earlier backups have left.

    ``last``: the newest moment that can be read. ``copies``: what was written, by topic.
    ``coverage``: what is still there. ``last_file``, ``next_file``: the numbers of the newest
    complete data file, and for the next one.
    """

    last: Moment | None
    copies: dict[str, Copy]
    inventory: Inventory
    coverage: Coverage
    last_file: int
    next_file: int


def find_earlier(store: Store, cluster_id: str) -> Earlier:
    """Raises BackupError if the store has backups of another cluster."""
    # First: if another backup writes there meanwhile, both use this number, and one of them fails.
    number = next_number(store)
    last = next(moments(store, on_damage=lambda _: None), None)
    if last is not None and last.cluster_id != cluster_id:
        raise BackupError(
            f"this backup is of cluster {last.cluster_id}, not of {cluster_id}: use another place"
        )
    last_file = 0 if last is None else last.last_file
    inventory = Inventory(store)
    newer = data_files(store, last_file)
    return Earlier(
        last,
        copies(last, newer),
        inventory,
        Coverage(inventory.sound_files()),
        last_file=newer[-1].number if newer else last_file,
        next_file=max(number, last_file + 1),  # pruning may have removed the newest files
    )
