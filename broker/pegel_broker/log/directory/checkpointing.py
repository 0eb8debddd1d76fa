"""Writes the checkpoint files of a log directory and the small files of its logs.

There is no timer while nothing has changed.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing, suppress
from functools import partial
from itertools import chain, islice
from random import Random

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.retry import unless_full
from pegel.runtime.disks.sync_threads import SYNCS_AT_ONCE
from pegel_broker.log.checkpoint_files import (
    CLEANER_FILE,
    DELETING_FILE,
    FEW_EPOCHS,
    HIGH_WATERMARK_FILE,
    LEADER_EPOCH_CHECKSUM_FILE,
    LEADER_EPOCH_FILE,
    LOG_START_FILE,
    PARTITION_METADATA_FILE,
    RECOVERY_POINT_FILE,
    encode_checksum,
    encode_epochs,
    encode_offsets,
    encode_partition_metadata,
)
from pegel_broker.log.directory.check_turns import CheckTurns
from pegel_broker.log.directory.flush_timer import FlushTimer
from pegel_broker.log.directory.folder_moves import FolderMoves
from pegel_broker.log.directory.leftovers import Leftovers, in_one_step
from pegel_broker.log.directory.log_directory import LogDirectory, WritableLog
from pegel_broker.log.directory.save_turns import SaveTurns
from pegel_broker.log.directory.set_aside import SetAsideFolders
from pegel_broker.log.phases import DirectoryEntries, FileContent, Phases, replace_file
from pegel_broker.log.segments.segment import read_if_there, write_tail
from pegel_broker.log.state import LogState

_log = logging.getLogger("pegel.broker")

# Kafka: replica.high.watermark.checkpoint.interval.ms.
CHECKPOINT_INTERVAL = 5.0
# The per-log files (leader epochs, topic id) are written in groups of this many, which share their
# flushes. Each group is followed by a pause that lasts ``REST_FACTOR`` times as long as the group
# took. The pause is needed because all writes share the file system's journal, so appends have to
# wait while these files are written.
FILES_AT_ONCE = SYNCS_AT_ONCE
REST_FACTOR = 2

_WriteFile = Callable[[], Phases[None]]

_CONTENT: dict[str, Callable[[LogState], int | None]] = {
    # Recovery treats a log that ends below this checkpoint as damaged. A follower that is catching
    # up may know a high watermark beyond what it has written, so the checkpoint is capped at the
    # written offset.
    HIGH_WATERMARK_FILE: lambda log: min(log.high_watermark, log.durability.written_offset),
    RECOVERY_POINT_FILE: lambda log: log.durability.recovery_point,
    # Kafka checkpoints the log start offset only if it lies within the first segment. Pegel also
    # checkpoints that offset while the files of removed segments still exist. Otherwise a restart
    # would find those files, and deleted records would reappear.
    LOG_START_FILE: lambda log: (
        log.log_start_offset
        if log.removals or log.log_start_offset > log.segments.first_offset
        else None
    ),
    CLEANER_FILE: lambda log: log.cleaned_offset if log.cleaned_offset > 0 else None,
}


class DirectoryCheckpoints:
    """The logs of one directory, and the checkpoint files that have to be written for them."""

    def __init__(self, directory: LogDirectory, random: Random) -> None:
        self.directory = directory
        self.syncs = FlushTimer(directory.clock.monotonic)
        self.saves = SaveTurns(directory)
        self.checks = CheckTurns()
        self.leftovers = Leftovers(directory)
        self.set_aside = SetAsideFolders(directory, self.leftovers)
        self._moves = FolderMoves(directory.disk)
        self._random = random
        self.logs: dict[tuple[str, int], LogState] = {}
        # This maps each log that could not be loaded to its offset in each checkpoint file. Each
        # new checkpoint repeats these offsets unchanged.
        self.refused: dict[tuple[str, int], Mapping[str, int]] = {}
        self._dirty_files: dict[str, None] = {}
        # Deleted logs that may still be listed in the checkpoint files.
        self._named: dict[tuple[str, int], None] = {}
        self._is_deleting = False  # whether the file ``DELETING_FILE`` may exist
        self._is_trying = False  # see ``try_disk``
        self._awaited: list[Callable[[], None]] = []
        self._awaited_handle: asyncio.Handle | None = None
        self._dirty_epochs: dict[LogState, None] = {}
        self._dirty_ids: dict[LogState, None] = {}
        # The logs whose ids are being synced, each with the writer that waits for that, if any.
        self._syncing_ids: dict[LogState, WritableLog | None] = {}
        self._files_handle: asyncio.Handle | None = None
        self._batches_in_flight = 0  # The number of groups of small files that are being written.
        self._renames: list[tuple[str, str, Callable[[bool], None]]] = []
        self._timer: asyncio.TimerHandle | None = None
        self._loop = asyncio.get_running_loop()

    def on_loaded(self) -> None:
        """Save the logs right away if their recovery took long (see ``write/saving.py``).

        A save writes a log's indexes and producer snapshot, and advances its recovery point. On the
        regular schedule, the save and the checkpoint after it would take about ten seconds. If the
        broker crashed again within that time, it would have to recover the same records once more.
        """
        self.count_segments()
        if self.saves.save_urgent():
            self.directory.run("background", lambda: None, lambda _: self.write_checkpoints())

    def count_segments(self) -> None:
        """Tell the directory's budget how many closed segments the logs have now."""
        budget = self.directory.segment_budget
        budget.closed = sum([len(log.segments.all) - 1 for log in self.logs.values()])
        if budget.has_too_many_segments:
            _log.warning(
                "%s has %d segments, which is all that the memory holds: new ones grow to 64 MiB, "
                "so retention may come later; raise segment.bytes or segment.ms, or add memory",
                self.directory.path,
                budget.closed,
            )

    # --- checkpoint files ---

    def mark(self, file_name: str) -> None:
        """Schedule this checkpoint file to be written within ``CHECKPOINT_INTERVAL``."""
        self._dirty_files[file_name] = None
        if self._timer is None:
            self._timer = self._loop.call_later(CHECKPOINT_INTERVAL, self.write_checkpoints)

    def mark_all(self) -> None:
        for name in _CONTENT:
            self.mark(name)

    def write_checkpoints(self, done: Callable[[None], None] | None = None) -> None:
        """Write the changed checkpoint files now."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        # A deleted log must leave this list too, before another log gets its name.
        self.directory.synced_logs.write()
        names = sorted(self._dirty_files)
        self._dirty_files.clear()
        whole = set(names) >= set(_CONTENT)
        here = self.logs.keys() | self.refused.keys()
        unnamed = [key for key in self._named if key not in here] if whole else []
        contents = [(f"{self.directory.path}/{n}", self._rows(n)) for n in names]
        disk = self.directory.disk

        def write() -> None:
            for path, rows in contents:
                disk.write_file(path, encode_offsets(sorted(rows)))

        def end_deleting() -> None:
            with suppress(OSError):  # The next deletion or start tries again.
                disk.remove(f"{self.directory.path}/{DELETING_FILE}")

        def written(_result: None) -> None:
            for key in unnamed:
                self._named.pop(key, None)
            if self._is_deleting and whole and not (self._named or self._dirty_files):
                self._is_deleting = False
                self.directory.run("background", end_deleting, makes_room=True)
            if done is not None:
                done(None)

        if contents or done is not None:
            self.directory.run("background", write, written)

    def try_disk(self) -> None:
        """Write a checkpoint although nothing has changed, unless such a write is under way."""

        def done(_result: None) -> None:
            self._is_trying = False

        if not self._is_trying:
            self._is_trying = True
            self.mark(HIGH_WATERMARK_FILE)
            self.write_checkpoints(done)

    def when_written(self, call: Callable[[], None]) -> None:
        """Call ``call`` once the changed checkpoint files are written.

        All calls in one event loop iteration share one write, and so do those that come during
        that write. Sharing matters because each file lists every log, and a thousand logs may have
        to be truncated at once after the loss of a broker.
        """
        if self._awaited_handle is None:
            self._awaited_handle = self._loop.call_soon(self._write_awaited)
        self._awaited.append(call)

    def _write_awaited(self) -> None:
        waiting, self._awaited = self._awaited, []

        def written(_result: None) -> None:
            has_more = bool(self._awaited)
            self._awaited_handle = self._loop.call_soon(self._write_awaited) if has_more else None
            for call in waiting:
                call()

        self.write_checkpoints(written)

    def offline_logs(self) -> list[tuple[str, int]]:
        """Return the logs that are offline, including those that could not be loaded."""
        failed = [key for key, log in self.logs.items() if log.offline is not None]
        return sorted([*failed, *self.refused])

    def on_gone(self, keys: Iterable[tuple[str, int]]) -> None:
        """Note that these logs are listed in the checkpoint files but no longer exist."""
        self._named.update(dict.fromkeys(keys))

    def finish_deleting(self) -> None:
        """Write the checkpoints soon, because they may list logs that the previous run deleted."""
        self._is_deleting = True
        self.mark_all()

    def before_making(self, key: tuple[str, int], make: Callable[[], None]) -> None:
        """Call ``make`` to create a log, once no checkpoint lists an older log of the same name.

        A deleted log with the same name may still be listed in the checkpoints. After a crash,
        recovery would compare the new log with the old log's offsets, and conclude that synced
        records are missing.
        """
        if key not in self._named:
            make()
            return
        del self._named[key]
        self.mark_all()
        self.when_written(make)

    def _rows(self, file_name: str) -> list[tuple[str, int, int]]:
        value_of = _CONTENT[file_name]
        rows = [(*k, lines[file_name]) for k, lines in self.refused.items() if file_name in lines]
        for (topic, partition), log in self.logs.items():
            value = value_of(log)
            if value is not None:
                if log.truncation is not None:
                    value = min(value, log.truncation.checkpointed_max)
                rows.append((topic, partition, value))
        return rows

    # --- small files of each log: its leader epochs, its topic's id ---

    def mark_epochs(self, log: LogState) -> None:
        """Write the log's ``leader-epoch-checkpoint`` soon; see ``_write_some_files``."""
        self._dirty_epochs[log] = None
        self._schedule_files()

    def write_epochs(self, log: LogState) -> None:
        """Queue a write of the log's ``leader-epoch-checkpoint`` now, if the epochs changed."""
        if log.ready and log.epochs.dirty:
            self._queue_file(log, self._take_epochs(log), None)

    def _take_epochs(self, log: LogState) -> _WriteFile:
        log.epochs.dirty = False
        return partial(write_epoch_files, self.directory.disk, log.folder, log.epochs.entries())

    def mark_id(self, log: LogState) -> None:
        """Write and sync the log's ``partition.metadata`` soon, like ``mark_epochs``."""
        if log not in self._syncing_ids:
            self._dirty_ids[log] = None
            self._schedule_files()

    def hurry_id(self, log: LogState, writer: WritableLog) -> None:
        """Sync the file with the topic's id without delay, because ``writer`` is waiting for it."""
        if log not in self._syncing_ids:
            self._dirty_ids.pop(log, None)
            self._queue_id(log, None)
        self._syncing_ids[log] = writer

    def _queue_id(self, log: LogState, done: Callable[[None], None] | None) -> None:
        def synced(_result: None) -> None:
            log.has_synced_id = True
            self.directory.synced_logs.consider(log)
            if (writer := self._syncing_ids.pop(log)) is not None and not log.deleted:
                self.directory.enqueue(writer)
            if done is not None:
                done(None)

        self._syncing_ids[log] = None
        self._queue_file(log, partial(_save_topic_id, self.directory.disk, log), synced)

    def _schedule_files(self) -> None:
        if self._files_handle is None:
            self._files_handle = self._loop.call_soon(self._write_some_files)

    def _write_some_files(self) -> None:
        """Write a few files at a time, with pauses in between if there are many.

        Writing a file takes two syncs, and all other writes to the device wait for those syncs. A
        topic with a thousand partitions has thousands of such files.
        """
        self._files_handle = None
        if self._batches_in_flight and self._marked(FILES_AT_ONCE + 1) > FILES_AT_ONCE:
            # This method is called again once the files in flight are written.
            return
        began = self.directory.clock.monotonic()

        def written(_result: None) -> None:
            self._batches_in_flight -= 1
            marked = self._marked(FILES_AT_ONCE + 1)
            if marked > FILES_AT_ONCE and self._files_handle is None:
                rest = REST_FACTOR * (self.directory.clock.monotonic() - began)
                self._files_handle = self._loop.call_later(rest, self._write_some_files)
            elif marked:
                self._schedule_files()

        if self._write_files(FILES_AT_ONCE, written):
            self._batches_in_flight += 1

    def write_files(self) -> None:
        """Write all changed files now."""
        self._write_files(len(self._dirty_ids) + len(self._dirty_epochs), None)

    def _marked(self, most: int) -> int:
        """Count the files that are due to be written.

        Counting stops at ``most``, because there may be thousands.
        """
        ready = (log for log in chain(self._dirty_ids, self._dirty_epochs) if log.ready)
        return sum(1 for _ in islice(ready, most))

    def _write_files(self, most: int, done: Callable[[None], None] | None) -> bool:
        """Queue writes for up to ``most`` changed files, and return whether any were queued.

        Logs whose directory does not exist yet are skipped.
        """
        contents: list[Callable[[Callable[[None], None] | None], None]] = []
        # The ids come first, because a log's first write waits for its id.
        for marked in (self._dirty_ids, self._dirty_epochs):
            taken: list[LogState] = []
            for log in marked:
                if len(contents) >= most:
                    break
                if not log.ready and not log.deleted:
                    continue
                taken.append(log)
                if log.deleted or log.offline is not None:
                    continue
                if marked is self._dirty_ids:
                    contents.append(partial(self._queue_id, log))
                elif log.epochs.dirty:
                    contents.append(partial(self._queue_file, log, self._take_epochs(log)))
            for log in taken:
                del marked[log]
        for number, queue in enumerate(contents, 1):
            queue(done if number == len(contents) else None)
        return bool(contents)

    def _queue_file(
        self, log: LogState, write: _WriteFile, done: Callable[[None], None] | None
    ) -> None:
        def write_unless_deleted() -> Phases[None]:
            if not log.deleted:
                yield from write()

        self.directory.run_phases(log.folder, write_unless_deleted, done)

    # --- directories that are being deleted ---

    def rename_away(self, folder: str, target: str, done: Callable[[bool], None]) -> None:
        """Rename a log's directory. All renames in one event loop turn share one sync.

        Once the rename is synced, ``done`` is called with an argument that says whether ``target``
        exists. If the file system refuses the rename, that may take until open files are closed.
        """
        self._renames.append((folder, target, done))
        if len(self._renames) == 1:
            self._loop.call_soon(self._rename)

    def _rename(self) -> None:
        renames, self._renames = self._renames, []
        disk, path = self.directory.disk, self.directory.path
        are_listed = bool(self._named)
        self._is_deleting |= are_listed

        def rename() -> list[bool | None]:
            if are_listed:  # After a crash, the folders must not look as if they had vanished.
                note_deleting(disk, path)
            there = [
                disk.exists(target) if self._moves.rename(folder, target) else None
                for folder, target, _done in renames
            ]
            if any(there):
                disk.sync_directory(path)
            return there

        def renamed(there: list[bool | None]) -> None:
            for (folder, target, done), is_there in zip(renames, there, strict=True):
                if is_there is None:
                    self._finish_move(folder, target, done)
                else:
                    done(is_there)

        self.directory.run("background", rename, renamed, makes_room=True)

    def _finish_move(self, folder: str, target: str, done: Callable[[bool], None]) -> None:
        self.leftovers.remove(
            folder,
            in_one_step(partial(self._moves.finish, folder, target)),
            partial(done, True),
            is_awaited=lambda: any(log.folder == folder for log in self.logs.values()),
        )

    def forget(self, log: LogState) -> None:
        """Rewrite the checkpoint files without ``log``, which was deleted."""
        key = (log.topic, log.partition)
        self.logs.pop(key, None)
        self.refused.pop(key, None)
        self._dirty_epochs.pop(log, None)
        self._dirty_ids.pop(log, None)
        self.mark_all()  # The log's name stays in memory until all are written together.
        self.on_gone([key])

    def next_unique(self) -> int:
        """Return 128 random bits for the name of a directory that is being deleted."""
        return self._random.getrandbits(128)

    def random_below(self, limit: int) -> int:
        """Return a random number that is at least 0 and below ``limit``; 0 if ``limit`` <= 0."""
        return self._random.randrange(limit) if limit > 0 else 0

    def stop(self) -> None:
        """Cancel the timers."""
        self.syncs.stop()
        self.saves.stop()
        self.checks.stop()
        self.leftovers.stop()
        for timer in (self._timer, self._files_handle, self._awaited_handle):
            if timer is not None:
                timer.cancel()
        self._timer = self._files_handle = self._awaited_handle = None


