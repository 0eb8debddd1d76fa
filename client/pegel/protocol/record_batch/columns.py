"""Decoded records, as one list per field; ``Record`` objects are created only on demand."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from pegel.protocol.immutable import immutable
from pegel.protocol.record_batch.batch import BatchHeader

RecordHeaders = tuple[tuple[str, bytes | None], ...]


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

    def truncate(self, count: int) -> None:
        """Keep only the first ``count`` records."""
        for column in (self.offsets, self.timestamps, self.keys, self.values, self.headers):
            del column[count:]

    def records(self) -> Iterator[Record]:
        columns = (self.offsets, self.timestamps, self.keys, self.values, self.headers)
        return map(Record, *columns)
