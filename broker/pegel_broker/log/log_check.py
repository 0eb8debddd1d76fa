"""Reads a whole log to find damage, while the log is in use."""

from __future__ import annotations

import asyncio

from pegel_broker.log.checking.segment_check import OutdatedError, Rest, SegmentCheck
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.partition_log import PartitionLog

# Seconds to wait while files are being changed, or cannot be opened for lack of resources.
RETRY_INTERVAL = 0.1


class LogCheck:
    """One check of the records that ``log`` has written, from the segment with ``offset`` on.

    With ``skips_rewritten``, the check does not begin a segment again that compaction has just read
    and rewritten. A slow check might otherwise never get past that segment.

    Attributes:
        offset: everything below this offset has been checked.
        checked_bytes: how much has been read.
    """

    def __init__(
        self, log: PartitionLog, rest: Rest, offset: int = 0, *, skips_rewritten: bool = False
    ) -> None:
        self.offset = offset
        self.checked_bytes = 0
        self._log = log
        self._rest = rest
        self._skips_rewritten = skips_rewritten

    async def run(self) -> bool:
        """Return whether the log is intact. The first damage is reported to the log."""
        log = self._log
        state, end = log.state, log.state.durability.written_offset
        while not state.deleted and state.offline is None:
            self.offset = max(self.offset, state.log_start_offset)
            if self.offset >= min(end, state.durability.written_offset):
                return True
            segment, cuts = state.segments.all[state.segments.number_of(self.offset)], state.cuts
            check = SegmentCheck(state, log.checkpoints.directory, segment, log.roll)
            try:
                await check.run(self._on_step)
            except OutdatedError:
                is_replaced = not (state.segments.has(segment) or state.is_cut_since(cuts))
                if is_replaced and self._skips_rewritten:
                    self.offset = check.end_offset
                await asyncio.sleep(RETRY_INTERVAL)
            except CorruptLogError as error:
                log.on_damage(error)
                return False
            else:
                self.offset = check.end_offset
        return False

    async def _on_step(self, size: int, batches: int) -> None:
        self.checked_bytes += size
        await self._rest(size, batches)