def _save_topic_id(disk: Disk, log: LogState) -> Phases[None]:
    """Make ``partition.metadata`` and the log's folder durable.

    A new log already has the file. It is written again, in case an earlier sync has failed.
    """
    path, data = f"{log.folder}/{PARTITION_METADATA_FILE}", encode_partition_metadata(log.topic_id)
    parent = DirectoryEntries(log.folder.rpartition("/")[0] or "/")
    if read_if_there(disk, path) == data:
        with closing(disk.open(path)) as file:
            file.write_at(0, data)
        yield [FileContent(path), DirectoryEntries(log.folder), parent]
    else:
        yield from replace_file(disk, path, data)
        yield [parent]


def write_epoch_files(disk: Disk, folder: str, entries: list[tuple[int, int]]) -> Phases[None]:
    """Write the leader epochs and their checksum.

    The checksum file is not synced. If it is lost, the next start merely has to compare all epochs
    with the log's batches.
    """
    data = encode_epochs(entries)
    yield from replace_file(disk, f"{folder}/{LEADER_EPOCH_FILE}", data)
    if len(entries) > FEW_EPOCHS:
        path = f"{folder}/{LEADER_EPOCH_CHECKSUM_FILE}"
        write_tail(disk, path, 0, encode_checksum(data), sync=False)


def note_deleting(disk: Disk, path: str) -> None:
    """Note that the checkpoints in the directory ``path`` may list deleted logs. Blocks."""
    with unless_full():
        disk.open(f"{path}/{DELETING_FILE}", create=True).close()
