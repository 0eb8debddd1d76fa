"""Finds and reads the folders of replicas, with what journals add to them. Calls block."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import zip_longest
from pathlib import Path

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import HEADER_SIZE, check_batch, corrupt, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.control import read_marker
from pegel.types import TopicPartition
from pegel_addons.backups.salvaging.journals import Journal, Journaled, read_journal
from pegel_broker.log.checkpoint_files import (
    CLEAN_SHUTDOWN_FILE,
    HELD_JOURNAL_FILE,
    JOURNAL_FILES,
    JOURNAL_MARK,
    KEPT_JOURNAL_FILE,
    META_PROPERTIES_FILE,
    REPLAYED_FILE,
    SET_ASIDE_JOURNAL,
    UNREPLAYED_FILE,
    WAITING_FILE,
    CheckpointError,
    decode_offsets,
)
from pegel_broker.log.log_folders import is_log_file

_FOLDER = re.compile(r"([a-zA-Z0-9._-]+)(?:-|\++)(\d+)(\.[0-9a-f]{32}-stray)?")
_SEGMENT = re.compile(r"\d{20}\.log")
_TOPIC_ID = re.compile(r"^topic_id: (\S+)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class LogFolder:
    """One replica of a partition, or what a journal that was not replayed has of one.

    Attributes:
        topic_id: empty if its file is damaged.
        is_stray: whether a broker has set the folder aside.
        journaled: the batches of journals, which may continue the segments.
        is_journal: whether there are only those batches.
    """

    path: Path
    tp: TopicPartition
    topic_id: str
    is_stray: bool
    journaled: Sequence[Journaled] = ()
    is_journal: bool = False

    def segments(self) -> list[Path]:
        return sorted(path for path in self.path.iterdir() if _SEGMENT.fullmatch(path.name))


@dataclass(slots=True)
class Found:
    """``damage``: the findings in journals, which may concern any of the ``folders``."""

    folders: list[LogFolder] = field(default_factory=list)
    damage: list[str] = field(default_factory=list)


def find_folders(places: Iterable[Path], *, only_strays: bool = False) -> Found:
    """Look in data directories, in log directories, and at folders that are named directly.

    Raises:
        OSError: a place cannot be read.
    """
    paths: dict[Path, Path] = {}
    whole: set[Path] = set()  # the log directories of which all replicas are wanted
    for place in places:
        log_dir = place / "log" if (place / "log").is_dir() else place
        whole.add(log_dir.resolve())
        paths |= {path.resolve(): path for path in [place.resolve(), *sorted(log_dir.iterdir())]}
    found, by_directory = Found(), {path: list[LogFolder]() for path in sorted(whole)}
    for path in paths.values():
        if folder := _log_folder(path):
            by_directory.setdefault(path.parent.resolve(), []).append(folder)
    for directory, folders in by_directory.items():
        wanted = [folder for folder in folders if folder.is_stray or not only_strays]
        journal = Journal() if only_strays else _journal_of(directory)
        if (directory / HELD_JOURNAL_FILE).exists():
            _restrict_to_waiting(journal, directory, folders)
        is_current = _is_current(directory)
        found.damage += journal.damage
        for folder in wanted:
            kept = read_journal([folder.path / UNREPLAYED_FILE])
            key = folder.topic_id, folder.tp.partition
            batches = [one for of_log in kept.batches.values() for one in of_log]
            if is_current and not folder.is_stray:
                batches += journal.batches.pop(key, [])
            found.folders.append(replace(folder, journaled=batches))
            found.damage += kept.damage
        if directory not in whole:
            keys = {(folder.topic_id, folder.tp.partition) for folder in wanted}
            journal.batches = {key: journal.batches[key] for key in journal.batches.keys() & keys}
        found.folders += _left_overs(directory, journal, folders, {})
    for path in paths.values():
        if SET_ASIDE_JOURNAL.fullmatch(path.name) and path.is_dir():
            journal = read_journal(path / name for name in JOURNAL_FILES)
            beside = by_directory.get(path.parent.resolve(), [])
            found.folders += _left_overs(path, journal, beside, _replayed(path))
            found.damage += journal.damage
    return found


def _log_folder(path: Path) -> LogFolder | None:
    name = _FOLDER.fullmatch(path.name)
    if name and path.is_dir() and any(is_log_file(file.name) for file in path.iterdir()):
        return LogFolder(
            path, TopicPartition(name[1], int(name[2])), _topic_id(path), bool(name[3])
        )
    return None


def _topic_id(folder: Path) -> str:
    file = folder / "partition.metadata"
    found = _TOPIC_ID.search(file.read_text(errors="replace")) if file.exists() else None
    return found[1] if found else ""


def _is_current(log_dir: Path) -> bool:
    """Whether a start would replay the directory's journal."""
    file = log_dir / META_PROPERTIES_FILE
    return file.exists() and JOURNAL_MARK.strip() in file.read_bytes()


