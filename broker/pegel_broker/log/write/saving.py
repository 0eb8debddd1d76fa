"""Saves what recovery would otherwise have to rebuild by reading the log.

A save syncs the active segment, and writes its indexes, its aborted transactions and a producer
snapshot. The recovery point then advances to the offset of the save. Recovery and truncation read
only the *tail*, which is what was appended since the latest save. A log is saved when it rolls a
segment, when it is closed, and whenever its tail has grown long.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from pegel.runtime.disks.disk import Disk
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.callbacks import ignore
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.phases import Phases, replace_file
from pegel_broker.log.producers.aborted_transactions import entries_from
from pegel_broker.log.producers.store import FrozenProducers
from pegel_broker.log.segments.index_files import (
    save_aborted,
    save_unsaved,
)
from pegel_broker.log.segments.recovery import BATCH_COST
from pegel_broker.log.segments.segment import (
    Segment,
    Unsaved,
    remove_snapshots,
    snapshot_path,
    take_unsaved,
)
from pegel_broker.log.state import LogState
from pegel_broker.log.write.syncing import LogSyncer

_log = logging.getLogger("pegel.broker")

# A log's tail is what was appended since its last save. The log is saved again once the cost of
# recovering the tail reaches this value (see ``BATCH_COST``). That happens after 32 MiB, or after
# 2,000 small batches.
TAIL_COST = 32 << 20
# Each save writes a snapshot of all producers. If that snapshot is large, the next save waits until
# the tail's recovery cost is this multiple of the snapshot's size. That keeps the bytes written by
# saves in proportion to the bytes appended.
COST_PER_SNAPSHOT_BYTE = 16


@dataclass(frozen=True, slots=True)
class SavePoint:
    """The state of a log when it ended at ``offset`` and its active segment had ``size`` bytes.

    Attributes:
        unsaved: the index entries that are not in the segment's index files yet.
        aborted: the aborted transactions whose markers are in the segment.
        closes: whether the segment is full, so that nothing more is appended to it.
        tail_bytes: how much this process has appended since the previous save point.
    """

    segment: Segment
    size: int
    offset: int
    unsaved: Unsaved
    producers: FrozenProducers
    aborted: bytes
    closes: bool
    tail_bytes: int

    @classmethod
    def of(cls, state: LogState, *, closes: bool = False, tail_bytes: int = 0) -> SavePoint:
        """Take a save point now.

        The save point must be written after all earlier ones, because its index entries count as
        saved from now on.
        """
        active = state.segments.all[-1]
        assert active.index is not None
        # Complete the time index now, in case nothing more is appended to the segment.
        active.index.add_time_entry()
        return cls(
            segment=active,
            size=active.size,
            offset=state.log_end_offset,
            unsaved=take_unsaved(active.index),
            producers=state.producers.store.freeze(),
            aborted=entries_from(state.aborted, active.base_offset),
            closes=closes,
            tail_bytes=tail_bytes,
        )

    def write(
        self, disk: Disk, on_packed: Callable[[FrozenProducers], None] = ignore
    ) -> Phases[None]:
        """Write the files of this save point.

        Call this in a disk queue, once the batches below ``offset`` are synced.

        ``on_packed`` gets the producer state, packed into the snapshot that is written.

        Each file is synced before the next is written, because recovery relies on this order: an
        index entry implies that its batch is synced, and the snapshot implies that the aborted
        transactions below its offset are synced.

        Nothing is written if the segment is still active and has no file. If it is closed, the
        snapshot is written even if the segment has no file. Retention may have removed the segment
        while the save was waiting for disk space, in which case the snapshot is the only record of
        that segment's producers.
        """
        segment = self.segment
        if not disk.exists(segment.path()):
            if not self.closes:
                return
        elif self.size:
            yield from save_unsaved(disk, segment, self.unsaved)
            yield from save_aborted(disk, segment, self.aborted)
        path = snapshot_path(segment.folder, self.offset)
        yield from replace_file(disk, path, self._snapshot(on_packed))

    def _snapshot(self, on_packed: Callable[[FrozenProducers], None]) -> bytes:
        packed = self.producers.packed()
        on_packed(packed)
        return packed.snapshot.encode()


class LogSaver:
    """Saves one log, and calls ``on_saved(point)`` once everything up to a save point is synced.

    The sync of the batches is bulk work. Only the small files that follow it go to the background
    queue, for which clients may wait.

    Attributes:
        unwritten: the save points whose batches are not all written yet, oldest first.
        unsaved_bytes: the bytes of the batches whose saves have begun, but are not done.
    """

    __slots__ = (
        "_checkpoints",
        "_due_at",
        "_on_saved",
        "_state",
        "_syncer",
        "_tail_bytes",
        "_unqueued",
        "_unsynced",
        "_writing",
        "unsaved_bytes",
        "unwritten",
    )

    def __init__(
        self,
        state: LogState,
        checkpoints: DirectoryCheckpoints,
        syncer: LogSyncer,
        on_saved: Callable[[SavePoint], None],
    ) -> None:
        self._state = state
        self._syncer = syncer
        self._checkpoints = checkpoints
        self._on_saved = on_saved
        # The saver considers a save again once the cost of recovering the tail reaches this value.
        self._due_at = 0
        self._tail_bytes = 0
        self._writing: SavePoint | None = None  # the save that the background queue has begun
        self.unwritten: list[SavePoint] = []
        # The save points that wait for their sync, each with the calls that have to follow it.
        self._unsynced: list[tuple[SavePoint, list[Callable[[], None]]]] = []
        self._unqueued = 0  # the saves that have not reached the background queue
        self.unsaved_bytes = 0

    # --- when ---

    def on_loaded(self) -> None:
        """Request a save if much of the log is unsaved, or if a closed segment was never saved.

        A closed segment has to be saved for two reasons: compaction waits until the recovery point
        is past the segment, and retention needs the producer snapshot.
        """
        self.consider()
        state, segments = self._state, self._state.segments
        saved = min(state.durability.recovery_point, segments.saved_up_to(state.log_end_offset))
        if len(segments.all) > 1 and saved < segments.all[-1].base_offset:
            self._checkpoints.saves.request(self)

    def on_appended(self, size: int, batches: int) -> None:
        self._tail_bytes += size
        self._state.tail_cost = cost = self._state.tail_cost + size + batches * BATCH_COST
        if cost >= self._due_at:
            self.consider()

    def consider(self) -> None:
        """Request a save from ``SaveTurns`` if much has been appended since the last save."""
        self._due_at = self._worthwhile_cost()
        if self._state.tail_cost >= self._due_at:
            # Raise the threshold, so that the next append does not request a save again.
            self._due_at += self._state.tail_cost
            self._checkpoints.saves.request(self)
        else:
            self._checkpoints.saves.forget(self)

    def _worthwhile_cost(self) -> int:
        return max(TAIL_COST, COST_PER_SNAPSHOT_BYTE * self._state.producers.store.snapshot_bytes)

    @property
    def urgency(self) -> float:
        return self._state.tail_cost / self._worthwhile_cost()

    # --- saving ---

    def save(self, *, closes: bool = False) -> None:
        """Save the log as it is now.

        This does nothing during a truncation. The truncation calls ``consider`` when it ends.
        """
        state = self._state
        if state.truncation is not None or state.offline is not None or state.deleted:
            return
        self.unwritten.append(SavePoint.of(state, closes=closes, tail_bytes=self._tail_bytes))
        self._checkpoints.directory.segment_budget.saves += 1
        self._unqueued += 1
        state.tail_cost = self._tail_bytes = 0
        self.consider()
        # Begin the save right away if all its batches are written already.
        self.on_written()

    def on_written(self) -> None:
        """Begin the saves for which all batches are written."""
        directory = self._checkpoints.directory
        while self.unwritten and self.unwritten[0].segment.written >= self.unwritten[0].size:
            point = self.unwritten.pop(0)
            if point.closes:
                directory.run("write", point.segment.close_writer)
            self._count_unsaved(point.tail_bytes)
            self._unsynced.append((point, []))
            if not self._is_synced(point):
                self._syncer.sync_segments(ignore, is_awaited=False)
        self.on_synced()

    def _is_synced(self, point: SavePoint) -> bool:
        return self._syncer.is_synced(point.segment, point.size)

    def on_synced(self) -> None:
        """Go on with the saves for which all batches are synced."""
        state, directory = self._state, self._checkpoints.directory
        while self._unsynced and self._is_synced(self._unsynced[0][0]):
            point, calls = self._unsynced.pop(0)
            self._unqueued -= 1
            # Write the leader epochs before the save, because recovery rebuilds only the epochs
            # that begin after the last save.
            self._checkpoints.write_epochs(state)
            directory.run_phases(
                state.folder, partial(self._write, point), partial(self._saved, point)
            )
            for call in calls:
                call()

    def when_queued(self, call: Callable[[], None], *, is_awaited: bool = False) -> None:
        """Call ``call`` once the saves of the written batches are in the background queue."""
        if not self._unsynced:
            call()
            return
        self._unsynced[-1][1].append(call)
        if is_awaited:
            self._syncer.sync_segments(ignore, is_awaited=True)

    def _count_unsaved(self, size: int) -> None:
        self.unsaved_bytes += size
        self._checkpoints.directory.count_unsaved(size)

    def _write(self, point: SavePoint) -> Phases[FrozenProducers | None]:
        """Write one save point, and return the producers of its snapshot, if there is one.

        Once a save has failed permanently, later saves are skipped. A successful later save would
        make recovery trust the incomplete files of the failed one.
        """
        if self._state.deleted or (self._writing or point) is not point:
            return None
        self._writing = point
        directory = self._checkpoints.directory
        packed: list[FrozenProducers] = []
        yield from point.write(directory.disk, packed.append)
        self._writing = None
        directory.replaced_buffers.add(point.producers.snapshot.size)
        return packed[0] if packed else None

    def _saved(self, point: SavePoint, packed: FrozenProducers | None) -> None:
        state = self._state
        self._count_unsaved(-point.tail_bytes)
        self._checkpoints.directory.segment_budget.saves -= 1
        if packed is None or state.deleted:
            return
        state.producers.store.adopt(packed)
        state.segments.add_snapshot(point.offset)
        self._on_saved(point)
        if state.truncation is None:
            # Keep all snapshots during a truncation, because the truncation may need to load one of
            # them.
            self._remove(state.segments.take_superseded_snapshots(state.high_watermark))

    def _remove(self, snapshots: list[int]) -> None:
        state, directory = self._state, self._checkpoints.directory

        # A snapshot that stays is listed again, so that a truncation or the next save removes it.
        def remove() -> list[int]:
            try:
                if not state.deleted:
                    remove_snapshots(directory.disk, state.folder, snapshots)
            except OSError as error:
                _log.warning("an old producer snapshot cannot be removed yet: %s", error)
                paths = {offset: snapshot_path(state.folder, offset) for offset in snapshots}
                return [offset for offset, path in paths.items() if directory.disk.exists(path)]
            return []

        def removed(left: list[int]) -> None:
            if left:
                state.segments.snapshots = sorted({*state.segments.snapshots, *left})

        if snapshots:
            directory.run("background", remove, removed)

    def expire_producers(self, until_ms: int) -> None:
        """In the background, forget the producers that wrote nothing after this time."""
        producers = self._state.producers
        producers.expire_verifications(until_ms)
        # Keep a reference to the current store, because a truncation may give the log a new store
        # before the producers have been packed into a new snapshot.
        store, directory = producers.store, self._checkpoints.directory

        def adopt(packed: FrozenProducers) -> None:
            before = len(store)
            store.adopt(packed)
            if (count := before - len(store)) > 0:
                name = f"{self._state.topic}-{self._state.partition}"
                _log.info(Event("producers_deleted", partition=name, count=count, reason="expired"))

        def pack(frozen: FrozenProducers) -> FrozenProducers:
            packed = frozen.packed(expire_until_ms=until_ms)
            if packed.snapshot is not frozen.snapshot:
                directory.replaced_buffers.add(frozen.snapshot.size)
            return packed

        if len(store):
            directory.run("background", partial(pack, store.freeze()), adopt)

    def on_deleted(self) -> None:
        self.unwritten.clear()
        self._on_saved = ignore

    def release(self) -> None:
        """Withdraw any request for a save, because the log is deleted or has failed."""
        self._checkpoints.saves.forget(self)
        self._checkpoints.directory.segment_budget.saves -= self._unqueued
        unsynced, self._unsynced, self._unqueued = self._unsynced, [], 0
        self._count_unsaved(-sum(point.tail_bytes for point, _calls in unsynced))
