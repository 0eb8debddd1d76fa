"""Finds out what a store contains."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from pegel.cluster.request_splitting import in_portions
from pegel_addons.backups.storage.format import (
    DATA,
    MOMENTS,
    DamagedFileError,
    DataFile,
    Moment,
    decode_data_file,
    decode_moment,
    number_of,
)
from pegel_addons.backups.storage.stores import Store

# Requests to a store on the network.
REQUESTS_AT_ONCE = 16
_JSON = ".json"

OnDamage = Callable[[DamagedFileError], None]


def moments(
    store: Store, newest: int | None = None, on_damage: OnDamage | None = None
) -> Iterator[Moment]:
    """The moments that can be restored now, newest first; each is read when it is its turn.

    Raises:
        BackupError: a description is damaged, also later, and there is no ``on_damage``.
    """

    def read(path: str) -> Moment | None:
        try:
            return decode_moment(store.read(path), path)
        except DamagedFileError as error:
            if on_damage is None:
                raise
            on_damage(error)
            return None

    paths = [path for path in store.names(MOMENTS) if path.endswith(_JSON)]
    return filter(None, map(read, paths[::-1][:newest]))


def each_data_file(
    store: Store,
    after: int = 0,
    *,
    newest_first: bool = False,
    on_damage: OnDamage = lambda _: None,
) -> Iterator[DataFile]:
    """The descriptions of data files with a higher number, a few at a time. Raises BackupError.

    A damaged description is left out like a lost one: it matters only to moments that need it.
    """

    def read(path: str) -> DataFile | None:
        try:
            return decode_data_file(store.read(path), path)
        except DamagedFileError as error:
            on_damage(error)
            return None

    paths = [
        path
        for path in store.names(DATA)
        if path.endswith(_JSON) and (number_of(path) or 0) > after
    ]
    if not paths:
        return
    with ThreadPoolExecutor(REQUESTS_AT_ONCE) as threads:
        for portion in in_portions(paths[::-1] if newest_first else paths, REQUESTS_AT_ONCE):
            yield from filter(None, threads.map(read, portion))


def data_files(store: Store, after: int = 0) -> list[DataFile]:
    """All of them at once. Raises BackupError."""
    return list(each_data_file(store, after))


def next_number(store: Store) -> int:
    """For the next data file; skips those that an interrupted backup has left without end."""
    return 1 + max((number_of(path) or 0 for path in store.names(DATA)), default=0)
