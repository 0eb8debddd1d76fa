"""Reads the batches in a broker's journal, without a broker and despite damage. Calls block."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple
from uuid import UUID

from pegel.batches import Batch
from pegel.protocol.record_batch.batch import HEADER_SIZE, check_batch, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel_broker.log.checkpoint_files import encode_uuid
from pegel_broker.log.journal import format as journal_format
from pegel_broker.log.journal.format import Damage, Entry, Lap

# A higher number is damage, and would have a restore create that many partitions.
_PARTITIONS_MAX = 10_000


class Journaled(NamedTuple):
    """A batch, and the offset at which its log ended before it. Compaction leaves gaps between."""

    follows: int
    batch: Batch


@dataclass(slots=True)
class Journal:
    """``batches``: by topic id and partition, oldest first. ``damage``: where some may be lost."""

    batches: dict[tuple[str, int], list[Journaled]] = field(default_factory=dict)
    damage: list[str] = field(default_factory=list)

    def add(self, entry: Entry) -> None:
        topic_id = encode_uuid(UUID(bytes=entry.key[:16]))
        key = topic_id, journal_format.partition_of(entry.key)
        if entry.is_void:
            self.batches.pop(key, None)
        else:
            self.batches.setdefault(key, []).extend(_intact_batches(entry))


def read_journal(paths: Iterable[Path]) -> Journal:
    """Read those of these journal files that exist. Raises OSError."""
    journal, files = Journal(), list[tuple[Lap, Path, bytes]]()
    for path in filter(Path.exists, paths):
        data = path.read_bytes()
        if (lap := journal_format.decode_head(data)) is None:
            journal.damage.append(f"{path} is damaged in its first block")
            lap = journal_format.lap_of_first_round(data)
        if lap is not None:
            files.append((lap, path, data))
    for lap, path, data in sorted(files):
        for found in journal_format.read_entries(data, lap):
            if isinstance(found, Damage):
                journal.damage.append(
                    f"{path} is damaged at byte {found.position:,}: {found.problem}"
                )
                for entry in journal_format.unchecked_entries(data, found.position, lap):
                    if journal_format.partition_of(entry.key) < _PARTITIONS_MAX:
                        journal.add(entry)
            else:
                journal.add(found)
    return journal


def _intact_batches(entry: Entry) -> Iterator[Journaled]:
    rest, follows = memoryview(entry.batches), entry.start_offset
    while len(rest) >= HEADER_SIZE and (header := read_header(rest)).size >= HEADER_SIZE:
        data, rest = rest[: header.size], rest[header.size :]
        # No checksum of the batch covers its offset, but the next batch or the entry confirms it.
        end = read_header(rest).base_offset if len(rest) >= HEADER_SIZE else entry.end_offset
        with suppress(CorruptBatchError):
            check_batch(data, 0, header)
            if header.base_offset == follows or follows < header.next_offset <= end:
                yield Journaled(follows, Batch(header, data))
        follows = header.next_offset
