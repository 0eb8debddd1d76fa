"""Where each record went, so that offsets can be translated in both directions. Pure.

Offsets differ between the sides: each has its own markers, aborted records and compaction. But a
run of records has consecutive offsets on both, and stays true whatever is compacted later. The map
is a log of such runs in the destination. It is sorted by both offsets, so it can be searched there
and needs no memory. All partitions share it, so quiet ones repeat their end at intervals: a search
then finds an entry of its partition near any place where it looks.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from typing import NamedTuple

# So that an entry stays far below the size limit of a record.
_RUNS_PER_ENTRY = 1000
# Quiet partitions repeat their end after this many entries, or this many for each partition if that
# is more.
_REPEAT_AFTER, _REPEAT_AFTER_EACH = 1024, 4


class Side(IntEnum):
    """An index into ``Pair`` and ``Run``."""

    SOURCE = 0
    COPY = 1

    @property
    def other(self) -> Side:
        return Side(1 - self)


class Pair(NamedTuple):
    """The same place in both logs."""

    source: int
    copy: int


class Run(NamedTuple):
    """``length`` records that have consecutive offsets in both logs."""

    source: int
    copy: int
    length: int

    @property
    def end(self) -> Pair:
        return Pair(self.source + self.length, self.copy + self.length)


class Entry(NamedTuple):
    """All records of a partition that were copied from ``start`` up to ``end``."""

    start: Pair
    runs: Sequence[Run]

    @property
    def end(self) -> Pair:
        return self.runs[-1].end

    def translate(self, offset: int, side: Side) -> int | None:
        """The other side's offset of the first record at or after ``offset``, if that is here."""
        if not self.start[side] <= offset < self.end[side]:
            return None
        run = next(run for run in self.runs if offset < run.end[side])
        return run[side.other] + max(0, offset - run[side])

    def encode(self) -> bytes:
        return json.dumps(self, separators=(",", ":")).encode()

    @classmethod
    def decode(cls, value: bytes) -> Entry:
        start, runs = json.loads(value)
        return cls(Pair(*start), [Run(*run) for run in runs])


def repeat_interval(partitions: int) -> int:
    """After how many offsets of the map the quiet ones of a route's partitions repeat their end."""
    return max(_REPEAT_AFTER, _REPEAT_AFTER_EACH * partitions)


def standstill(end: Pair) -> Entry:
    """The entry that says only where a partition ends."""
    return Entry(end, [Run(*end, 0)])


def entries(start: Pair, runs: Iterable[Run]) -> Iterator[Entry]:
    """The entries for what was copied after ``start``; runs that touch become one."""
    joined: list[Run] = []
    for run in runs:
        if joined and joined[-1].end == (run.source, run.copy):
            joined[-1] = joined[-1]._replace(length=joined[-1].length + run.length)
        else:
            joined.append(run)
    for at in range(0, len(joined), _RUNS_PER_ENTRY):
        entry = Entry(start, joined[at : at + _RUNS_PER_ENTRY])
        yield entry
        start = entry.end
