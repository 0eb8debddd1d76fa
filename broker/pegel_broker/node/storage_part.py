"""The logs of a broker: opened before the broker is assembled, and closed after it has stopped."""

from __future__ import annotations

import logging
from dataclasses import replace

from pegel.runtime.disk import Disk
from pegel.runtime.disk_retry import lacks_room
from pegel.runtime.log_events import Event
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.membership.cluster_clock import ClusterClock
from pegel_broker.node.context import NodeContext
from pegel_broker.node.data_directory import DataDirectory
from pegel_broker.node.last_time import LastTime

_log = logging.getLogger("pegel.broker")

BOOT_ID_PATH = "/proc/sys/kernel/random/boot_id"
BOOT_ID_FILE = "boot-id"


class StoragePart:
    """The log manager, the clock by which data expires, and the host's boot id.

    The boot id tells whether the page cache has survived.
    """

    def __init__(self, context: NodeContext, directory: DataDirectory, *, cluster_id: str) -> None:
        self._context = context
        self.cluster_id = cluster_id
        self._boot_id_file = f"{directory.path}/{BOOT_ID_FILE}"
        self._boot_id, self._page_cache_lost = read_boot_id(context.world.disk, self._boot_id_file)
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
        await self.logs.start(
            self.cluster_id, self._context.config.node_id, page_cache_lost=self._page_cache_lost
        )
        self._context.process_stats.watch(self.logs)
        self._write_boot_id()

    async def close(self, *, broker_epoch: int) -> None:
        await self.logs.close(broker_epoch=broker_epoch)

    @property
    def boot_id(self) -> str:
        """The id by which the controller notices that this broker may have lost records.

        A copy of a running broker's directory lacks records too, so each such copy changes the id.
        """
        return self._boot_id and self._boot_id + self.logs.copy_id

    def has_lost_power(self) -> bool:
        """Whether the newest records of the previous run may be lost, also because of a copy."""
        return self.logs.is_live_copy or (self._page_cache_lost and not self.logs.was_clean)

    def _doubt_ms(self) -> int:
        value = self._context.value_now("clock.doubt.ms", "")
        assert isinstance(value, int)
        return value

    def _write_boot_id(self) -> None:
        """Store the boot id, even on a full disk.

        Without it, a later start would rely on a page cache that is gone.
        """
        disk, path, boot_id = self._context.world.disk, self._boot_id_file, self._boot_id.encode()
        if disk.exists(path) and disk.read_file(path) == boot_id:
            return
        try:
            disk.write_file(path, boot_id)
        except OSError as error:
            held = [d.reserved_space for d in self.logs.directories if d.reserved_space.give_back()]
            if not held or not lacks_room(error):
                raise
            disk.write_file(path, boot_id)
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


def read_boot_id(disk: Disk, saved_in: str) -> tuple[str, bool]:
    """The host's boot id, and whether the host may have restarted since the last run."""
    try:
        boot_id = disk.read_file(BOOT_ID_PATH).strip()
    except OSError:
        # Not Linux: after an unclean shutdown, assume that the page cache was lost.
        return "", True
    before = disk.read_file(saved_in).strip() if disk.exists(saved_in) else boot_id
    return boot_id.decode(), before != boot_id
