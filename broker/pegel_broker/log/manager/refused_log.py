"""A log that is damaged or waits for room: offline from the start, with its files untouched."""

from __future__ import annotations

from pegel_broker.log.config import LogConfig
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.loading.load import Contents, LoadedLog
from pegel_broker.log.manager.open_directory import DamagedLog, WaitingLog
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.segments.segment import Segment


class OfflineLog(PartitionLog):
    """A placeholder for a log that could not be loaded. It has no offsets, epochs or data.

    The placeholder is not in ``DirectoryCheckpoints.logs``, so its state is not checkpointed.
    Instead, the log's old lines in the checkpoint files are preserved, and the clean-shutdown file
    lists the log as offline. As a result, every later start finds the same damage. Otherwise a
    later start would either trust the clean shutdown and accept the damaged part, or see lower
    checkpoints and truncate that part as a torn write.
    """

    __slots__ = ("refusal",)

    def __init__(
        self,
        checkpoints: DirectoryCheckpoints,
        key: tuple[str, int],
        folder: str,
        config: LogConfig,
        refusal: DamagedLog,
    ) -> None:
        loaded = LoadedLog(refusal.topic_id, Contents([Segment(folder, 0, 0)], log_end_offset=0))
        super().__init__(checkpoints, *key, folder, config, loaded)
        self.refusal = refusal
        self.fail(str(refusal.problem))

    @property
    def awaits_room(self) -> bool:
        return isinstance(self.refusal, WaitingLog)

    @property
    def finding(self) -> str | None:
        """A log that only waits for room has no damage, and needs no repair."""
        return None if self.awaits_room else self.offline
