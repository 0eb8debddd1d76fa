"""Decides when a log's written batches are synced, and how far the log counts as stored.

Batches count as stored once they are written, unless a sync is required. In that case, only the
synced batches count, until the syncs have reached the required offset. Writes go on meanwhile.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from functools import partial

from pegel.runtime.callbacks import ignore
from pegel_broker.log.checkpoint_files import RECOVERY_POINT_FILE
from pegel_broker.log.config import LONG_MAX, LogConfig
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.phases import DirectoryEntries, Phases, Syncable
from pegel_broker.log.segments.segment import Segment
from pegel_broker.log.state import LogState


class LogSyncer:
    """Advances a log's ``stored_offset`` and recovery point, and then calls ``on_stored``."""

    __slots__ = (
        "_checkpoints",
        "_is_folder_synced",
        "_is_requested",
        "_on_stored",
        "_required",
        "_state",
        "_synced",
        "_syncing",
        "_syncing_to",
        "_unsynced",
        "_waiters",
    )

    def __init__(
        self, state: LogState, checkpoints: DirectoryCheckpoints, on_stored: Callable[[], None]
    ) -> None:
        self._state = state
        self._checkpoints = checkpoints
        self._on_stored = on_stored
        # Everything below ``_synced`` is synced, and everything below ``_required`` has to be.
        self._synced = self._required = 0
        self._unsynced: list[Segment] = []
        # Whether the log's folder, and the folder's name, have been synced by this process.
        self._is_folder_synced = False
        # Whether the log is in a round, or waits for one. A truncation also sets this flag.
        self._is_requested = False
        # What the round in progress covers: the log up to this offset, and segments up to a size.
        self._syncing_to = 0
        self._syncing: list[tuple[Segment, int]] = []
        self._waiters: list[tuple[int, asyncio.Future[None]]] = []

    def pause(self) -> None:
        """Begin no sync until ``begin_anew``, because the files are about to be truncated."""
        assert not self._is_requested
        self._is_requested = True

    def begin_anew(self) -> None:
        """Continue with the files that have just been loaded or truncated."""
        state = self._state
        end, was_required = state.log_end_offset, state.awaits_sync
        self._synced = self._required = state.recovery_point
        self._unsynced = [] if self._synced == end else [state.segments.all[-1]]
        self._is_requested = state.awaits_sync = state.awaits_late_sync = False
        # A flush must not wait for records that were truncated.
        self._waiters = [(min(target, end), future) for target, future in self._waiters]
        self._release_waiters()
        if was_required:
            self.require(end)
        self.seek_proof()

    # --- reasons for a sync ---

    def require(self, offset: int) -> None:
        """Sync everything below ``offset``, once it is written."""
        if offset > self._required:
            self._required = offset
            self._state.awaits_sync = True
            if self._state.written_offset >= offset:
                self._request()

    def require_all(self) -> None:
        self.require(self._state.log_end_offset)

    def follow_config(self) -> None:
        """Apply ``flush.messages`` and ``flush.ms`` to the records that no sync covers yet."""
        state = self._state
        config, end = state.config, state.log_end_offset
        if end - self._required >= config.flush_messages or state.is_listed_as_synced:
            self.require(end)
        elif config.flush_ms != LONG_MAX and end > self._required:
            self._checkpoints.syncs.within(config.flush_ms / 1000, self.require_all)

    def on_config_changed(self, before: LogConfig) -> None:
        """Sync the existing records, if the new config asks for that.

        This also covers the records that a killed process has written, but has not synced.
        """
        state, required = self._state, self._required
        self.follow_config()
        if state.config.flush_transactions and not before.flush_transactions:
            self.require_all()
        state.awaits_late_sync |= self._required > required

    def seek_proof(self) -> None:
        """Get an in-sync log onto the list of ``SyncedLogs``, if it syncs each write.

        A truncation lowers the recovery point, so that can take a sync although nothing is new.
        """
        state = self._state
        if state.is_in_sync and state.config.flush_messages == 1 and not state.is_listed_as_synced:
            if state.truncation is None and state.offline is None:
                self.require_all()
            self._checkpoints.directory.synced_logs.consider(state)

    def flush(self) -> asyncio.Future[None]:
        """Sync everything appended so far.

        The future raises LogError (KAFKA_STORAGE_ERROR) on failure.
        """
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        state = self._state
        if state.offline is not None or state.deleted:
            future.set_exception(state.refusal())
        elif self._synced == state.log_end_offset:
            future.set_result(None)
        else:
            self._waiters.append((state.log_end_offset, future))
            self.require_all()
        return future

    # --- progress ---

    def add_unsynced(self, segment: Segment) -> None:
        if segment not in self._unsynced:
            self._unsynced.append(segment)

    def forget(self, segments: Collection[Segment]) -> None:
        """Stop syncing these segments, because they have been saved or removed."""
        self._unsynced = [s for s in self._unsynced if s not in segments]

    def on_written(self) -> None:
        """Note that ``written_offset`` has advanced."""
        state = self._state
        if state.awaits_sync:
            self._request()
        else:
            state.stored_offset = state.written_offset
            self._on_stored()

    def _request(self) -> None:
        if not self._is_requested and self._state.written_offset > self._synced:
            self._is_requested = True
            self._checkpoints.directory.syncs.request(self)

    def take_sync(self) -> Callable[[], Phases[None]]:
        """Return the work that syncs all batches that are written now."""
        segments, self._unsynced = self._unsynced, []
        self._syncing_to = self._state.written_offset
        self._syncing = [(segment, segment.written) for segment in segments]
        needs: list[Syncable] = [*segments]
        # The names of new files and folders must be as durable as their content.
        if not self._is_folder_synced or any(not segment.synced for segment in segments):
            needs.append(DirectoryEntries(self._state.folder))
        if not self._is_folder_synced:
            needs.append(DirectoryEntries(self._checkpoints.directory.path))
        return partial(_sync_unless_deleted, self._state, needs)

    def on_synced(self) -> None:
        """Note that the work from ``take_sync`` is done."""
        state, end = self._state, self._syncing_to
        if state.deleted or state.offline is not None:
            return
        for segment, size in self._syncing:
            segment.synced = size
        self._syncing = []
        self._is_requested, self._is_folder_synced = False, True
        self._synced, self._required = end, max(end, self._required)
        self.advance_recovery_point(end)
        state.awaits_sync, state.awaits_late_sync = end < self._required, False
        if state.awaits_sync:
            state.stored_offset = end
            self._request()
        else:
            state.stored_offset = state.written_offset
        self.seek_proof()
        self._release_waiters()
        self._on_stored()

    def advance_recovery_point(self, offset: int) -> None:
        """Note that everything below ``offset`` is synced. Does nothing during a truncation."""
        if offset > self._state.recovery_point and self._state.truncation is None:
            self._state.recovery_point = offset
            self._checkpoints.mark(RECOVERY_POINT_FILE)

    def _release_waiters(self) -> None:
        waiters, self._waiters = self._waiters, []
        for target, future in waiters:
            if target > self._synced:
                self._waiters.append((target, future))
            elif not future.done():
                future.set_result(None)

    def stop(self) -> None:
        """Fail the callers that wait for a sync, because the log has failed or was deleted."""
        self._is_requested = True
        self._on_stored = ignore  # The callback forms a reference cycle.
        self._checkpoints.syncs.forget(self.require_all)
        waiters, self._waiters = self._waiters, []
        for _target, future in waiters:
            if not future.done():
                future.set_exception(self._state.refusal())


def _sync_unless_deleted(state: LogState, needs: list[Syncable]) -> Phases[None]:
    try:
        if not state.deleted:
            yield needs
    except FileNotFoundError:
        # A deletion does not wait for the sync, and may have renamed the folder.
        if not state.deleted:
            raise
