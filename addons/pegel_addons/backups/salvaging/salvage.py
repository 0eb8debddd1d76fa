"""Makes a backup from the files of replicas that no cluster serves, so that it can be restored."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from pegel.types import TopicPartition
from pegel_addons.backups.salvaging.log_folders import (
    Contents,
    Found,
    LogFolder,
    batches_in,
    examine,
    find_folders,
)
from pegel_addons.backups.storage.batches import in_portions
from pegel_addons.backups.storage.contents import moments, next_number
from pegel_addons.backups.storage.format import BackupError, Extent, Moment, TopicBackup, encode
from pegel_addons.backups.storage.stores import Store
from pegel_addons.backups.storage.writing import DataWriter
from pegel_tools.copying.pace import Progress

# In place of a cluster id: `pegel backup create` must not continue this backup.
CLUSTER_ID = "salvaged"
# The files do not contain a topic's settings. With these, a restore deletes none of its records.
_KEEP_EVERYTHING = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "-1"}
# A restore uses fewer if the cluster has fewer brokers.
_REPLICATION = 3
# Only brokers write these.
_INTERNAL = frozenset({"__consumer_offsets", "__share_group_state", "__transaction_state"})
_PORTION_BYTES, _PORTION_BATCHES = 1 << 20, 10_000


@dataclass(slots=True)
class Salvaged:
    """``taken``: the folder that each partition is from. ``records``: how many each has.

    ``missing``: partitions below a topic's highest one, of which there is no folder.
    ``damage``: the findings in journals. ``left_out``: how many records of a journal are not in the
    backup, because other records have their offsets.
    """

    taken: dict[TopicPartition, Contents]
    records: dict[TopicPartition, int] = field(default_factory=dict)
    missing: list[TopicPartition] = field(default_factory=list)
    damage: list[str] = field(default_factory=list)
    left_out: list[tuple[LogFolder, int]] = field(default_factory=list)


async def salvage(
    places: Sequence[Path],
    store: Store,
    now_ms: int,
    *,
    only_strays: bool = True,
    on_progress: Callable[[Progress], None] = lambda _: None,
) -> Salvaged:
    """Copy the committed records of the best replica of each partition, with their offsets.

    The folders are only read.

    Args:
        places: see ``find_folders``.
        only_strays: only folders that a broker has set aside.

    Raises:
        BackupError: there is nothing to copy, it cannot be read, or the store has a backup.
    """
    if next(moments(store, newest=1), None) is not None:
        raise BackupError("this location already has a backup: use another one")
    try:
        found = find_folders(places, only_strays=only_strays)
        folders = _choose(found.folders)
        if not folders:
            raise BackupError(_why_nothing(places, found, only_strays=only_strays))
        # Progress counts bytes here, and each is read twice: first to learn what was committed.
        progress = Progress(2 * sum(map(_size, folders)))

        def on_read(size: int) -> None:
            progress.offsets_done += size
            on_progress(progress)

        replicas = [examine(folder, on_read) for folder in folders if not folder.is_journal]
        done = Salvaged(_best(replicas), damage=found.damage)
        for folder in folders:
            if folder.is_journal:
                _add_journal(done, folder)
        progress.offsets_total = progress.offsets_done + sum(
            _size(contents.folder) for contents in done.taken.values()
        )
        writer = DataWriter(store, next_number(store))
        for tp, contents in done.taken.items():
            done.records[tp] = await _copy(contents, writer, now_ms, progress, on_read)
        await writer.flush()
    except OSError as error:
        raise BackupError(f"{error.filename} cannot be read: {error.strerror}") from None
    topics = _describe(done, now_ms)
    moment = Moment(
        cluster_id=CLUSTER_ID,
        began_ms=now_ms,
        taken_ms=now_ms,
        last_file=writer.last_file,
        topics=topics,
        groups={},
        quotas=(),
        rules=(),
        users=(),
    )
    await asyncio.to_thread(store.create, moment.path, [encode(moment)])
    return done


def _why_nothing(places: Sequence[Path], found: Found, *, only_strays: bool) -> str:
    if found.damage:
        return "; ".join([*found.damage, "no intact record is left that a log has not taken"])
    if only_strays and find_folders(places).folders:
        return "no replica has been set aside there; --all takes the others, from a stopped node"
    return "there are no replicas of topics there: name the data directory of a broker"


def _choose(found: Sequence[LogFolder]) -> list[LogFolder]:
    """Raises BackupError."""
    chosen = [folder for folder in found if folder.tp.topic not in _INTERNAL]
    first: dict[str, LogFolder] = {}
    for folder in chosen:
        if folder.topic_id:
            other = first.setdefault(folder.tp.topic, folder)
            if other.topic_id != folder.topic_id:
                raise BackupError(
                    f"{other.path} and {folder.path} belong to different topics with the same "
                    "name: make a separate backup from the folders of each topic"
                )
    return chosen


def _size(folder: LogFolder) -> int:
    journaled = sum(len(one.batch.data) for one in folder.journaled)
    return journaled + sum(path.stat().st_size for path in folder.segments())


def _best(copies: Sequence[Contents]) -> dict[TopicPartition, Contents]:
    """As in an election: the newest leader epoch, then the longest log."""
    ranked = sorted(copies, key=lambda c: (c.folder.tp, c.last_epoch, c.end, not c.damage))
    return {contents.folder.tp: contents for contents in ranked}


def _add_journal(done: Salvaged, journal: LogFolder) -> None:
    """Take the batches of a journal that was not replayed, unless others have their offsets."""
    folder = journal
    if (taken := done.taken.get(journal.tp)) is not None:
        headers = (one.batch.header for one in journal.journaled)
        lacking = {(header.base_offset, header.crc): header for header in headers}
        for header, _ in batches_in(taken.folder, on_damage=lambda _known_already: None):
            lacking.pop((header.base_offset, header.crc), None)
        if any(offset < taken.end for offset, _ in lacking):
            done.left_out.append((journal, sum(header.record_count for header in lacking.values())))
            return
        folder = replace(taken.folder, journaled=[*taken.folder.journaled, *journal.journaled])
    done.taken[journal.tp] = examine(folder, on_read=lambda _size: None)


async def _copy(
    contents: Contents,
    writer: DataWriter,
    now_ms: int,
    progress: Progress,
    on_read: Callable[[int], None],
) -> int:
    """Returns the number of records."""
    folder, position, records = contents.folder, contents.start, 0
    batches = batches_in(folder, on_damage=lambda _known_already: None)
    for portion in in_portions(batches, _PORTION_BYTES, _PORTION_BATCHES):
        kept = [
            batch
            for batch in portion
            if not batch.header.is_control and batch.header.base_offset not in contents.uncommitted
        ]
        start, position = position, portion[-1].header.next_offset
        topic = folder.tp.topic, "", now_ms
        await writer.add(topic, folder.tp.partition, start, position, [b.data for b in kept])
        records += sum(batch.header.record_count for batch in kept)
        progress.bytes_done += sum(len(batch.data) for batch in kept)
        on_read(sum(len(batch.data) for batch in portion))
    if position != contents.end:
        raise BackupError(f"{folder.path} has changed while it was read: stop its broker")
    return records


def _describe(done: Salvaged, now_ms: int) -> tuple[TopicBackup, ...]:
    """The topics; notes in ``done`` which of their partitions are missing."""
    counts = {tp.topic: tp.partition + 1 for tp in sorted(done.taken)}
    topics = []
    for name, count in counts.items():
        partitions = [TopicPartition(name, number) for number in range(count)]
        done.missing += [tp for tp in partitions if tp not in done.taken]
        found = map(done.taken.get, partitions)
        extents = tuple(Extent(one.start, one.end) if one else Extent(0, 0) for one in found)
        topics.append(TopicBackup(name, "", now_ms, _REPLICATION, _KEEP_EVERYTHING, extents))
    return tuple(topics)
