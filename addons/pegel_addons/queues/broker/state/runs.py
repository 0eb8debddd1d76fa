"""The delivery state of a share partition's records, as runs of neighbouring offsets.

Thousands of records in the same state need one run, and finding one among thousands of runs takes a
binary search. What is complete merges, so there are never more than two runs for each record that
is not.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import NamedTuple


class DeliveryState(IntEnum):
    """Delivery states, with the numbers that Kafka writes.

    Kafka has another number (4) for records that are complete without having been accepted. What
    follows is the same for both, and with one number they merge.

    ARCHIVING: nobody gets the record any more, but its dead letter is not written yet (KIP-1191).
    """

    AVAILABLE = 0
    ACQUIRED = 1
    COMPLETE = 2
    ARCHIVING = 3


class Run(NamedTuple):
    """Records from ``first`` to ``last`` (inclusive) in the same state.

    ``member`` holds the records if they are acquired, from ``since`` until ``deadline`` (seconds).
    ``is_waiting``: it has said that it does not work on them now. ``is_retrying``: they have
    failed, and wait for the member's next attempt.
    ``is_rejected`` says why they are being archived; it is not persisted. Complete ones have no
    further attributes, so they merge with their neighbours.
    """

    first: int
    last: int
    state: DeliveryState
    deliveries: int = 0
    member: str = ""
    deadline: float = 0.0
    since: float = 0.0
    is_waiting: bool = False
    is_rejected: bool = False
    is_retrying: bool = False

    @property
    def counted(self) -> int:
        """The deliveries that count if the member loses the records now."""
        return self.deliveries - self.is_waiting

    @property
    def size(self) -> int:
        return self.last - self.first + 1

    def continues(self, other: Run) -> bool:
        """Whether this run and the one before it are one."""
        return other.last + 1 == self.first and other[2:] == self[2:]


class StateBatch(NamedTuple):
    """A run as it is persisted; ``state`` may be any of Kafka's."""

    first: int
    last: int
    state: int
    deliveries: int


class Runs:
    """Every offset from ``start`` up to ``end`` (exclusive) belongs to exactly one run.

    ``open_count`` is the number of records that are not complete.
    """

    __slots__ = ("_firsts", "_runs", "end", "open_count", "start")

    def __init__(self, start: int) -> None:
        self.start = self.end = start
        self.open_count = 0
        self._firsts: list[int] = []
        self._runs: list[Run] = []

    def __iter__(self) -> Iterator[Run]:
        return iter(self._runs)

    def __len__(self) -> int:
        return len(self._runs)

    def starting_at(self, first: int) -> Run | None:
        at = bisect_right(self._firsts, first) - 1
        return self._runs[at] if at >= 0 and self._firsts[at] == first else None

    def within(self, first: int, last: int) -> list[Run]:
        """The parts of runs that lie between these offsets (inclusive), in order."""
        found = []
        at = max(0, bisect_right(self._firsts, first) - 1)
        while at < len(self._runs) and self._firsts[at] <= last:
            run = self._runs[at]
            if run.last >= first:
                if run.first < first or run.last > last:
                    run = run._replace(first=max(run.first, first), last=min(run.last, last))
                found.append(run)
            at += 1
        return found

    def put(self, new: Run) -> tuple[list[Run], list[Run]]:
        """Replace whatever these offsets belong to; they may extend the end.

        Returns the runs that are gone, and those that are there instead.
        """
        assert self.start <= new.first <= self.end
        assert new.first <= new.last
        runs = self._runs
        begin = max(0, bisect_right(self._firsts, new.first) - 1)
        end = bisect_right(self._firsts, new.last)
        if begin < end and runs[begin].last < new.first:
            begin += 1
        old = runs[begin:end]
        fresh = [new]
        if old and old[0].first < new.first:
            fresh.insert(0, old[0]._replace(last=new.first - 1))
        if old and old[-1].last > new.last:
            fresh.append(old[-1]._replace(first=new.last + 1))
        if begin > 0:
            begin -= 1
            fresh.insert(0, runs[begin])
        if end < len(runs):
            fresh.append(runs[end])
            end += 1
        fresh = _merged(fresh)
        if begin < end and fresh[0] == runs[begin]:
            del fresh[0]
            begin += 1
        if fresh and begin < end and fresh[-1] == runs[end - 1]:
            del fresh[-1]
            end -= 1
        gone = runs[begin:end]
        runs[begin:end] = fresh
        self._firsts[begin:end] = [run.first for run in fresh]
        self.end = max(self.end, new.last + 1)
        self.open_count += _open_count(fresh) - _open_count(gone)
        return gone, fresh

    def drop_complete(self) -> None:
        """Move the start past complete records."""
        if self._runs and self._runs[0].state is DeliveryState.COMPLETE:
            self.start = self._runs[0].last + 1
            del self._runs[0], self._firsts[0]

    def apply(self, start: int, batches: Iterable[StateBatch]) -> None:
        """Apply persisted changes. Of what they leave out, nobody has said anything."""
        if start > self.start:
            self.put(Run(self.start, start - 1, DeliveryState.COMPLETE))
        self.drop_complete()
        for batch in sorted(batches):
            if batch.first > self.end:
                self.put(Run(self.end, batch.first - 1, DeliveryState.AVAILABLE))
            first = max(batch.first, self.start)
            if first > batch.last:
                continue
            if batch.state in (DeliveryState.AVAILABLE, DeliveryState.ARCHIVING):
                self.put(Run(first, batch.last, DeliveryState(batch.state), batch.deliveries))
            else:
                self.put(Run(first, batch.last, DeliveryState.COMPLETE))


def _open_count(runs: list[Run]) -> int:
    return sum(run.last - run.first + 1 for run in runs if run.state is not DeliveryState.COMPLETE)


def _merged(runs: list[Run]) -> list[Run]:
    found = [runs[0]]
    for run in runs[1:]:
        if run.continues(found[-1]):
            found[-1] = found[-1]._replace(last=run.last)
        else:
            found.append(run)
    return found
