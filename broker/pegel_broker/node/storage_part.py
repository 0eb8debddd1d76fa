"""The logs of a broker: opened before the broker is assembled, and closed after it has stopped."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from uuid import UUID

from pegel.runtime.disks.retry import lacks_room
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.membership import past_incarnations
from pegel_broker.membership.cluster_clock import ClusterClock
from pegel_broker.node.context import NodeContext
from pegel_broker.node.data_directory import DataDirectory
from pegel_broker.node.last_run import BOOT_ID_FILE, Run, current_run, read_last_run
from pegel_broker.node.last_time import LastTime
from pegel_controller.control.directory_verdict import DirectoryVerdict, Signs, judge

_log = logging.getLogger("pegel.broker")


class StoragePart:
    """The log manager, the clock by which data expires, and the verdict on the data directory.

    Attributes:
        verdict: this broker's own, from ``on_incarnation`` on.
        is_moved: whether the files are copies that the controller has found to be up to date.
    """

    def __init__(self, context: NodeContext, directory: DataDirectory, *, cluster_id: str) -> None:
        self._context = context
        self.cluster_id = cluster_id
        self.verdict = DirectoryVerdict.MAY_LACK_END
        self.is_moved = False
        self._disk, self._log_path = context.world.disk, directory.log_path
        self._run_file = f"{directory.path}/{BOOT_ID_FILE}"
        self._last_run = read_last_run(self._disk, self._run_file)
        self._run = current_run(self._disk, self._log_path)
        self.last_time = LastTime(context.world.disk, directory.path)
        self.clock = ClusterClock(context.world.clock, self._doubt_ms, self.last_time.saved)
        self.logs = LogManager(
            replace(context.world, clock=self.clock),
            [directory.log_path],
            files=context.files,
            reserve=context.config.number_at_start("log.dir.reserved.bytes"),
            memory_bytes=context.config.memory_bytes,
            on_directory_offline=self._on_directory_offline,
        )

    async def start(self) -> None:
        """Open and recover all logs. Raises LogDirectoryError and OSError."""
        page_cache_lost = not self._run.is_same_mount(self._last_run)
        await self.logs.start(
            self.cluster_id, self._context.config.node_id, page_cache_lost=page_cache_lost
        )
        self._context.process_stats.watch(self.logs)
        # A new log directory has only just been created.
        self._run = current_run(self._disk, self._log_path)._replace(copy_id=self.logs.copy_id)

    def on_incarnation(self, own: UUID) -> tuple[UUID, ...]:
        """Judge the directory for this process, and return the processes that it knows."""
        disk, logs, run, last_run = self._disk, self.logs, self._run, self._last_run
        is_list_lost = past_incarnations.is_lost(
            disk, self._log_path, is_expected=logs.had_copy_check or bool(last_run.mount_id)
        )
        known = past_incarnations.on_start(disk, self._log_path, own)
        if known and not disk.exists(f"{self._log_path}/{past_incarnations.FILE}"):
            self._try_with_reserve(partial(past_incarnations.write, disk, self._log_path, known))
        logs.on_incarnation(own, known[-2] if known else None)
        signs = Signs(
            has_forgotten_its_runs=is_list_lost,
            has_crashed=self.has_crashed,
            is_copy=run.copy_id != last_run.copy_id,
            has_rebooted=not run.is_same_boot(last_run),
            is_remounted=not run.is_same_mount(last_run),
            has_unsynced_logs=not logs.has_lost_nothing,
        )
        self.verdict = judge(signs)
        return known

    def on_registered(self, own: UUID, final_verdict: str) -> None:
        """Note that the controller has acted on the verdict, so the next start need not repeat it.

        Only the first process of a copy can learn whether that copy had missed a run.
        """
        self.is_moved = self.logs.is_copy and final_verdict == DirectoryVerdict.INTACT
        past_incarnations.on_registered(self._disk, self._log_path, own)
        if self._run != self._last_run:
            self._try_with_reserve(
                partial(self._disk.write_file, self._run_file, self._run.encode())
            )

    async def close(self, *, broker_epoch: int) -> None:
        await self.logs.close(broker_epoch=broker_epoch)

    @property
    def has_crashed(self) -> bool:
        """Whether the latest run that registered has ended without a clean shutdown."""
        return not self.logs.was_clean or self.logs.last_broker_epoch < 0

    def has_lost_power(self) -> bool:
        """Whether the newest records of the previous run may be lost, also because of a copy."""
        is_new = self._last_run == Run() and not self.logs.had_copy_check
        return self.verdict is not DirectoryVerdict.INTACT and not is_new

    def _doubt_ms(self) -> int:
        value = self._context.value_now("clock.doubt.ms", "")
        assert isinstance(value, int)
        return value

    def _try_with_reserve(self, write: Callable[[], None]) -> None:
        """Write a small file, even on a full disk. If that fails, the next start has less trust."""
        try:
            write()
        except OSError as error:
            if not lacks_room(error):
                return
            held = [d.reserved_space for d in self.logs.directories if d.reserved_space.give_back()]
            with suppress(OSError):
                write()
            for room in held:
                room.hold()

    def _on_directory_offline(self, path: str, reason: str) -> None:
        directories = self.logs.directories
        if self._context.stopping and any(d.path == path and d.lacks for d in directories):
            _log.warning("%s is not shut down cleanly: %s", path, reason)
            return
        _log.error(Event("log_directory_offline", dir=path, reason=reason))
        if all(d.offline is not None for d in directories):
            self._context.fail(f"no log directory is left: {path}: {reason}")
