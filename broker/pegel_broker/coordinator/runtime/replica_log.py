"""Gives a coordinator and its standbys access to the partition that holds their log."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.log.errors import CorruptLogError, LogError
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.standing import SERVE

# Seconds between attempts to read after a temporary error.
READ_RETRY = 0.1
# The active segment is closed early so that it can be compacted. This is the minimum size at which
# that happens. The size corresponds to about 8,000 commits of a single offset.
ROLL_BYTES = 1024 * 1024


class LocalReplicaLog:
    """A ``LocalLog`` that is valid for as long as this broker has the replica."""

    def __init__(self, replica: LocalReplica) -> None:
        self.replica = replica

    @property
    def is_current(self) -> bool:
        log = self.replica.log
        return log.offline is None and not log.deleted

    @property
    def start_offset(self) -> int:
        return self.replica.log.log_start_offset

    @property
    def high_watermark(self) -> int:
        return self.replica.core.high_watermark

    async def read(self, offset: int, max_bytes: int) -> tuple[list[memoryview], int]:
        log = self.replica.log
        while True:
            try:
                found = log.read(offset, max_bytes, limit_offset=self.high_watermark)
                result = await found if isinstance(found, asyncio.Future) else found
            except CorruptLogError as error:
                # No coordinator can be loaded from this replica, so it must not lead.
                log.fail(log.finding or str(error))
                raise
            except LogError as error:
                # Retry after a storage error if the log is still online. In that case the cause was
                # temporary, such as too many open files.
                if error.code is not ErrorCode.KAFKA_STORAGE_ERROR or not self.is_current:
                    raise
            else:
                if result.next_offset > offset:
                    # The read has made progress, even if compaction has left no batches in this
                    # range.
                    return [memoryview(piece) for piece in result.records], result.next_offset
                if log.truncation is None:
                    what = f"nothing can be read at {offset}"
                    raise LogError(ErrorCode.KAFKA_STORAGE_ERROR, what)
            await asyncio.sleep(READ_RETRY)

    def epoch_at(self, offset: int) -> int | None:
        log = self.replica.log
        cut = log.truncation
        if cut is not None and (cut.fully or cut.offset <= offset):
            return None
        if not log.log_start_offset <= offset < log.log_end_offset:
            return None
        return log.epochs.epoch_for(offset)

    def may_have_lost_tombstones(self, offset: int, seconds: float) -> bool:
        log = self.replica.log
        return log.cleaned_offset > offset and 1000 * seconds >= log.config.delete_retention_ms

    def roll_if_large(self, now_ms: int) -> None:
        """Close the active segment if it is larger than all other segments together.

        More than half of the log is then uncompacted, which makes the log due for compaction. As a
        result, the log stays within a few times the size of the coordinator's state, and each
        record is rewritten only a few times.
        """
        log = self.replica.log
        active = log.segments[-1].size
        if active < ROLL_BYTES or not log.config.compact_policy or not self.is_current:
            return
        if active > log.size_bytes - active:
            log.roll(now_ms)


class ReplicaLog(LocalReplicaLog):
    """A ``CoordinatorLog`` that is valid until the leadership that began in ``epoch`` ends."""

    def __init__(self, replicas: ReplicaManager, replica: LocalReplica) -> None:
        state = replica.core.state
        assert isinstance(state, Leader)
        super().__init__(replica)
        self.epoch = state.epoch
        self.epoch_start_offset = state.epoch_start_offset
        self._replicas = replicas
        self._state = state

    def follow_epoch(self) -> None:
        """Adopt the next leader epoch, provided that this broker is the leader in that epoch.

        The epoch can advance without a change of leader, for example after a replica has been
        removed. If an epoch was skipped, this log becomes invalid, because another broker may have
        been the coordinator meanwhile.
        """
        state = self.replica.core.state
        if isinstance(state, Leader) and state.epoch == self._state.epoch + 1:
            self._state = state

    @property
    def is_current(self) -> bool:
        """Whether this broker has led the partition without a break since ``epoch``."""
        return self.replica.core.state is self._state and self.replica.log.offline is None

    @property
    def may_serve(self) -> bool:
        return self.is_current and self._replicas.standing(self.replica).write is SERVE

    @property
    def may_act(self) -> bool:
        return self.is_current and self._replicas.standing(self.replica).timers is SERVE

    def append(self, batch: bytearray) -> tuple[ErrorCode, int]:
        if not self.is_current:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER, -1
        return self._replicas.append_for_coordinator(self.replica, memoryview(batch))

    def watch(self, on_high_watermark: Callable[[], None] | None) -> None:
        self.replica.on_committed = on_high_watermark
        if on_high_watermark is None:
            self.replica.on_marker = None

    def watch_markers(self, on_marker: Callable[[EndMarker, int], None]) -> None:
        self.replica.on_marker = on_marker

    def delete_before(self, offset: int) -> None:
        try:
            self.replica.log.delete_records_before(offset)
        except LogError:
            # Ignore the failure. The runtime tries again when the high watermark next advances.
            return
        self.replica.on_log_start()
