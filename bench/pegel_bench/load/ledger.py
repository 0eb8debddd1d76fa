"""Keeps track of what was acknowledged, and checks that it is in the log."""

from __future__ import annotations

import time
from array import array
from collections.abc import Callable
from dataclasses import dataclass

from pegel.errors import OffsetOutOfRangeError, PegelError
from pegel.protocol.record_batch.batch import check_batch, iter_batches
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.wire import records_checksum

_FETCH_BYTES = 8 * 1024 * 1024
_EMPTY_FETCHES = 20
_NEW_LEADER_SECONDS = 30.0
_RETRY_PAUSE = 0.1


class Ledger:
    """Acknowledged batches of one worker: partition → base offsets, record counts, checksums."""

    def __init__(self) -> None:
        self._offsets: dict[int, array[int]] = {}
        self._counts: dict[int, array[int]] = {}
        self._checksums: dict[int, array[int]] = {}
        self.records = 0

    def add(self, partition: int, base_offset: int, records: int, crc: int = 0) -> None:
        """Add an acknowledged batch; ``crc`` is 0 if the driver does not know it."""
        if partition not in self._offsets:
            self._offsets[partition] = array("q")
            self._counts[partition] = array("q")
            self._checksums[partition] = array("I")
        self._offsets[partition].append(base_offset)
        self._counts[partition].append(records)
        self._checksums[partition].append(crc)
        self.records += records

    def partitions(self) -> list[int]:
        return sorted(self._offsets)

    def ends(self) -> dict[int, int]:
        """Partition → the offset after its last acknowledged record."""
        return {p: base + count for p in self._offsets for base, count, _ in self.entries(p)[-1:]}

    def entries(self, partition: int) -> list[tuple[int, int, int]]:
        """(base offset, records, checksum), in the order of offsets."""
        return sorted(
            zip(
                self._offsets[partition],
                self._counts[partition],
                self._checksums[partition],
                strict=True,
            )
        )


@dataclass(slots=True)
class LedgerVerdict:
    """Acknowledged records that are missing, and offsets that were acknowledged twice.

    Records that retention has ``deleted``, or that are still ``unreplicated``, cannot be read.
    ``beyond_end`` counts those of the lost records that would come after the end of the log.
    """

    checked: int = 0
    lost: int = 0
    doubled: int = 0
    deleted: int = 0
    unreplicated: int = 0
    beyond_end: int = 0


class Checker:
    """Compares the batches of one partition's log, in order, with the ledger's entries."""

    def __init__(self, entries: list[tuple[int, int, int]]) -> None:
        self._entries = entries
        self._at = 0
        self._left = 0  # records of the current entry that were already seen
        self.verdict = LedgerVerdict(checked=sum(n for _, n, _ in entries))
        end = -1
        for base, count, _ in entries:
            self.verdict.doubled += max(0, min(end - base, count))
            end = max(end, base + count)
        self._next = entries[0][0] if entries else 0

    @property
    def done(self) -> bool:
        return self._at >= len(self._entries)

    @property
    def next_offset(self) -> int:
        return self._next

    def take(self, base: int, end: int, crc: int) -> None:
        """Process a batch of the log, with offsets ``base`` to ``end`` (exclusive)."""
        while not self.done:
            start, count, wanted = self._entries[self._at]
            stop = start + count
            if start >= end:
                break
            if wanted:  # the batch in the log must be exactly the one that was sent
                if base > start or crc != wanted:
                    self.verdict.lost += count
            else:
                covered = min(stop, end) - max(start, base, self._next)
                self._left += max(0, covered)
                if stop > end:
                    break
                self.verdict.lost += max(0, count - self._left)
                self._left = 0
            self._at += 1
        self._next = max(self._next, end)

    def skip_to(self, end: int) -> int:
        """Leave the offsets below ``end`` unchecked; returns how many records that concerns."""
        skipped = 0
        while not self.done:
            start, count, _ = self._entries[self._at]
            covered = max(0, min(start + count, end) - max(start, self._next))
            skipped += covered
            self._left += covered
            if start + count > end:
                break
            self.verdict.lost += max(0, count - self._left)
            self._left = 0
            self._at += 1
        self._next = max(self._next, end)
        return skipped

    def finish(self) -> LedgerVerdict:
        """At the end of the log: everything that was not seen is lost."""
        while not self.done:
            self.verdict.lost += self._entries[self._at][1] - self._left
            self._left = 0
            self._at += 1
        return self.verdict


def verify(
    client: BlockingClient, topic: str, ledger: Ledger, tick: Callable[[int], None]
) -> LedgerVerdict:
    """Look for everything acknowledged in the log. ``tick`` is called with the records checked.

    Raises:
        OSError, PegelError: the log cannot be read.
    """
    total = LedgerVerdict()
    for partition in ledger.partitions():
        checker = Checker(ledger.entries(partition))
        empty = readable = 0
        while not checker.done and empty < _EMPTY_FETCHES:
            before = checker.next_offset
            if empty == _EMPTY_FETCHES - 1:
                readable = client.end_offset(topic, partition)
            try:
                _check_next(client, topic, partition, checker)
            except OffsetOutOfRangeError:
                total.deleted += checker.skip_to(client.start_offset(topic, partition))
            empty = 0 if checker.next_offset > before else empty + 1
            tick(total.checked)
        if not checker.done:
            end = client.log_end_offset(topic, partition)
            total.beyond_end += sum(
                max(0, min(count, base + count - end))
                for base, count, _ in ledger.entries(partition)
            )
            # Records that became readable only after the last fetch are not lost either.
            if checker.next_offset >= readable:
                total.unreplicated += checker.skip_to(end)
        verdict = checker.finish()
        total.checked += verdict.checked
        total.lost += verdict.lost
        total.doubled += verdict.doubled
        tick(total.checked)
    return total


def _fetch(client: BlockingClient, topic: str, partition: int, offset: int) -> memoryview:
    """Fetch from the partition's leader, even if that changes. Raises OSError, PegelError."""
    deadline = time.monotonic() + _NEW_LEADER_SECONDS
    while True:
        try:
            return client.fetch(topic, partition, offset, _FETCH_BYTES)
        except (OSError, PegelError) as error:
            is_final = isinstance(error, PegelError) and not error.retriable
            if is_final or time.monotonic() > deadline:
                raise
        time.sleep(_RETRY_PAUSE)
        client.leaders(topic, partition + 1)


def _check_next(client: BlockingClient, topic: str, partition: int, checker: Checker) -> None:
    records = _fetch(client, topic, partition, checker.next_offset)
    for position, header in iter_batches(records):
        try:
            check_batch(records, position, header)
            checksum = records_checksum(records, position, header)
        except CorruptBatchError as error:
            raise PegelError(
                f"{topic}-{partition} at offset {header.base_offset}: {error}"
            ) from error
        checker.take(header.base_offset, header.next_offset, checksum)
