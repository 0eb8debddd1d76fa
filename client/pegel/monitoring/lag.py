"""Consumer lag: which records has a group not read, and when was the oldest of them written? Pure.

The brokers' metrics, the exporter, the command line and the live page all follow this definition:

- A group reads the topics in which it has offsets or assigned partitions (``reads_whole_topics``).
- Its position in a partition is its committed offset. It is the log start offset if that is
  further, or if nothing is committed.
- The lag is the number of offsets from the position to the high watermark. It is 0 if only
  transaction markers and aborted records are left.
- A partition whose offsets are unknown is omitted, and never counts as read (``known_part``).

The time comes from two sources. While a partition is being watched, each collection notes its log
end offset with the current time; for an offset between two of them, the time is interpolated.
Older records have their own timestamp.

A timestamp tells a record's age, but not for how long it has waited: a backfill writes old
timestamps. Alerts and diagnoses go by the wait. If nobody saw a record arrive, alerts get a lower
bound of its wait, and diagnoses say that they only have its timestamp.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from collections.abc import Collection, Iterable, Mapping
from typing import NamedTuple, TypeVar

from pegel.monitoring.next_record import NextRecord
from pegel.types import TopicPartition

# Collections remembered per partition: an hour at intervals of ten seconds.
MAX_LOOKS = 360
# Beyond that, intervals are merged up to this share of their age, which bounds the error.
_MERGED_SHARE = 0.1
# Collections used to determine the speed.
TREND_LOOKS = 6

Number = TypeVar("Number", int, float)


class RecordAt(NamedTuple):
    """The partition and offset of a record."""

    partition: TopicPartition
    offset: int


class Watermarks(NamedTuple):
    """The offset of a partition's oldest record, and its high watermark."""

    start: int
    end: int


class LogBytes(NamedTuple):
    """The size of a partition's log, and of its batches from some offset on."""

    total: int
    unread: int


class Unread(NamedTuple):
    """What a group has not read of one partition.

    ``first`` is the offset of the oldest unread record. ``written_at`` is when it was written, in
    Unix time in seconds; None if unknown, or if there is no unread record.
    """

    first: int
    records: int
    written_at: float | None

    def seconds(self, now: float) -> float | None:
        """Age of the oldest unread record at ``now`` (Unix time); 0 if none, None if unknown."""
        if not self.records:
            return 0.0
        return None if self.written_at is None else max(0.0, now - self.written_at)


def known_part(found: Number, *, complete: bool) -> Number | None:
    """A sum or maximum over partitions, or None if it could be misleading.

    Unless it is ``complete``, some partitions are unknown. What was found is still a lower bound,
    but finding nothing does not mean that everything has been read.
    """
    return found if complete or found > 0 else None


def total_lag(lags: Collection[int | None]) -> int | None:
    """Return the ``known_part`` of the sum of these partitions' lags.

    A group without offsets and members has no partitions, and nothing shows what it has to read.
    """
    return known_part(sum(lag or 0 for lag in lags), complete=bool(lags) and None not in lags)


def deleted_unread(committed: int, start: int) -> int:
    """Return how many records were deleted before a group had committed them, at most.

    A single offset is no evidence: a group that has read all of a transaction stops at its marker.
    """
    return start - committed if start - committed > 1 else 0


def behind_start(
    positions: Iterable[RecordAt], watermarks: Mapping[TopicPartition, Watermarks]
) -> int:
    """Return by how many offsets these positions are below their log start offsets, in total."""
    return sum(max(0, watermarks[tp].start - offset) for tp, offset in positions)


def reads_whole_topics(protocol_type: str | None) -> bool:
    """Whether a group has to read even the partitions for which it has committed nothing.

    That holds if it has, or has had, members that subscribe. Programs that choose their partitions
    themselves never join, and only their commits show what they read.
    """
    return protocol_type == "consumer"


class Arrival(NamedTuple):
    """A record was there at the time ``at``. Unless its arrival ``was_seen``, it came earlier."""

    at: float
    was_seen: bool


class EndHistory:
    """The log end offsets of one partition over time (seconds). Neither ever decreases.

    ``ends[i]`` is the offset of the next record at ``times[i]``.
    """

    __slots__ = ("_ends", "_times")

    def __init__(self) -> None:
        self._ends: list[int] = []
        self._times: list[float] = []

    def note(self, end: int, now: float) -> None:
        """Note a log end offset. If it decreased (an unclean election, a new topic), start over."""
        ends, times = self._ends, self._times
        if ends and end < ends[-1]:
            ends.clear()
            times.clear()
        if len(ends) >= 2 and ends[-2] == ends[-1] == end:
            times[-1] = now  # nothing was written: only keep the start and end of the period
            return
        ends.append(end)
        times.append(now)
        if len(ends) > MAX_LOOKS:
            self._merge_intervals(now)

    def _merge_intervals(self, now: float) -> None:
        times, kept = self._times, [0]
        for at in range(1, len(times) - 1):
            if times[at + 1] - times[kept[-1]] > _MERGED_SHARE * (now - times[at + 1]):
                kept.append(at)
        kept = [*kept, len(times) - 1][-MAX_LOOKS:]
        self._ends, self._times = [self._ends[at] for at in kept], [times[at] for at in kept]

    def arrival(self, offset: int, now: float) -> Arrival | None:
        """When the record at ``offset`` had arrived; None before the first collection."""
        if not self._ends:
            return None
        if offset < self._ends[0]:
            return Arrival(self._times[0], was_seen=False)
        written_at = self.written_at(offset)
        return Arrival(now if written_at is None else written_at, was_seen=True)

    def written_at(self, offset: int) -> float | None:
        """Approximately when the record at ``offset`` was written.

        None if that was before the first collection, or if it does not exist yet.
        """
        ends, times = self._ends, self._times
        after = bisect_right(ends, offset)  # the first collection that included the record
        if after == 0 or after == len(ends):
            return None
        end, since = ends[after - 1], times[after - 1]
        share = (offset - end) / (ends[after] - end)
        return since + share * (times[after] - since)


