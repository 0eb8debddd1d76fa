"""Rebuilds the producer state of a log from a snapshot and the batches after it."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Sequence
from functools import partial

from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.control import read_marker
from pegel.protocol.record_batch.kernel import Run, details_of
from pegel.runtime.disks.disk import Disk
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.phases import DirectoryEntries, Phases
from pegel_broker.log.producers.producer_state import ProducerTable, batches_to_apply
from pegel_broker.log.producers.snapshot import EMPTY_SNAPSHOT, Snapshot, SnapshotError
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index_lookup import (
    indexed_byte,
    indexed_position,
)
from pegel_broker.log.segments.runs import header_at, part_of
from pegel_broker.log.segments.segment import (
    Segment,
    open_segment,
    read_if_there,
    remove_snapshots,
    snapshot_path,
)

# Snapshots that were written by Kafka, or in data format 3, have only the last batch of each
# producer. A producer's earlier batches are needed to tell a retry from a gap in the sequence
# numbers. So those batches are read from the log, starting this many bytes before the snapshot's
# offset.
REFILL_BYTES = 512 << 10
# To limit its memory use, a long replay encodes the producer objects into a snapshot after every
# ``PACK_AFTER`` batches that have a producer id. Encoding copies all producers. So if there are
# very many, the interval grows to one batch for every ``PRODUCERS_PER_BATCH`` producers.
PACK_AFTER = 20_000
PRODUCERS_PER_BATCH = 50

OnRun = Callable[[Segment, recovery.Reader, Run], None]


class ProducerReplay:
    """Rebuilds the producer state from a snapshot and the batches that follow it.

    The replay starts from the newest valid snapshot whose offset does not exceed ``at_most``. All
    methods block.

    Recovery calls ``take`` with each run that it reads anyway, so that no batch is read twice.
    ``catch_up`` reads the batches that recovery skips.

    Attributes:
        start: the offset up to which the snapshot describes the log.
        snapshots: offsets of that snapshot and the older ones.
        unusable: offsets of the other snapshots, which are invalid or do not describe this log.
        aborted: the transactions whose abort markers are at or after ``start``.
        cost: the cost of recovering the batches after ``start``; see ``recovery.BATCH_COST``.
    """

    def __init__(
        self,
        disk: Disk,
        segments: Sequence[Segment],
        snapshots: Sequence[int],
        *,
        at_most: int,
        high_watermark: int,
        progress: LoadProgress,
    ) -> None:
        self._disk = disk
        self._segments = segments
        self._high_watermark = high_watermark
        self._progress = progress
        self.snapshots = sorted(snapshots)
        self.unusable: list[int] = []
        snapshot = self._load_snapshot(at_most)
        self._table = ProducerTable(snapshot)
        self._may_lack_batches = len(snapshot) > 0 and not snapshot.has_earlier_batches
        self.start = self._next_offset = max([segments[0].base_offset, *self.snapshots[-1:]])
        self.aborted = bytearray()
        self.cost = 0
        self._unpacked = 0

    def _load_snapshot(self, at_most: int) -> Snapshot:
        """Load the newest usable snapshot.

        A snapshot from before the first segment is unusable, because the batches between the
        snapshot and that segment are gone. A transaction whose marker was among those batches would
        stay open forever.
        """
        while self.snapshots:
            offset = self.snapshots[-1]
            if self._segments[0].base_offset <= offset <= at_most:
                data = read_if_there(self._disk, snapshot_path(self._segments[0].folder, offset))
                try:
                    return Snapshot.decode(data or b"")
                except SnapshotError:
                    pass
            self.unusable.append(self.snapshots.pop())
        return EMPTY_SNAPSHOT

    def take(self, segment: Segment, read: recovery.Reader, run: Run) -> None:
        """Apply the run's batches to the producer state.

        All earlier batches must have been applied. Batches that were already applied are ignored.

        Raises:
            CorruptLogError: a batch is an unreadable marker, which must not be skipped.
        """
        if run.next_offset <= self._next_offset:
            return
        _, next_offsets, _ = details_of(run.details)
        if applied := bisect_right(next_offsets, self._next_offset):
            run = part_of(run, applied, run.batches - applied)
        for position in batches_to_apply(run):
            header = header_at(run, position)
            if header.base_offset >= self._next_offset:
                self._apply(segment, read, position, header)
        self._next_offset = run.next_offset
        self.cost += run.end - run.start + run.batches * recovery.BATCH_COST

    def _apply(self, segment: Segment, read: recovery.Reader, at: int, header: BatchHeader) -> None:
        table, offset = self._table, header.base_offset
        if header.is_control:
            try:
                marker = read_marker(read(at, header.size)) if header.record_count else None
            except CorruptBatchError as error:
                raise CorruptLogError(segment.path(), at, str(error)) from None
            aborted = table.end_transaction(header, marker, offset)
            if aborted is not None:
                self.aborted += aborted.encode()
        else:
            table.update(header, offset)
        self._unpacked += 1
        if self._unpacked >= PACK_AFTER and self._unpacked * PRODUCERS_PER_BATCH >= len(table):
            self._unpacked = 0
            table.unstable.on_committed(self._high_watermark)
            table.store.adopt(table.store.freeze().packed())

    def catch_up(self, end_offset: int) -> None:
        """Read and apply the batches below ``end_offset`` that have not been applied yet.

        Raises:
            CorruptLogError: one of the batches is damaged. Skipping it would make the producer
                state wrong.
        """
        start, segments = self._next_offset, self._segments
        if start >= end_offset:
            return
        for number, segment in enumerate(segments):
            following = segments[number + 1].base_offset if number + 1 < len(segments) else None
            if segment.base_offset < end_offset and (following is None or following > start):
                position = indexed_position(self._disk, segment, start - 1)
                end = self._scan(segment, position, end_offset, self.take)
                if end.problem is not None and end.next_offset < end_offset:
                    raise CorruptLogError(segment.path(), end.position, end.problem)
        self._next_offset = end_offset

    def finish(self, log_end_offset: int) -> ProducerTable:
        """Return the state of the producers at the end of the log."""
        self.catch_up(log_end_offset)
        if self._may_lack_batches:
            self._refill()
        self._table.date_transactions(self._written_by)
        return self._table

    def remove_unusable(self) -> Phases[None]:
        """Remove the unusable snapshots, and sync the removal.

        Otherwise they would look usable once the log has grown past their offsets.
        """
        if self.unusable:
            folder = self._segments[0].folder
            remove_snapshots(self._disk, folder, self.unusable)
            yield [DirectoryEntries(folder)]

    def _written_by(self, offset: int) -> int:
        """Return when the segment with this offset last changed, or the first one if it is gone.

        The batch is at least that old, so no transaction appears to have waited longer than it has.
        """
        earlier = [segment for segment in self._segments if segment.base_offset <= offset]
        segment = earlier[-1] if earlier else self._segments[0]
        path = segment.path()
        return self._disk.modified_ms(path) if self._disk.exists(path) else segment.created_ms

    def _refill(self) -> None:
        """Read the log to restore the producers' earlier batches, which the snapshot lacks.

        This reads the headers in the last ``REFILL_BYTES`` before the snapshot, within one segment.
        """
        before = [s for s in self._segments if s.base_offset < self.start]
        if not before:
            return
        segment = before[-1]
        position = indexed_position(self._disk, segment, self.start - 1) - REFILL_BYTES
        if position > 0:
            position = indexed_byte(self._disk, segment, position)
        headers: dict[int, list[BatchHeader]] = {}

        def collect(_: Segment, _read: recovery.Reader, run: Run) -> None:
            for position in details_of(run.details)[0]:
                header = header_at(run, position)
                headers.setdefault(header.producer_id, []).append(header)

        self._scan(segment, max(position, 0), self.start, collect)
        for producer_id, of_one in headers.items():
            self._table.refill(producer_id, of_one)

    def _scan(
        self, segment: Segment, position: int, end_offset: int, take: OnRun
    ) -> recovery.ScanEnd:
        """Call ``take`` for the batches from byte ``position`` up to ``end_offset``."""
        if segment.size - position < HEADER_SIZE:
            return recovery.ScanEnd(position, segment.base_offset, None)
        file = open_segment(self._disk, segment)
        read = self._progress.counting(file.read)
        try:
            first = read_header(read(position, HEADER_SIZE))
            return recovery.scan_batches(
                read,
                segment.size,
                position,
                first.base_offset,
                partial(take, segment, read),
                gaps=True,
                checksums=False,
                end_offset=end_offset,
            )
        finally:
            file.close()
