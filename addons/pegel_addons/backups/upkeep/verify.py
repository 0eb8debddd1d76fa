"""Checks that everything in a backup can be restored."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field

from pegel_addons.backups.storage.choice import Coverage
from pegel_addons.backups.storage.contents import each_data_file, moments
from pegel_addons.backups.storage.format import (
    MOMENTS,
    BackupError,
    DamagedFileError,
    Moment,
    number_of,
)
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stored import read_whole
from pegel_addons.backups.storage.stores import Store


@dataclass(slots=True)
class Verified:
    """``problems``: one line for each. ``is_last_sound``: none of them affects the last moment.

    ``not_noted``: why the next backup will not know of the damage.
    ``is_last_incomplete``: the last backup could not read a part of the cluster.
    """

    moments: int = 0
    data_files: int = 0
    size: int = 0
    problems: list[str] = field(default_factory=list)
    is_last_sound: bool = False
    not_noted: str = ""
    is_last_incomplete: bool = False


def with_known_damage(store: Store) -> Iterator[tuple[Moment, bool]]:
    """Yield each moment, and whether it needs a file that is lost or known to be damaged.

    This reads no records. It blocks, and raises BackupError.
    """
    found = moments(store)  # first: a backup that ends meanwhile has newer data files
    sound = Coverage(Inventory(store).sound_files())
    for moment in found:
        yield moment, any(sound.gaps(moment.topics))


def verify(store: Store, on_progress: Callable[[int, int], None] = lambda _a, _b: None) -> Verified:
    """Read everything, and note damaged data files in the store for the next backup; blocks.

    ``on_progress``: bytes read, and in total.

    Raises:
        BackupError: the store cannot be read, or is of a later release.
    """
    done = Verified()
    damaged: list[DamagedFileError] = []
    # First: a backup that ends meanwhile has newer data files.
    last_paths = store.names(MOMENTS)[-1:]
    found = moments(store, on_damage=damaged.append)
    inventory = Inventory(store)
    total = sum(size for path, size in inventory.sizes.items() if path.endswith(".batches"))
    described, sound = Coverage(()), Coverage(())
    for file in each_data_file(store, on_damage=damaged.append):
        described.add_file(file)
        try:
            read_whole(store, file)
        except DamagedFileError as error:
            damaged.append(error)
        except BackupError as error:
            done.problems.append(str(error))
        else:
            sound.add_file(file)
            with suppress(BackupError):  # a note that stays only costs another copy
                inventory.clear_damage(file.number)
        done.data_files += 1
        done.size += file.size
        on_progress(done.size, max(total, done.size))
    for moment in found:
        done.moments += 1
        done.problems += [f"{moment.path}: {gap}" for gap in described.gaps(moment.topics)]
        if moment.path in last_paths:
            done.is_last_incomplete = not moment.is_complete
            done.is_last_sound = not any(sound.gaps(moment.topics))
    done.problems += sorted(map(str, damaged))
    try:
        for number in filter(None, (number_of(one.path) for one in damaged)):
            inventory.note_damage(number)
    except BackupError as error:
        done.not_noted = str(error)
    return done