class LagTrend:
    """Whether the lag of a group on a topic is shrinking, and how fast."""

    __slots__ = ("_deleted", "_looks")

    def __init__(self) -> None:
        self._looks: deque[tuple[float, int]] = deque(maxlen=TREND_LOOKS)
        self._deleted = 0

    def note(self, lag: int, now: float, deleted: int = 0) -> None:
        """``deleted`` changes when unread records are deleted, which is not progress."""
        if deleted != self._deleted:
            self._deleted = deleted
            self._looks.clear()
        self._looks.append((now, lag))

    def catch_up_seconds(self) -> float | None:
        """Time until the lag is gone at the current speed; 0 without lag, None if it grows."""
        if not self._looks or self._looks[-1][1] <= 0:
            return 0.0 if self._looks else None
        (began, before), (now, lag) = self._looks[0], self._looks[-1]
        if now <= began or lag >= before:
            return None
        return lag / ((before - lag) / (now - began))


class LagClock:
    """Computes the lag of every group. ``now`` is Unix time in seconds.

    A collection notes the ends of the partitions, carries out the ``searches`` and notes what they
    found, asks what is ``unread``, and ends with ``keep``.
    """

    def __init__(self) -> None:
        self._ends: dict[tuple[str, int], EndHistory] = {}
        self._trends: dict[tuple[str, str], LagTrend] = {}
        self._found: dict[RecordAt, NextRecord] = {}  # by position
        # The positions with a lag in this collection and the last, and their partitions' ends.
        self._behind: dict[RecordAt, int] = {}
        self._behind_before: dict[RecordAt, int] = {}

    def note_end(self, topic: str, partition: int, end: int, now: float) -> None:
        self._ends.setdefault((topic, partition), EndHistory()).note(end, now)

    def ends(self, partition: TopicPartition) -> EndHistory | None:
        return self._ends.get(partition)

    def note_lag(self, group: str, topic: str, lag: int, now: float, deleted: int = 0) -> None:
        self._trends.setdefault((group, topic), LagTrend()).note(lag, now, deleted)

    def searches(
        self, positions: Iterable[RecordAt], watermarks: Mapping[TopicPartition, Watermarks]
    ) -> dict[RecordAt, range]:
        """Return the offsets to search for the next record, for the positions that need it.

        Those are positions whose time is unknown, and positions that stand still in a partition
        that stands still. So a group that keeps up with its producers costs no reads.
        """
        wanted = {}
        for tp, offset in positions:
            known = watermarks.get(tp)
            if known is None or max(offset, known.start) >= known.end:
                continue
            position = RecordAt(tp, max(offset, known.start))
            self._behind[position] = known.end
            end_before = self._behind_before.get(position, -1)
            if known.end < end_before:  # the log was truncated, so other records may be there now
                self._found.pop(position, None)
            found = self._found.get(position)
            if found is None or not found.is_final:
                first = position.offset if found is None else found.offset
                is_still = end_before == known.end
                if first < known.end and (is_still or self._seen_at(tp, first) is None):
                    wanted[position] = range(first, known.end)
        return wanted

    def note_found(self, found: Mapping[RecordAt, NextRecord]) -> None:
        self._found.update(found)

    def unread(
        self, position: RecordAt, watermarks: Watermarks, *, in_order: bool = True
    ) -> Unread:
        """Return what a group at this position has not read.

        For a group that does not read ``in_order``, the position only stands for the number of
        records that are left, so it does not matter what is stored there.
        """
        tp, offset = position.partition, max(position.offset, watermarks.start)
        found = self._found.get(RecordAt(tp, offset))
        first = found.offset if found is not None and in_order else offset
        if first >= watermarks.end:
            return Unread(first, 0, None)
        written_at = self._seen_at(tp, first)
        if written_at is None and found is not None:
            written_at = found.written_at
        return Unread(first, watermarks.end - offset, written_at)

    def _seen_at(self, partition: TopicPartition, offset: int) -> float | None:
        history = self._ends.get(partition)
        return None if history is None else history.written_at(offset)

    def catch_up_seconds(self, group: str, topic: str) -> float | None:
        trend = self._trends.get((group, topic))
        return None if trend is None else trend.catch_up_seconds()

    def keep(self, partitions: set[tuple[str, int]], groups: set[str]) -> None:
        """End a collection, and forget all other partitions and groups."""
        self._ends = {key: value for key, value in self._ends.items() if key in partitions}
        self._trends = {key: value for key, value in self._trends.items() if key[0] in groups}
        self._found = {key: value for key, value in self._found.items() if key in self._behind}
        self._behind_before, self._behind = self._behind, {}
