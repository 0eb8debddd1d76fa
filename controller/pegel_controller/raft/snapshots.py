"""Replaces the log by snapshots of the applied state, without holding up new entries."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial

from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_controller.raft.interfaces import RaftStateMachine
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import Snapshot
from pegel_controller.raft.storage import RaftStorage

_log = logging.getLogger("pegel.controller")

SNAPSHOT_RETRY = 10.0  # seconds to wait if a snapshot did not fit on the disk
# Seconds to pause between two pieces of a snapshot. All controllers take a snapshot at the same
# entry, so without pauses they would all be busy at once. That would delay an election, which needs
# dozens of event loop iterations on each controller.
PAUSE = 0.002


async def with_pauses(pieces: Iterable[bytes]) -> list[bytes]:
    """Collect the pieces of a snapshot, pausing between pieces."""
    taken: list[bytes] = []
    for piece in pieces:
        taken.append(piece)
        if len(taken) > 1:
            await asyncio.sleep(PAUSE)
    return taken


class Snapshots:
    """Takes one snapshot at a time. ``on_failed`` is called if one cannot be saved."""

    def __init__(
        self,
        state_machine: RaftStateMachine,
        storage: RaftStorage,
        options: RaftOptions,
        on_failed: Callable[[Exception], None],
        now: Callable[[], float],
    ) -> None:
        self.applied_bytes = 0  # the size of the entries since the last snapshot
        # A snapshot becomes due once the entry with this index is applied.
        self.wanted_from = 0
        self._state_machine = state_machine
        self._storage = storage
        self._options = options
        self._on_failed = on_failed
        self._now = now
        self._loop = asyncio.get_running_loop()
        self._not_before = 0.0
        self._task: asyncio.Task[None] | None = None

    def stop(self) -> None:
        """Give up the snapshot in progress."""
        if self._task is not None:
            self._task.cancel()

    async def close(self, node: RaftNode | None) -> None:
        """Before closing, take any snapshot that was requested (``wanted_from``) and is still due.

        This matters because the node might be restarted with an older release, and that release
        must not see the entries that this snapshot replaces.
        """
        await end_tasks([self._task] if self._task else [])
        if node is not None and node.log.snapshot_index < self.wanted_from and self._is_due(node):
            pieces, snapshot_of = self._begin(node)
            with suppress(OSError):
                await self._storage.save_snapshot([*pieces], snapshot_of)

    def take_if_due(self, node: RaftNode) -> None:
        """Begin a snapshot if one is due.

        The state machine must have applied exactly the entries up to ``node.applied_index``.
        """
        if self._task is None and self._is_due(node):
            self._task = self._loop.create_task(self._build_and_save(node, *self._begin(node)))

    def _begin(self, node: RaftNode) -> tuple[Iterable[bytes], Callable[[bytes], Snapshot]]:
        index = node.applied_index
        term = node.log.term_at(index)
        assert term is not None
        self.applied_bytes = 0
        snapshot_of = partial(Snapshot, index, term, node.membership_at(index))
        return self._state_machine.snapshot_pieces(), snapshot_of

    def _is_due(self, node: RaftNode) -> bool:
        behind, options = node.applied_index - node.log.snapshot_index, self._options
        is_worth_it = (
            node.log.snapshot_index < self.wanted_from
            or behind >= options.snapshot_after_entries
            or self.applied_bytes >= options.snapshot_after_bytes
        )
        # Wait until the current term is synced, because a snapshot must not have a higher term than
        # the one that is stored on disk.
        return (
            is_worth_it
            and behind > 0
            and node.disk.term == node.term
            and self._now() >= self._not_before
        )

    async def _build_and_save(
        self, node: RaftNode, pieces: Iterable[bytes], snapshot_of: Callable[[bytes], Snapshot]
    ) -> None:
        try:
            snapshot = await self._storage.save_snapshot(await with_pauses(pieces), snapshot_of)
        except Exception as error:
            if is_temporary(error):
                _log.warning("the snapshot of the metadata is postponed: %s", error)
                self._task, self._not_before = None, self._now() + SNAPSHOT_RETRY
            else:
                self._on_failed(error)
            return
        self._task = None
        # Skip the compaction if a newer snapshot from a leader was installed meanwhile.
        if node.log.snapshot_index < snapshot.index:
            node.compact(snapshot)
            self._storage.compact(snapshot.index)
        self.take_if_due(node)