def _journal_of(log_dir: Path) -> Journal:
    is_current, paths = _is_current(log_dir), [log_dir / name for name in JOURNAL_FILES]
    is_outdated = not is_current and (log_dir / CLEAN_SHUTDOWN_FILE).exists()
    if is_outdated or SET_ASIDE_JOURNAL.fullmatch(log_dir.name):
        return Journal()
    journal = read_journal(paths)
    if is_current:
        journal.damage += [f"{path} is missing" for path in paths if not path.exists()]
    return journal


def _restrict_to_waiting(journal: Journal, log_dir: Path, folders: Sequence[LogFolder]) -> None:
    """Drop what a held journal has of logs that may have been truncated or deleted since.

    If its replay has left batches over, those without a folder may be the only copy, and stay.
    """
    waits = {
        (folder.topic_id, folder.tp.partition): (folder.path / WAITING_FILE).exists()
        for folder in folders
        if not folder.is_stray
    }
    has_left_overs = (log_dir / KEPT_JOURNAL_FILE).exists()
    journal.batches = {
        key: batches for key, batches in journal.batches.items() if waits.get(key, has_left_overs)
    }


def _replayed(folder: Path) -> dict[tuple[str, int], tuple[str, int]]:
    """Return the topic and the end of each log after the replay, by topic id and partition."""
    try:
        rows = decode_offsets((folder / REPLAYED_FILE).read_bytes())
    except (FileNotFoundError, CheckpointError):
        return {}  # All of the journal's records are then taken.
    return {
        (topic.partition("/")[2], partition): (topic.partition("/")[0], end)
        for (topic, partition), end in rows.items()
    }


def _left_overs(
    path: Path,
    journal: Journal,
    beside: Sequence[LogFolder],
    replayed: Mapping[tuple[str, int], tuple[str, int]],
) -> Iterator[LogFolder]:
    """Yield the batches that were not replayed. If a topic's name is lost, its id stands for it."""
    names = {folder.topic_id: folder.tp.topic for folder in beside}
    names |= {topic_id: topic for (topic_id, _), (topic, _) in replayed.items()}
    for (topic_id, partition), journaled in sorted(journal.batches.items()):
        _, end = replayed.get((topic_id, partition), ("", 0))
        if rest := [one for one in journaled if one.batch.header.next_offset > end]:
            tp = TopicPartition(names.get(topic_id, f"topic-with-id-{topic_id}"), partition)
            yield LogFolder(path, tp, topic_id, True, rest, is_journal=True)


