"""The records that a client library writes, and the time that it takes."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from itertools import cycle, islice

from pegel_bench.demo.corpus import standard_library
from pegel_bench.load.libraries.loop_lag import LoopLagMeter
from pegel_bench.load.spec import LibraryLoad, LoadResult

# Records written or read by one call, if it takes many.
CALL = 10_000
# Seconds to wait for records that are there.
WAIT = 10.0


class Meter:
    """Measures from ``begin`` to ``end``; everything before is warm-up.

    Attributes:
        keys, values: ``CALL`` records, which are written again and again.
        standstill: watches the event loop meanwhile, if there is one.
    """

    standstill: LoopLagMeter | None = None

    def __init__(self, spec: LibraryLoad) -> None:
        self.result = LoadResult()
        self.written = 0
        self.keys, self.values = columns(spec, CALL)

    def each(self, count: int) -> Iterator[tuple[bytes | None, bytes]]:
        """The key and value of so many records."""
        return islice(cycle(zip(self.keys, self.values, strict=True)), count)

    def on_delivery(self, *_outcome: object) -> None:
        """A callback for each record, which does nothing."""

    def begin(self) -> None:
        if self.standstill is not None:
            self.standstill.begin()
        self._cpu, self._began = time.process_time(), time.perf_counter()

    def end(self, records: int) -> None:
        self.result.seconds = time.perf_counter() - self._began
        self.result.cpu_seconds = time.process_time() - self._cpu
        self.result.acknowledged = records
        if self.standstill is not None:
            self.standstill.end()
            self.result.figures["standstill_ms"] = 1000 * self.standstill.longest


# What a client library can do; the names are those of ``--doing``.
Tasks = dict[str, Callable[[LibraryLoad, Meter], None]]


def columns(spec: LibraryLoad, count: int) -> tuple[Sequence[bytes | None], Sequence[bytes]]:
    """Keys and values: lines of the standard library with their files, or equal ones."""
    if not spec.lines:
        return [None] * count, [b"x" * spec.record_bytes] * count
    found = [(file.key, line) for file in standard_library(count) for line in file.lines]
    records = list(islice(cycle(found), count))
    return [key for key, _ in records], [value for _, value in records]
