"""Finds and reads the folders of replicas in Kafka's file format, without a broker. Calls block."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from itertools import zip_longest
from pathlib import Path

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import HEADER_SIZE, check_batch, corrupt, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.control import read_marker
from pegel.types import TopicPartition

_FOLDER = re.compile(r"([a-zA-Z0-9._-]+)(?:-|\++)(\d+)(\.[0-9a-f]{32}-stray)?")
_SEGMENT = re.compile(r"\d{20}\.log")
_TOPIC_ID = re.compile(r"^topic_id: (\S+)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class LogFolder:
    """``is_stray``: a broker has set it aside. ``topic_id`` is empty if its file is damaged."""

    path: Path
    tp: TopicPartition
    topic_id: str
    is_stray: bool

    def segments(self) -> list[Path]:
        return sorted(path for path in self.path.iterdir() if _SEGMENT.fullmatch(path.name))


def find_folders(places: Iterable[Path]) -> list[LogFolder]:
    """In data directories, in log directories, or named directly. Raises OSError."""
    found: dict[Path, LogFolder] = {}
    for place in places:
        log_dir = place / "log" if (place / "log").is_dir() else place
        for path in [place.resolve(), *sorted(log_dir.iterdir())]:
            name = _FOLDER.fullmatch(path.name)
            if name and path.is_dir() and any(_SEGMENT.fullmatch(p.name) for p in path.iterdir()):
                tp = TopicPartition(name[1], int(name[2]))
                found[path.resolve()] = LogFolder(path, tp, _topic_id(path), bool(name[3]))
    return list(found.values())


def _topic_id(folder: Path) -> str:
    file = folder / "partition.metadata"
    found = _TOPIC_ID.search(file.read_text(errors="replace")) if file.exists() else None
    return found[1] if found else ""


def batches_in(folder: LogFolder, on_damage: Callable[[str], None]) -> Iterator[Batch]:
    """All intact batches, in order. After a damaged one, it continues with the next segment.

    Raises:
        OSError: a file cannot be read.
    """
    next_offset, paths = 0, folder.segments()
    for path, next_path in zip_longest(paths, paths[1:]):
        position, size = 0, path.stat().st_size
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
            on_damage(f"{path} is damaged from byte {position:,} of {size:,} on: {error.message}")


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
