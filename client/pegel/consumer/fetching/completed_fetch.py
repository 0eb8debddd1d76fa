"""The response data of one partition, decoded in small parts when the reader gets to them."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence

from pegel.consumer.fetching.aborted import AbortedTransactions
from pegel.consumer.subscription import PartitionState
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch import BatchHeader, CorruptBatchError, RecordColumns
from pegel.protocol.record_batch.batch import explain_unreadable
from pegel.protocol.record_batch.legacy import StoredReader, iter_stored, open_stored
from pegel.protocol.record_batch.series import find_last, read_series
from pegel.protocol.schema import Buffer

# No more batches are joined once they have been decompressed to so many bytes. Opening one counts
# as ``_OPENING_BYTES`` more, which limits the time as well.
JOINED_BYTES = 1024 * 1024
_OPENING_BYTES = 4096


class CompletedFetch:
    """The record batches that one fetch response has for one partition, not yet decoded.

    Attributes:
        last: header of the last complete batch.
        decoded_bytes: the decompressed size of the batches that have been opened so far.

    Raises (from the constructor and ``next_columns``):
        CorruptBatchError: the broker sent malformed data.
    """

    __slots__ = (
        "_aborted",
        "_at",
        "_buffer",
        "_error",
        "_open",
        "decoded_bytes",
        "generation",
        "last",
        "size",
        "state",
    )

    def __init__(
        self,
        state: PartitionState,
        buffer: Buffer,
        aborted: Sequence[AbortedTransaction] | None,
    ) -> None:
        self.state = state
        self.generation = state.fetch_generation
        self.size = len(buffer)
        self.decoded_bytes = 0
        self._buffer = data = bytes(buffer)
        self.last: BatchHeader | None = None
        for _, header in iter_stored(data, find_last(data)):
            self.last = header
        self._at = 0  # position of the first batch that has not been opened
        self._open: tuple[StoredReader, BatchHeader] | None = None  # partly returned
        self._error: CorruptBatchError | None = None  # behind the records returned last
        self._aborted = AbortedTransactions(aborted)

    @property
    def stale(self) -> bool:
        """Whether the reader has sought elsewhere since, or the data was dropped."""
        return self.generation != self.state.fetch_generation

    @property
    def open_bytes(self) -> int:
        """The decompressed size of the batch that has been returned in part, if there is one."""
        return 0 if self._open is None else self._open[0].size

    def continues(self, earlier: CompletedFetch) -> bool:
        """Whether ``earlier`` has been read to its end, and this data has the same leader epoch."""
        assert self.last is not None
        assert earlier.last is not None
        state = self.state
        return (
            state.position >= earlier.last.next_offset
            and state.position_epoch == self.last.partition_leader_epoch
        )

    def add_to(self, columns: RecordColumns, wanted: int, room: int) -> None:
        """Extend ``columns`` to ``wanted`` records; the next read raises any error."""
        missing = wanted - len(columns)
        try:
            more = self.next_columns(missing, missing, room)
        except CorruptBatchError as error:
            self._error = error
            return
        if more is not None:
            columns.extend(more)

    def next_columns(
        self, most: int, wanted: int = 0, room: int = JOINED_BYTES
    ) -> RecordColumns | None:
        """The next ``most`` records of a batch, or its last ones; advances the position.

        ``None`` at the end.

        Args:
            wanted: if there are fewer records, those of the following batches are added.
            room: the most decompressed bytes to add.
        """
        if self._error is not None:
            raise self._error
        while self._open is not None or self._find_batch():
            columns = self._read(most)
            if columns.offsets:
                try:
                    self._fill(columns, min(wanted, most), room)
                except CorruptBatchError as error:
                    self._error = error
                return columns
        return None

    def _read(self, most: int) -> RecordColumns:
        """Records of the open batch; none if they are before the position."""
        assert self._open is not None
        state, (reader, header) = self.state, self._open
        try:
            columns = reader.read(most)
        except CorruptBatchError as error:
            raise _named(header, error) from None
        if not reader.left:
            self._open = None
        position = state.position
        end = columns.offsets[-1] + 1 if reader.left else header.next_offset
        state.position = max(position, end)
        state.position_epoch = header.partition_leader_epoch
        return columns_from(columns, position)

    def _fill(self, columns: RecordColumns, wanted: int, room: int) -> None:
        """Add records of the same leader epoch: it is committed with the offset of any of them."""
        state, epoch = self.state, self.state.position_epoch
        while self._open is None and len(columns) < wanted and room > 0:
            self._at, state.position = read_series(
                self._buffer,
                self._at,
                state.position,
                wanted - len(columns),
                columns,
                aborts=bool(self._aborted),
            )
            if len(columns) == wanted or (reader := self._find_batch(epoch)) is None:
                return
            room -= reader.size + _OPENING_BYTES
            columns.extend(self._read(wanted - len(columns)))

    def _find_batch(self, epoch: int | None = None) -> StoredReader | None:
        """Open the next batch with readable records, unless this leader ``epoch`` ends before."""
        state = self.state
        for at, header in iter_stored(self._buffer, self._at):
            if epoch is not None and header.partition_leader_epoch != epoch:
                break
            self._at = at + header.size
            if header.next_offset <= state.position:
                continue
            try:
                if header.is_control:
                    self._aborted.on_control(self._buffer, at, header)
                elif not self._aborted.cover(header):
                    self._open = open_stored(self._buffer, at, header), header
                    self.decoded_bytes += self._open[0].size
                    return self._open[0]
            except CorruptBatchError as error:
                raise _named(header, error) from None
            state.position, state.position_epoch = header.next_offset, header.partition_leader_epoch
        return None


def _named(header: BatchHeader, error: CorruptBatchError) -> CorruptBatchError:
    """The error, with the offsets of its batch and the way past it."""
    return CorruptBatchError(error.code, explain_unreadable(header, error))


def columns_from(columns: RecordColumns, position: int) -> RecordColumns:
    """Without records before ``position``: a broker returns the whole batch around it."""
    start = bisect_left(columns.offsets, position)
    return columns.part(start) if start else columns
