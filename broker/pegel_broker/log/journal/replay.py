"""Reads a directory's journal at the start, and restores the batches that a power cut has cost.

The replay only appends batches that continue a log's end. So it is not affected by rolled segments,
retention or compaction, and it can be repeated. Everything here blocks.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from uuid import UUID

from pegel.protocol.record_batch.batch import read_header
from pegel.runtime.disks.disk import Disk, File
from pegel.runtime.scheduling.callbacks import ignore
from pegel_broker.log.checkpoint_files import JOURNAL_FILES, UNREPLAYED_FILE
from pegel_broker.log.journal import format as journal_format
from pegel_broker.log.journal.files import is_marked, laps_of_files
from pegel_broker.log.journal.format import BLOCK, Damage, Entry, Lap
from pegel_broker.log.results import Buffer
from pegel_broker.log.segments.segment import read_if_there

_ONLY_LAP = Lap(0, 0)  # of the file that a damaged log keeps


@dataclass(slots=True)
class Stretch:
    """Consecutive batches of one log. They continue a log that ends within these offsets."""

    start_offset: int
    end_offset: int
    batches: bytearray


@dataclass(frozen=True, slots=True)
class JournaledBatches:
    """What the journal has for the log in ``folder``.

    Attributes:
        was_kept: see ``keep``.
        report: takes the finding that batches could not be replayed.
        check_room: gets the number of bytes before they are appended, and may raise OSError.
    """

    folder: str
    key: bytes
    stretches: Sequence[Stretch]
    was_kept: bool
    report: Callable[[str], None]
    check_room: Callable[[int], None] = ignore

    def reach(self, end: int) -> int:
        """Return the offset up to which the batches can continue a log that ends at ``end``."""
        for stretch in self.stretches:
            if stretch.start_offset <= end < stretch.end_offset:
                end = stretch.end_offset
        return end

    def append_missing(self, disk: Disk, segment_path: str, end: int) -> int:
        """Append the batches that continue a log which ends at ``end``, and return its new end."""
        for stretch in self.stretches:
            if stretch.start_offset <= end < stretch.end_offset:
                with closing(disk.open(segment_path, create=True)) as file:
                    if _continue(file, end, stretch, self.check_room):
                        end = stretch.end_offset
        if any(stretch.end_offset > end for stretch in self.stretches):
            self.report(f"{self.folder}: the journal has batches that do not continue offset {end}")
        return end

    def keep(self, disk: Disk) -> None:
        """Keep the batches of a damaged log in its folder, for the start that can load the log."""
        parts: list[Buffer] = []
        for stretch in self.stretches:
            offsets, batches = (stretch.start_offset, stretch.end_offset), stretch.batches
            parts += [journal_format.entry_header(self.key, *offsets, len(batches)), batches]
        if parts:
            head = journal_format.encode_head(_ONLY_LAP)
            only_round = journal_format.encode_round(_ONLY_LAP, BLOCK, parts)
            disk.write_file(f"{self.folder}/{UNREPLAYED_FILE}", head + only_round + bytes(BLOCK))

    def on_replayed(self, disk: Disk) -> None:
        """Remove what ``keep`` has written, because the log is loaded and synced."""
        if self.was_kept:
            disk.remove(f"{self.folder}/{UNREPLAYED_FILE}")
            disk.sync_directory(self.folder)


def _continue(segment: File, end: int, stretch: Stretch, check_room: Callable[[int], None]) -> bool:
    """Append the batches from ``end`` on, unless the segment ends with another history."""
    batches, previous, position = memoryview(stretch.batches), 0, 0
    while (header := read_header(batches, position)).next_offset <= end:
        previous, position = position, position + header.size
    last, size = batches[previous:position], segment.size()
    if size and last and segment.read(max(0, size - len(last)), len(last)) != last:
        return False
    check_room(len(batches) - position)
    try:
        segment.append([batches[position:]])
    except OSError:
        segment.truncate(size)  # On a full disk, the start needs that room for other things.
        raise
    return True


@dataclass(slots=True)
class FoundJournal:
    """What a journal has for each log, by the log's key, oldest first.

    ``damage`` names each place at which synced records may be missing. ``has_left_overs`` says
    that there are intact batches which no log has taken.
    """

    stretches: dict[bytes, list[Stretch]] = field(default_factory=dict)
    damage: list[str] = field(default_factory=list)
    has_left_overs: bool = False
    _without_id: dict[str, int] = field(default_factory=dict)  # partitions, by their folders

    def take(self, disk: Disk, folder: str, topic_id: UUID, partition: int) -> JournaledBatches:
        """Return the batches of one log, including those that an earlier start has kept."""
        key = journal_format.key_of(topic_id, partition)
        if not topic_id.int:
            self._without_id[folder] = partition
        kept, path = FoundJournal(), f"{folder}/{UNREPLAYED_FILE}"
        if (data := read_if_there(disk, path)) is not None:
            kept.read_file(path, data, _ONLY_LAP)
        self.damage += kept.damage
        stretches = kept.stretches.get(key, []) + self.stretches.pop(key, [])
        return JournaledBatches(folder, key, stretches, data is not None, self._on_left_over)

    def restrict_to(self, logs: Iterable[tuple[UUID, int]]) -> None:
        """Forget the batches of all other logs, by topic id and partition."""
        keys = {journal_format.key_of(*log) for log in logs}
        self.stretches = {key: found for key, found in self.stretches.items() if key in keys}

    def _on_left_over(self, finding: str) -> None:
        self.damage.append(finding)
        self.has_left_overs = True

    def check_untaken(self, vanished: Iterable[tuple[str, int]]) -> None:
        """Report the batches that no log has taken, if they may belong to a log without an id.

        The ``vanished`` logs have lost their ids with their folders. Any other batches belong to
        deleted replicas.
        """
        partitions = set(map(journal_format.partition_of, self.stretches))
        for folder, partition in self._without_id.items():
            if partition in partitions:
                self._on_left_over(f"{folder} has lost its topic id, so it was not replayed")
        for topic, partition in vanished:
            if partition in partitions:
                self._on_left_over(f"{topic}-{partition} has no folder, so it was not replayed")

    def read_file(self, path: str, data: bytes, lap: Lap) -> None:
        for found in journal_format.read_entries(data, lap):
            if isinstance(found, Damage):
                self.damage.append(f"{path}, byte {found.position}: {found.problem}")
            elif found.is_void:
                self.stretches.pop(found.key, None)
            else:
                self._add(found)

    def _add(self, entry: Entry) -> None:
        stretches = self.stretches.setdefault(entry.key, [])
        if stretches and stretches[-1].end_offset == entry.start_offset:
            stretches[-1].end_offset = entry.end_offset
            stretches[-1].batches += entry.batches
        else:
            # The first batch of an empty replica may begin before the log's start offset.
            start_offset = min(entry.start_offset, read_header(entry.batches).base_offset)
            stretches.append(Stretch(start_offset, entry.end_offset, bytearray(entry.batches)))


def read_journal(disk: Disk, path: str) -> FoundJournal:
    """Read the journal of the log directory ``path``; the result is empty if there is none."""
    journal, laps = FoundJournal(), laps_of_files(disk, path)
    for file, lap in laps.items():
        if lap is None:
            journal.damage.append(f"{file}: the first block is invalid")
        else:
            journal.read_file(file, disk.read_file(file), lap)
    if is_marked(disk, path):
        files = [f"{path}/{name}" for name in JOURNAL_FILES]
        journal.damage += [f"{file} is missing" for file in files if file not in laps]
    elif journal.stretches:
        # A release without a journal may have truncated or replaced the logs since.
        problem = f"{path}: the journal was not replayed before meta.properties was replaced"
        return FoundJournal(damage=[problem], has_left_overs=True)
    return journal
