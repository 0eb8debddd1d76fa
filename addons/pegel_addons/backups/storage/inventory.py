"""Tells which data files can be relied on, without reading their records. Calls block."""

from __future__ import annotations

from collections.abc import Iterator

from pegel_addons.backups.storage.contents import each_data_file
from pegel_addons.backups.storage.format import (
    DATA,
    DataFile,
    batches_path,
    damage_path,
    index_path,
)
from pegel_addons.backups.storage.stores import Store

# Descriptions are kept in memory only if they total no more than this in the store.
KEPT_BYTES_MAX = 8 << 20


class Inventory:
    """The names and sizes of a store's data files at one time."""

    def __init__(self, store: Store) -> None:
        self.store = store
        self.sizes = store.sizes(DATA)
        self.found_damaged: set[int] = set()  # by this process, which may not have noted them
        self._kept: list[DataFile] | None = None

    def has_full_size(self, file: DataFile) -> bool:
        return self.sizes.get(batches_path(file.number)) == file.size

    def is_sound(self, file: DataFile) -> bool:
        """Whether the batches exist in their full size, and nobody has found them damaged."""
        return (
            self.has_full_size(file)
            and file.number not in self.found_damaged
            and damage_path(file.number) not in self.sizes
        )

    def sound_files(self, *, newest_first: bool = False) -> Iterator[DataFile]:
        return filter(self.is_sound, self.files(newest_first=newest_first))

    def keep_descriptions(self) -> None:
        """Read the descriptions once for all later passes, unless they take too much memory."""
        if sum(n for path, n in self.sizes.items() if path.endswith(".json")) <= KEPT_BYTES_MAX:
            self._kept = list(each_data_file(self.store))

    def files(self, *, newest_first: bool = False) -> Iterator[DataFile]:
        if self._kept is None:
            return each_data_file(self.store, newest_first=newest_first)
        return reversed(self._kept) if newest_first else iter(self._kept)

    def has_only_gained(self, numbers: range, since: Inventory) -> bool:
        """Whether these new data files are the only difference from an earlier inventory."""
        new = {path(number) for number in numbers for path in (batches_path, index_path)}
        is_intact = since.sizes.items() <= self.sizes.items()
        return is_intact and self.sizes.keys() - since.sizes.keys() == new

    def note_damage(self, number: int) -> None:
        """Keep later backups from building on a data file. Raises BackupError."""
        if (path := damage_path(number)) not in self.sizes:
            self.store.create(path, [])
            self.sizes[path] = 0

    def clear_damage(self, number: int) -> None:
        """For a data file that has been repaired. Raises BackupError."""
        if self.sizes.pop(path := damage_path(number), None) is not None:
            self.store.remove(path)
