"""Checks stored batches as their bytes pass by, in pieces of any size. Pure."""

from __future__ import annotations

import struct
from collections.abc import Callable

from crc32c import crc32c

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    NO_TIMESTAMP,
    BatchHeader,
    read_header,
)
from pegel.runtime.disk import Buffer
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.leader_epochs import NO_EPOCH, LeaderEpochs

# The fields are the base offset, length, leader epoch, magic, checksum and last offset delta.
_FIELDS = struct.Struct(">qiibI2xi")
# The checksum covers a batch from this byte on.
_COVERED_FROM = 21


class BatchCheck:
    """Checks the batches that fill the byte ``positions`` of the file ``path``.

    The checksum covers neither a batch's base offset nor its leader epoch. So the batches must lie
    in order within ``offsets``, with none missing unless the log has ``gaps``, and must agree with
    ``epochs``. Deleted batches, below ``log_start_offset``, only have to lead to the next batch.
    ``on_batch`` gets the position and header of each batch, but no timestamps if it is damaged.

    Attributes:
        position: where the bytes for the next call of ``feed`` begin.
        next_offset: the offset after the last intact batch.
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
        on_batch: Callable[[int, BatchHeader], None] | None = None,
    ) -> None:
        self.position: int = positions.start
        self.next_offset: int = offsets.start
        self.batches = 0
        self._path = path
        self._end: int = positions.stop
        self._end_offset: int = offsets.stop
        self._epochs = epochs
        self._gaps = gaps
        self._log_start_offset = log_start_offset
        self._on_batch = on_batch
        # These describe the current batch. ``_left`` counts its bytes that are still to come.
        self._start = self.position
        self._header = b""
        self._size = self._left = self._crc = self._stored_crc = self._last_offset = 0
        # The leader epoch of the latest batch, and the offset at which that epoch ends.
        self._epoch: int = NO_EPOCH
        self._epoch_end = 0

    def feed(self, data: Buffer, most: int = 2**31) -> int:
        """Check the next bytes, but ``most`` batches at most. Returns how many bytes were used.

        Raises:
            CorruptLogError: a batch is damaged.
        """
        view, at, size, enough = memoryview(data), 0, len(data), self.batches + most
        while at < size and self.batches < enough:
            if len(self._header) < HEADER_SIZE:
                stop = min(size, at + HEADER_SIZE - len(self._header))
                self._header += bytes(view[at:stop])
                at = stop
                if len(self._header) < HEADER_SIZE:
                    break
                self._begin_batch()
            stop = min(size, at + self._left)
            self._crc = crc32c(view[at:stop], self._crc)
            self._left -= stop - at
            at = stop
            if not self._left:
                self._end_batch()
                if self._on_batch is None:
                    at = self._pass_intact(view, at, enough)
        self.position += at
        if self._header and self.position >= self._end:
            raise self.damage("the batch is incomplete")
        return at

    def damage(self, problem: str, last_offset: int | None = None) -> CorruptLogError:
        """Return the error for the current batch. By default, all later offsets are in doubt."""
        last = self._end_offset - 1 if last_offset is None else last_offset
        offsets = self.next_offset, max(self.next_offset, last)
        return CorruptLogError(self._path, self._start, problem, offsets)

    def _pass_intact(self, view: memoryview, first: int, enough: int) -> int:
        """Pass the whole, intact batches of the current epoch, and return where they end.

        This shortcut makes small batches several times cheaper. ``feed`` judges all other batches.
        """
        at, end = first, min(len(view), first + self._end - self._start)
        next_offset, batches, unpack = self.next_offset, self.batches, _FIELDS.unpack_from
        while at + HEADER_SIZE <= end and batches < enough:
            base, length, epoch, magic, crc, delta = unpack(view, at)
            stop = at + length + LENGTH_OVERHEAD
            if not (
                at + HEADER_SIZE <= stop <= end
                and (base == next_offset or (self._gaps and base > next_offset))
                and 0 <= delta < self._epoch_end - base
                and epoch == self._epoch
                and magic == MAGIC
                and crc == crc32c(view[at + _COVERED_FROM : stop])
            ):
                break
            at, next_offset, batches = stop, base + delta + 1, batches + 1
        self._start += at - first
        self.next_offset, self.batches = next_offset, batches
        return at

    def _begin_batch(self) -> None:
        base, length, epoch, magic, self._stored_crc, delta = _FIELDS.unpack_from(self._header)
        size, last = length + LENGTH_OVERHEAD, base + delta
        if not HEADER_SIZE <= size <= self._end - self._start:
            raise self.damage(f"the batch cannot have {size} bytes")
        is_next = base >= self.next_offset if self._gaps else base == self.next_offset
        if not is_next or not base <= last < self._end_offset:
            raise self.damage(f"the batch cannot have the offsets {base} to {last}")
        if magic != MAGIC and last >= self._log_start_offset:
            raise self.damage(f"magic is {magic}, not {MAGIC}", last)
        expected = self._epochs.epoch_for(last)
        if epoch != expected and NO_EPOCH not in (epoch, expected):
            raise self.damage(f"the batch has leader epoch {epoch}, not {expected}", last)
        if expected != self._epoch:
            self._epoch, epoch_end = self._epochs.end_offset_for(expected, self._end_offset)
            self._epoch_end = min(epoch_end, self._end_offset)
        self._last_offset, self._left = last, size - HEADER_SIZE
        self._crc = crc32c(self._header[_COVERED_FROM:])
        self._size = size

    def _end_batch(self) -> None:
        is_intact = self._crc == self._stored_crc
        if not is_intact and self._last_offset >= self._log_start_offset:
            raise self.damage("the checksum is wrong", self._last_offset)
        if self._on_batch is not None:
            header = read_header(self._header)
            if not is_intact:
                header = header._replace(base_timestamp=NO_TIMESTAMP, max_timestamp=NO_TIMESTAMP)
            self._on_batch(self._start, header)
        self._start += self._size
        self._header = b""
        self.next_offset = self._last_offset + 1
        self.batches += 1