def batches_in(folder: LogFolder, on_damage: Callable[[str], None]) -> Iterator[Batch]:
    """All intact batches, in order.

    After a damaged one, and after the last segment, the journal's batches follow. Then it continues
    with the next segment.

    Raises:
        OSError: a file cannot be read.
    """
    next_offset, paths = 0, folder.segments()
    for path, next_path in zip_longest(paths, paths[1:]):
        position, size, problem = 0, path.stat().st_size, ""
        next_base = int(next_path.stem) if next_path else None
        try:
            for batch, following in _checked_batches(path, size, next_base):
                if batch.header.base_offset < next_offset:  # no checksum covers the offset
                    raise corrupt(f"offset {batch.header.base_offset} follows {next_offset - 1}")
                # What looks like a gap before the batch may be a raised offset.
                is_after_gap = batch.header.base_offset > max(next_offset, int(path.stem))
                if is_after_gap and following is not None and following < batch.header.next_offset:
                    raise corrupt(f"offset {following} follows {batch.header.last_offset}")
                position, next_offset = position + len(batch.data), batch.header.next_offset
                yield batch
        except CorruptBatchError as error:
            problem = f"{path} is damaged from byte {position:,} of {size:,} on: {error.message}"
        if problem or next_base is None:
            start = max(next_offset, int(path.stem))
            for batch in _journaled(folder, start, next_base, on_damage):
                position, next_offset = position + len(batch.data), batch.header.next_offset
                yield batch
        if problem and position < size:  # Otherwise the journal has replaced a torn end.
            on_damage(problem)
    if folder.journaled and not paths:
        yield from _journaled(folder, folder.journaled[0].batch.header.base_offset, None, on_damage)


def _journaled(
    folder: LogFolder, start: int, end: int | None, on_damage: Callable[[str], None]
) -> Iterator[Batch]:
    """Yield the journal's batches between these offsets, and report the gaps before them."""
    for follows, batch in folder.journaled:
        header = batch.header
        if header.base_offset >= start and (end is None or header.next_offset <= end):
            if follows > start:
                on_damage(f"{folder.tp}: the journal lacks the offsets {start} to {follows - 1}")
            start = header.next_offset
            yield batch


def _checked_batches(
    path: Path, size: int, next_base: int | None
) -> Iterator[tuple[Batch, int | None]]:
    """Yield each batch with the offset at which the next batch or segment begins, if one does.

    Raises CorruptBatchError, OSError.
    """
    with path.open("rb") as file:
        head = file.read(HEADER_SIZE)
        while head:
            header = read_header(head)
            rest = max(0, header.size - HEADER_SIZE)
            if rest > size - file.tell():
                raise corrupt("the file ends in the middle of a record batch")
            data = head + file.read(rest)
            check_batch(data, 0, header)
            head = file.read(HEADER_SIZE)
            following = read_header(head) if len(head) == HEADER_SIZE else None
            if following is not None and following.size >= HEADER_SIZE:
                yield Batch(header, memoryview(data)), following.base_offset
            else:
                yield Batch(header, memoryview(data)), next_base


@dataclass(slots=True)
class Contents:
    """What a folder has, from offset ``start`` to ``end``.

    ``uncommitted``: base offsets of the batches whose transaction was aborted or has no end here.
    ``in_doubt``: the number of records in the latter.
    """

    folder: LogFolder
    start: int = 0
    end: int = 0
    last_epoch: int = -1
    uncommitted: set[int] = field(default_factory=set)
    in_doubt: int = 0
    damage: list[str] = field(default_factory=list)


def examine(folder: LogFolder, on_read: Callable[[int], None]) -> Contents:
    """Read all of it; ``on_read`` gets the size of each batch. Raises OSError."""
    found = Contents(folder)
    ongoing: dict[int, dict[int, int]] = {}  # by producer: record counts by base offset
    for header, data in batches_in(folder, found.damage.append):
        if not found.end:
            found.start = header.base_offset
        found.end, found.last_epoch = header.next_offset, header.partition_leader_epoch
        if header.is_control:
            if (marker := read_marker(data)) is not None:
                batches = ongoing.pop(header.producer_id, {})
                found.uncommitted.update(() if marker.committed else batches)
        elif header.is_transactional:
            ongoing.setdefault(header.producer_id, {})[header.base_offset] = header.record_count
        on_read(len(data))
    for batches in ongoing.values():
        found.uncommitted.update(batches)
        found.in_doubt += sum(batches.values())
    return found
