"""Runs the write-ahead log on its disk queue, and handles a full disk."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import logging
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import TypeVar

from pegel.runtime import World
from pegel.runtime.disks.disk import DiskQueue, DiskResult
from pegel.runtime.disks.reserved_space import ReservedSpace
from pegel.runtime.disks.retry import RetryingDiskQueue, lacks_room
from pegel_controller.raft.ready import HardState, Ready, Snapshot
from pegel_controller.raft.voters import new_directory
from pegel_controller.raft.wal import Recovered, WriteAheadLog

_log = logging.getLogger("pegel.controller")

Step = Callable[[], None]
T = TypeVar("T")

# When the disk fills up, the space that was reserved for the log is released. The storage then
# tries to reserve it again at intervals of this many seconds.
ROOM_RETRY = 10.0
# At least this many bytes of disk space must remain free after a large snapshot is saved, so that
# log entries can still be written.
SNAPSHOT_MARGIN = 1024 * 1024


class RaftStorage:
    """Writes the changes in each ``Ready`` to disk and syncs them, in order.

    A full disk does not count as a failure: writing continues once there is space. When the disk
    first fills up, the storage releases the space that it has reserved for this case.
    """

    def __init__(self, world: World, node_id: int, directory: str, segment_bytes: int) -> None:
        self._loop = asyncio.get_running_loop()
        self._random = world.random
        self._usage = partial(world.disk.usage, directory)
        self._wal = WriteAheadLog(world.disk, directory, segment_bytes)
        self._queue = RetryingDiskQueue(world.new_disk_queue(f"raft-{node_id}"), self._on_shortage)
        self._new_snapshot_queue = partial(world.new_disk_queue, f"raft-snapshot-{node_id}")
        self._snapshot_queue: DiskQueue | None = None
        self._unsaved_commit: HardState | None = None
        self._reserved_space = ReservedSpace(world.disk, directory)
        self._holds_room = False
        self._room_timer: asyncio.TimerHandle | None = None
        self._stopped = False
        self._is_copy = False

    async def recover(self, *, is_alone: bool = False) -> Recovered:
        """Read the log, and give the directory an id if it has none. Raises RaftError, OSError.

        For ``is_alone``, see ``WriteAheadLog.recover``.
        """
        made = new_directory(self._random)
        found = await self._queue.submit(lambda: self._recover(made, is_alone))
        self._is_copy = found.is_copy
        return found

    def accept_copy(self) -> None:
        """If the log was a copy, let it count as the original from now on."""
        if self._is_copy:
            self._is_copy = False
            self._queue.run(self._wal.accept_copy, lambda _outcome: None)

    def _recover(self, made: bytes, is_alone: bool) -> Recovered:
        try:
            found = self._with_reserved_space(partial(self._wal.recover, is_alone=is_alone))
            if not found.hard_state.directory:
                named = replace(found.hard_state, directory=made)
                try:
                    self._with_reserved_space(partial(self._wal.append, None, (), named, sync=True))
                    found.hard_state = named
                except OSError as error:
                    if not lacks_room(error):
                        raise
                    _log.warning(
                        "the disk is full: the metadata log's directory will get its id later"
                    )
            return found
        finally:
            self._holds_room = self._reserved_space.hold()

    def _with_reserved_space(self, work: Callable[[], T]) -> T:
        """Run ``work``; if the disk is full, release the reserved space and try once more."""
        try:
            return work()
        except OSError as error:
            if not lacks_room(error) or not self._reserved_space.give_back():
                raise
            return work()

    def stop(self) -> None:
        """Stop saving changes."""
        self._stopped = True
        if self._room_timer is not None:
            self._room_timer.cancel()

    async def close(self, *, recovered: bool) -> None:
        self.stop()
        commit, self._unsaved_commit = self._unsaved_commit, None

        def finish() -> None:
            if commit is not None:
                self._wal.append(None, (), commit, sync=True)
            self._wal.close()

        self._queue.stop_retrying()
        if recovered:
            # A full or broken disk must not keep a node from stopping. If the commit index cannot
            # be saved, the node learns it again after its restart.
            with contextlib.suppress(OSError):
                await self._queue.submit(finish)
        self._queue.close()
        if self._snapshot_queue is not None:
            # Wait for the queue to drain, because closing the queue would otherwise block the event
            # loop.
            await self._snapshot_queue.submit(lambda: None)
            self._snapshot_queue.close()

    # -- Readys

    def remember_commit(self, batch: Sequence[Ready]) -> None:
        """Remember a new commit index. It is saved with the next entries, or on ``close``."""
        for ready in batch:
            self._unsaved_commit = ready.hard_state or self._unsaved_commit

    def save(self, batch: Sequence[Ready], done: Callable[[DiskResult[None]], None]) -> None:
        """Save all Readys in ``batch`` with one sync, and then call ``done`` on the event loop."""
        self._queue.insist(partial(_take_all, self._steps(batch)), done)

    def _steps(self, batch: Sequence[Ready]) -> deque[Step]:
        """Return the steps for the disk queue, in the order that ``Ready`` prescribes."""
        steps: deque[Step] = deque()
        wal = self._wal
        unsaved, self._unsaved_commit = self._unsaved_commit, None
        for ready in batch:
            # A new commit index is saved with the next entries, not in a separate write. Each write
            # would make the disk thread compete with the event loop for the GIL.
            hard_state, unsaved = ready.hard_state or unsaved, None
            snapshot = ready.snapshot
            if snapshot is not None:
                steps.append(partial(wal.save_snapshot, snapshot))
            steps.append(
                partial(
                    wal.append,
                    ready.truncate_from,
                    ready.entries,
                    hard_state,
                    sync=ready is batch[-1],
                    compacted=snapshot.index if snapshot is not None else None,
                )
            )
            if snapshot is not None:
                steps.append(partial(wal.compact, snapshot.index))
        return steps

    # -- snapshots of the applied state

    def save_snapshot(
        self, pieces: Sequence[bytes], snapshot_of: Callable[[bytes], Snapshot]
    ) -> asyncio.Future[Snapshot]:
        """Join the pieces and save them as a snapshot.

        This uses a separate disk queue, so that log writes do not have to wait.
        """

        def save() -> Snapshot:
            size = sum(map(len, pieces))
            total, free = self._usage() if size > SNAPSHOT_MARGIN else (0, 0)
            if total and free < size + SNAPSHOT_MARGIN:
                # Do not try to save the snapshot. It would fill the disk, and the log would then
                # have to release its reserved space.
                raise OSError(errno.ENOSPC, f"the disk has no room for its {size:,} bytes")
            snapshot = snapshot_of(b"".join(pieces))
            self._wal.save_snapshot(snapshot)
            return snapshot

        if self._snapshot_queue is None:
            self._snapshot_queue = self._new_snapshot_queue()
        return self._snapshot_queue.submit(save)

    def compact(self, index: int) -> None:
        """Remove the log entries up to ``index``, which a saved snapshot covers."""
        self._queue.submit(lambda: self._wal.compact(index))

    # -- disk space

    def _on_shortage(self, error: OSError | None) -> None:
        """Handle an error that temporarily blocks log writes. None means that writes work again."""
        if error is None:
            _log.info("the metadata log can be written again")
        elif lacks_room(error) and self._holds_room:
            _log.warning("the metadata log uses the space that is reserved for it: %s", error)
            self._holds_room = False
            self._queue.run(self._reserved_space.give_back, lambda _outcome: None, at_once=True)
            self._arm_room()

    def _arm_room(self) -> None:
        self._room_timer = self._loop.call_later(ROOM_RETRY, self._hold_room)

    def _hold_room(self) -> None:
        if self._stopped:
            return

        def held(outcome: DiskResult[bool]) -> None:
            self._holds_room = outcome.error is None and outcome.result()
            if not self._holds_room and not self._stopped:
                self._arm_room()

        self._queue.run(self._reserved_space.hold, held, at_once=True)


def _take_all(steps: deque[Step]) -> None:
    """Run each step once. If a step fails, the next call resumes with that step."""
    while steps:
        steps[0]()
        steps.popleft()
