"""Checks stored batches as their bytes pass by, in pieces of any size. Pure."""

from __future__ import annotations

from collections.abc import Callable

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    MAGIC,
    NO_TIMESTAMP,
)
from pegel.protocol.record_batch.kernel import CHECKSUMS, DETAILS, GAPS, UNLIMITED, Run
from pegel.runtime.checksum import crc32c
from pegel.runtime.disks.disk import Buffer
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.leader_epochs import NO_EPOCH, LeaderEpochs
from pegel_broker.log.segments.batch_cursor import BatchCursor, overlap_problem
from pegel_broker.log.segments.runs import offset_before_last


class BatchCheck:
    """Checks the batches that fill the byte ``positions`` of the file ``path``.

    The checksum covers neither a batch's base offset nor its leader epoch. So the batches must lie
    in order within ``offsets``, with none missing unless the log has ``gaps``, and must agree with
    ``epochs``. Deleted batches, below ``log_start_offset``, only have to lead to the next batch.
    ``on_run`` gets all batches, in runs with details. A damaged one has no timestamps there.

    With ``gaps``, a raised base offset looks like a gap, and shows only when the next batch
    overlaps. Either batch may then be the wrong one, so the damage begins with the first.

    Attributes:
        position: where the bytes for the next call of ``feed`` begin.
        next_offset: the offset after the last intact batch.
        last_position: where that batch begins.
        batches: how many batches were intact.
    """

    def __init__(
        self,
        path: str,
        positions: range,
        offsets: range,
        epochs: LeaderEpochs,
        *,
        gaps: bool,
        log_start_offset: int,
        on_run: Callable[[Run], None] | None = None,
    ) -> None:
        self.position: int = positions.start
        self.next_offset: int = offsets.start
        self.last_position: int = positions.start
        self.batches = 0
        self._before_last: int = offsets.start  # The last batch cannot have had a lower offset.
        self._path = path
        self._end: int = positions.stop
        self._end_offset: int = offsets.stop
        self._epochs = epochs
        self._gaps = gaps
        self._log_start_offset = log_start_offset
        self._on_run = on_run
        self._options = CHECKSUMS | (GAPS if gaps else 0) | (DETAILS if on_run else 0)
        self._batch = BatchCursor(b"", self.position)
        self._start = self.position  # where the first unchecked batch begins
        # A piece may end within a header or within a batch. Then these have the first bytes of
        # that header, or the checksum of that batch so far.
        self._partial_header = b""
        self._partial_crc: int | None = None
        # The leader epoch of the latest batch, and the offset at which that epoch ends.
        self._epoch: int = NO_EPOCH
        self._epoch_end = 0

    def feed(self, data: Buffer, most: int = 2**31) -> int:
        """Check the next bytes, but ``most`` batches at most. Returns how many bytes were used.

        Raises:
            CorruptLogError: a batch is damaged.
        """
        view, batch, enough = memoryview(data), self._batch, self.batches + most
        begin, end = self.position, self.position + len(data)
        if self._start < begin:
            self._continue_batch(view)
        batch.load(view, begin)
        while begin <= self._start < end and self.batches < enough:
            if not batch.move_to(self._start):
                self._partial_header = bytes(view[self._start - begin :])
                break
            if not batch.is_whole:
                self._check_header(batch)
                self._partial_crc = batch.checksum()
                break
            self.take(batch, self._end_offset, enough - self.batches)
        batch.load(b"", end)  # The check must not keep the caller's buffer in memory.
        self.position = end if self.batches < enough else self._start
        if self._start < self.position and self.position >= self._end:
            raise self.damage("the batch is incomplete")
        return self.position - begin

    def take(self, batch: BatchCursor, limit_offset: int, most: int = UNLIMITED) -> int:
        """Check the next batch, which is whole, and the run that it begins, up to ``limit_offset``.

        Returns the position after the checked batches. This is ``feed`` for a caller with a cursor.
        """
        self._check_header(batch)
        # A batch beyond the end of this epoch needs another look at its header.
        end_offset = min(limit_offset, self._end_offset, self._epoch_end)
        run = batch.scan(self._end, self._options, end_offset, most)
        if run is None:
            self._finish_batch(batch, batch.checksum())
        else:
            self._finish_run(run)
        return self._start

    def damage(self, problem: str, last_offset: int | None = None) -> CorruptLogError:
        """Return the error for the current batch. By default, all later offsets are in doubt."""
        last = self._end_offset - 1 if last_offset is None else last_offset
        offsets = self.next_offset, max(self.next_offset, last)
        return CorruptLogError(self._path, self._start, problem, offsets)

    def _continue_batch(self, view: memoryview) -> None:
        """Check more of the batch that an earlier piece has begun."""
        batch, crc, used = self._batch, self._partial_crc, 0
        if crc is None:
            used = HEADER_SIZE - len(self._partial_header)
            self._partial_header += bytes(view[:used])
            batch.load(self._partial_header, self._start)
            if not batch.move_to(self._start):
                return
            self._check_header(batch)
            crc = batch.checksum()
        missing = batch.end - self.position
        self._partial_crc = crc = crc32c(view[used:missing], crc)
        if missing <= len(view):
            self._partial_crc = None
            self._finish_batch(batch, crc)

    def _check_header(self, batch: BatchCursor) -> None:
        base, last = batch.base_offset, batch.next_offset - 1
        if not HEADER_SIZE <= batch.size <= self._end - self._start:
            raise self.damage(f"the batch cannot have {batch.size} bytes")
        if self._gaps and self.batches and batch.overlaps(self.next_offset):
            problem = overlap_problem(self.next_offset, base)
            offsets = self._before_last, self._end_offset - 1
            raise CorruptLogError(self._path, self.last_position, problem, offsets)
        is_next = base >= self.next_offset if self._gaps else base == self.next_offset
        if not is_next or not base <= last < self._end_offset:
            raise self.damage(f"the batch cannot have the offsets {base} to {last}")
        if batch.magic != MAGIC and last >= self._log_start_offset:
            raise self.damage(f"magic is {batch.magic}, not {MAGIC}", last)
        if last >= self._epoch_end:
            self._epoch = self._epochs.epoch_for(last)
            _, self._epoch_end = self._epochs.end_offset_for(self._epoch, self._end_offset)
        epoch = batch.leader_epoch
        if epoch != self._epoch and NO_EPOCH not in (epoch, self._epoch):
            raise self.damage(f"the batch has leader epoch {epoch}, not {self._epoch}", last)

    def _finish_batch(self, batch: BatchCursor, crc: int) -> None:
        if crc != batch.crc:
            if batch.last_offset >= self._log_start_offset:
                raise self.damage("the checksum is wrong", batch.last_offset)
            batch.base_timestamp = batch.max_timestamp = NO_TIMESTAMP
        self._finish_run(batch.as_run())

    def _finish_run(self, run: Run) -> None:
        if self._on_run is not None:
            self._on_run(run)
        self.last_position = run.last
        self._before_last = offset_before_last(run, self.next_offset)
        self._start, self.next_offset = run.end, run.next_offset
        self.batches += run.batches
