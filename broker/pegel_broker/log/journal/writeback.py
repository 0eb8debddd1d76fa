"""Has the kernel write journaled batches to their segments at a steady pace.

These batches are durable in the journal, so nothing syncs their segments until a checkpoint. That
checkpoint would give the device megabytes at once, and the journal's next rounds would wait behind
them. With steps of writeback in between, the checkpoint finds little to write.
"""

from __future__ import annotations

from functools import partial
from heapq import nlargest
from typing import Final

from pegel.runtime.disks.disk import Disk, DiskResult
from pegel.runtime.disks.retry import RetryingDiskQueue
from pegel_broker.log.segments.segment import Segment

# A step begins whenever this many more bytes have been journaled, and covers about as many.
STEP_BYTES = 512 << 10
# A step has at most this many segments. Among many logs, each therefore gathers a larger piece
# first, which saves the device small writes.
STEP_SEGMENTS: Final = 4
# The last page of a segment is left out, because the next append changes it again.
_PAGE: Final = 4096


class Writeback:
    """Starts one step at a time in ``queue``. A step reports no error, and nothing relies on it."""

    def __init__(self, disk: Disk, queue: RetryingDiskQueue) -> None:
        self._disk = disk
        self._queue = queue
        self._waiting: dict[Segment, int] = {}  # the bytes that no step has covered
        self._added_bytes = 0  # since the latest step began
        self._is_busy = False
        self._is_stopped = False

    def add(self, segment: Segment, size: int) -> None:
        """Note that ``size`` more bytes of the segment are written, and go into the journal."""
        self._waiting[segment] = self._waiting.get(segment, 0) + size
        self._added_bytes += size
        if self._added_bytes >= STEP_BYTES and not self._is_busy and not self._is_stopped:
            self._begin_step()

    def forget(self, segment: Segment) -> None:
        """Leave out a segment, because it is synced or gone."""
        self._waiting.pop(segment, None)

    def stop(self) -> None:
        self._is_stopped = True

    def _begin_step(self) -> None:
        files: list[tuple[str, int]] = []
        covered = 0
        for segment in nlargest(STEP_SEGMENTS, self._waiting, key=self._waiting.__getitem__):
            if covered < self._added_bytes and segment.written >= _PAGE:
                covered += self._waiting.pop(segment)
                files.append((segment.path(), segment.written // _PAGE * _PAGE))
        self._added_bytes, self._is_busy = 0, True
        self._queue.run(partial(self._start, files), self._on_started, at_once=True)

    def _start(self, files: list[tuple[str, int]]) -> None:
        for path, size in files:
            self._disk.start_writeback(path, size)

    def _on_started(self, _outcome: DiskResult[None]) -> None:
        self._is_busy = False
