"""Finds in a store what is to be restored. Calls block."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import NamedTuple

from pegel_tools.addons.backups.choice import ChosenTopic, Pieces, choose
from pegel_tools.addons.backups.contents import data_files, moments
from pegel_tools.addons.backups.format import BackupError, Moment, TopicBackup, time_text
from pegel_tools.addons.backups.stored import StoredPartition
from pegel_tools.addons.backups.stores import Store


class StoredTopic(NamedTuple):
    """A topic as it was at the chosen time; ``partitions`` from 0 on."""

    topic: TopicBackup
    partitions: list[StoredPartition]


def find_topics(
    store: Store, until_ms: int | None, only: Collection[str]
) -> tuple[Moment, list[StoredTopic]]:
    """The moment with everything but the records, and the topics that existed at the chosen time.

    Raises:
        BackupError: the backup is damaged, or lacks what is wanted.
    """
    choice = choose(moments(store), until_ms)
    if until_ms is None and not only:
        _require_records(store, choice.moment)
    pieces = Pieces(data_files(store))
    found = []
    for chosen in choice.topics:
        if not only or chosen.topic.name in only:
            partitions = _partitions(store, pieces, chosen, until_ms)
            if not chosen.is_new or any(one.end > one.start for one in partitions):
                found.append(StoredTopic(chosen.topic, partitions))
    if missing := set(only) - {stored.topic.name for stored in found}:
        raise _not_there(store, min(missing))
    return choice.moment, found


def _partitions(
    store: Store, pieces: Pieces, chosen: ChosenTopic, until_ms: int | None
) -> list[StoredPartition]:
    found = []
    for number, partition in enumerate(chosen.partitions):
        stored = StoredPartition(store, pieces, chosen.topic, number, partition)
        stored.find_end(partition, until_ms)
        found.append(stored)
    return found


def _require_records(store: Store, last: Moment) -> None:
    """The hourly backup goes on after a disaster, and may have found the new cluster empty."""
    if not _has_records(last) and (earlier := _newest(store, _has_records)):
        raise BackupError(
            f"the last backup, of {time_text(last.taken_ms)}, has no records: choose one with "
            f"--until, such as the last that has some, {time_text(earlier.taken_ms)}"
        )


def _has_records(moment: Moment) -> bool:
    return any(extent.end for topic in moment.topics for extent in topic.partitions)


def _newest(store: Store, is_wanted: Callable[[Moment], bool]) -> Moment | None:
    return next(filter(is_wanted, moments(store)), None)


def _not_there(store: Store, name: str) -> BackupError:
    other = _newest(store, lambda moment: any(topic.name == name for topic in moment.topics))
    advice = (
        "" if other is None else f": the last one with it is --until {time_text(other.taken_ms)}"
    )
    return BackupError(f"topic {name!r} is not in this backup{advice}")
