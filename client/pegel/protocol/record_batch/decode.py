"""Decodes the records of a batch into columns; ``Record`` objects are created only on demand."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pegel.protocol.immutable import immutable
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    BatchHeader,
    check_batch,
    invalid,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError, decompress
from pegel.protocol.record_batch.plain import RecordHeaders, read_plain
from pegel.protocol.record_batch.runs import MIN_RUN, read_run
from pegel.protocol.record_batch.varied import read_varied

# The largest request of a producer; batches that decompress to more are rejected.
DEFAULT_MAX_BYTES = 100 * 1024 * 1024


@dataclass(frozen=True, slots=True)
class Record:
    """One record; ``timestamp`` is in milliseconds since the epoch."""

    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: RecordHeaders


@immutable
class RecordColumns:
    """Records as one list per field, all of the same length; ``header``: of their first batch."""

    header: BatchHeader
    offsets: list[int]
    timestamps: list[int]
    keys: list[bytes | None]
    values: list[bytes | None]
    headers: list[RecordHeaders]

    def __len__(self) -> int:
        return len(self.offsets)

    def part(self, start: int, stop: int | None = None) -> RecordColumns:
        """Some of the records, by index."""
        chosen = slice(start, stop)
        return RecordColumns(
            self.header,
            self.offsets[chosen],
            self.timestamps[chosen],
            self.keys[chosen],
            self.values[chosen],
            self.headers[chosen],
        )

    def extend(self, more: RecordColumns) -> None:
        """Append the records of a later batch."""
        self.offsets.extend(more.offsets)
        self.timestamps.extend(more.timestamps)
        self.keys.extend(more.keys)
        self.values.extend(more.values)
        self.headers.extend(more.headers)

    def records(self) -> Iterator[Record]:
        columns = (self.offsets, self.timestamps, self.keys, self.values, self.headers)
        return map(Record, *columns)


def decode_batch(
    buffer: Buffer, position: int = 0, *, max_bytes: int = DEFAULT_MAX_BYTES, check: bool = True
) -> RecordColumns:
    """Decode the records of the batch at ``position``.

    Args:
        max_bytes: maximum size of the decompressed records.
        check: also verify the header and the checksum.

    Raises:
        CorruptBatchError: the batch is malformed in any way.
    """
    return BatchReader(buffer, position, max_bytes=max_bytes, check=check).read()


class BatchReader:
    """Decodes the records of the batch at ``position`` a part at a time.

    The arguments are those of ``decode_batch``. A large batch takes a tenth of a second to decode,
    which would block an event loop.

    Attributes:
        left: how many records have not been read.
        size: bytes of all records, decompressed.

    Raises (from the constructor and from ``read``):
        CorruptBatchError: the batch is malformed in any way.
    """

    __slots__ = ("_at", "_data", "_delta", "_header", "_stretch", "_unusual", "left", "size")

    def __init__(
        self,
        buffer: Buffer,
        position: int = 0,
        *,
        max_bytes: int = DEFAULT_MAX_BYTES,
        check: bool = True,
    ) -> None:
        header = self._header = read_header(buffer, position)
        if check:
            check_batch(buffer, position, header)
        self._data = records_section(buffer, position, header, max_bytes)
        self._at = self._delta = 0
        self.left, self.size = header.record_count, len(self._data)
        # How many records to read before looking for some of the same length again. It grows while
        # there are none, so that this costs nothing if no two records are alike.
        self._stretch = MIN_RUN
        self._unusual = 1
        self._check_end()

    def read(self, most: int | None = None) -> RecordColumns:
        """The next ``most`` records, or all that are left."""
        columns = RecordColumns(self._header, [], [], [], [], [])
        wanted = self.left if most is None else min(most, self.left)
        try:
            while wanted > 0:
                wanted -= self._read_run(columns, wanted) or self._read_varied(columns, wanted)
        except (IndexError, ValueError) as error:
            if isinstance(error, CorruptBatchError):
                raise
            raise invalid(f"a record cannot be decoded: {error}") from None
        self.left -= len(columns)
        self._check_end()
        if self._header.uses_log_append_time:
            columns.timestamps[:] = [self._header.max_timestamp] * len(columns)
        return columns

    def _check_end(self) -> None:
        if not self.left and self._at != len(self._data):
            raise invalid(f"{len(self._data) - self._at} bytes after the last record")

    def _read_run(self, columns: RecordColumns, wanted: int) -> int:
        """Read records of the same length; 0 if there are too few."""
        header, run = self._header, None
        if wanted >= MIN_RUN:
            run = read_run(
                self._data, self._at, wanted, header.last_offset_delta, header.base_timestamp
            )
        if run is None:
            return 0
        self._stretch = MIN_RUN
        self._at, self._delta = run.end, run.deltas.stop
        first = header.base_offset
        columns.offsets.extend(range(first + run.deltas.start, first + run.deltas.stop))
        columns.timestamps.extend(run.timestamps)
        columns.keys.extend(run.keys)
        columns.values.extend(run.values)
        columns.headers.extend([()] * len(run.deltas))
        return len(run.deltas)

    def _read_varied(self, columns: RecordColumns, wanted: int) -> int:
        """Read records of any form, up to the next attempt to find some of the same length."""
        header = self._header
        wanted = min(wanted, self._stretch)
        self._stretch *= 16
        left = wanted
        while left:
            # Offsets beyond the batch are an error that the plain decoder reports.
            most = min(left, header.last_offset_delta + 1 - self._delta)
            before = len(columns.values)
            self._at = read_varied(
                self._data,
                self._at,
                most,
                self._delta,
                header.base_timestamp,
                columns.timestamps,
                columns.keys,
                columns.values,
            )
            count = len(columns.values) - before
            first = header.base_offset + self._delta
            columns.offsets.extend(range(first, first + count))
            columns.headers.extend([()] * count)
            self._delta += count
            left -= count
            if left:
                self._unusual = 1 if count > self._unusual else 2 * self._unusual
                some = min(left, self._unusual)
                self._at = read_plain(
                    self._data,
                    self._at,
                    some,
                    header,
                    columns.offsets,
                    columns.timestamps,
                    columns.keys,
                    columns.values,
                    columns.headers,
                )
                self._delta = columns.offsets[-1] - header.base_offset + 1
                left -= some
        return wanted


def records_section(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int = DEFAULT_MAX_BYTES
) -> bytes:
    """The decompressed records of the batch at ``position``.

    Raises:
        CorruptBatchError: they cannot be decompressed with the header's codec, or are too large.
    """
    view = memoryview(buffer)[position + HEADER_SIZE : position + header.size]
    try:
        codec = header.codec
    except ValueError as error:
        raise invalid(str(error)) from None
    return bytes(decompress(codec, view, max_bytes))
