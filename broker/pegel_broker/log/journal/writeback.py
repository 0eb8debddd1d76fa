"""Has the kernel write journaled batches to their segments at a steady pace.

These batches are durable in the journal, so nothing syncs their segments until a checkpoint. That
checkpoint would give the device megabytes at once, and the journal's next rounds would wait behind
them. With steps of writeback in between, the checkpoint finds little to write.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from pegel.runtime.disks.disk import Disk, DiskResult
from pegel.runtime.disks.retry import RetryingDiskQueue
from pegel_broker.log.segments.segment import Segment

# A step covers about this many bytes, from the segments that have waited longest. It begins once
# twice as many bytes wait, so that each segment has gathered a larger piece.
STEP_BYTES = 512 << 10
# A step has at most this many segments. Many more small writes would delay the journal's flushes.
STEP_SEGMENTS: Final = 32
# The last page of a segment is left out, because the next append changes it again.
_PAGE: Final = 4096


class Writeback:
    """Starts one step at a time in ``queue``. A step reports no error, and nothing relies on it."""

    def __init__(self, disk: Disk, queue: RetryingDiskQueue) -> None:
        self._disk = disk
        self._queue = queue
        self._waiting: dict[Segment, int] = {}  # the bytes that no step has covered
        self._waiting_bytes = 0
        self._may_begin = True
        self._is_stopped = False

    def add(self, segment: Segment, size: int) -> None:
        """Note that ``size`` more bytes of the segment are written, and go into the journal."""
        self._waiting[segment] = self._waiting.get(segment, 0) + size
        self._waiting_bytes += size
        if self._waiting_bytes >= 2 * STEP_BYTES and self._may_begin and not self._is_stopped:
            self._begin_step()

    def forget(self, segment: Segment) -> None:
        """Leave out a segment, because it is synced or gone."""
        self._waiting_bytes -= self._waiting.pop(segment, 0)

    def stop(self) -> None:
        self._is_stopped = True

    def _begin_step(self) -> None:
        files: list[tuple[str, int]] = []
        left = self._waiting_bytes - STEP_BYTES
        while self._waiting_bytes > left and len(files) < STEP_SEGMENTS:
            segment = next(iter(self._waiting))
            self.forget(segment)
            if segment.written >= _PAGE:
                files.append((segment.path(), segment.written // _PAGE * _PAGE))
        self._may_begin = False
        self._queue.run(partial(self._start, files), self._on_started, at_once=True)

    def _start(self, files: list[tuple[str, int]]) -> None:
        for path, size in files:
            self._disk.start_writeback(path, size)

    def _on_started(self, _outcome: DiskResult[None]) -> None:
        self._may_begin = True
