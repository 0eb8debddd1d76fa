"""Removes old moments, and the data that only they need."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pegel_tools.addons.backups.contents import each_data_file, moments
from pegel_tools.addons.backups.format import DataFile, Moment, batches_path, index_path
from pegel_tools.addons.backups.stores import Store


def unneeded(kept: Iterable[Moment], files: Iterable[DataFile]) -> Iterator[DataFile]:
    """Data files without anything that one of these moments has, or the next one may continue."""
    starts: dict[tuple[str, int, int], int] = {}
    last = 0
    for moment in kept:
        last = max(last, moment.last_file)
        for topic in moment.topics:
            for number, extent in enumerate(topic.partitions):
                key = topic.name, topic.copy, number
                starts[key] = min(extent.start, starts.get(key, extent.start))
    for file in files:
        if file.number <= last and not any(
            piece.end > starts.get((piece.topic, piece.copy, piece.partition), piece.end)
            for piece in file.pieces
        ):
            yield file


def prune(store: Store, before_ms: int, *, execute: bool) -> tuple[int, int]:
    """Remove moments taken before a time, but never the last one; returns their number, and bytes.

    Moments are removed first, so an interruption leaves nothing that cannot be restored. Blocks.

    Raises:
        BackupError: a description is damaged.
    """
    old: list[str] = []

    def kept() -> Iterator[Moment]:
        for i, moment in enumerate(moments(store)):
            if i and moment.taken_ms < before_ms:
                old.append(moment.path)
            else:
                yield moment

    files = [(file.number, file.size) for file in unneeded(kept(), each_data_file(store))]
    if execute:
        for path in old:
            store.remove(path)
        for number, _ in files:
            store.remove(index_path(number))
            store.remove(batches_path(number))
    return len(old), sum(size for _, size in files)
