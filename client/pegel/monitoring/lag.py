"""Consumer lag: which records has a group not read, and when was the oldest of them written?

The exporter and the brokers both compute it here. Unread records lie between the committed offset
(or the log start offset, if retention or a deletion has advanced it further) and the high
watermark. A partition for which these are unknown is omitted, and never counts as read.

The time comes from two sources. While a partition is being watched, each collection notes its log
end offset with the current time; for a committed offset between two of them, the time is
interpolated. For older offsets, the timestamp of the record itself is requested, once per offset.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import deque
from typing import NamedTuple, TypeVar

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    MAGIC,
    MAGIC_AT,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer
from pegel.protocol.record_batch.legacy import first_timestamp

# Collections remembered per partition: an hour at intervals of ten seconds.
MAX_LOOKS = 360
# Collections used to determine the speed.
TREND_LOOKS = 6

Number = TypeVar("Number", int, float)


class Readable(NamedTuple):
    """The offset of a partition's oldest record, and its high watermark."""

    start: int
    end: int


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


def batch_written_at(records: Buffer) -> float | None:
    """When the first batch in ``records`` was written according to its header, in Unix seconds.

    None if the header is incomplete, or if the producer has not set a timestamp.
    """
    if len(records) > MAGIC_AT and records[MAGIC_AT] < MAGIC:  # written before Kafka 0.11
        time_ms = first_timestamp(records)
        return time_ms / 1000 if time_ms > 0 else None
    if len(records) < HEADER_SIZE:
        return None
    header = read_header(records)
    # With LogAppendTime, the base timestamp is still the producer's; after compaction, it may be
    # the delete horizon of tombstones (KIP-534).
    elsewhere = header.uses_log_append_time or header.has_delete_horizon
    time_ms = header.max_timestamp if elsewhere else header.base_timestamp
    return time_ms / 1000 if time_ms > 0 else None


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
            del ends[0], times[0]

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

    __slots__ = ("_looks",)

    def __init__(self) -> None:
        self._looks: deque[tuple[float, int]] = deque(maxlen=TREND_LOOKS)

    def note(self, lag: int, now: float) -> None:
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
    """Computes the lag in seconds of every group. ``now`` is Unix time in seconds.

    ``keep`` removes partitions and groups that are no longer collected.
    """

    def __init__(self) -> None:
        self._ends: dict[tuple[str, int], EndHistory] = {}
        self._trends: dict[tuple[str, str], LagTrend] = {}
        # Timestamps that were requested: offset and time in seconds, by partition and group.
        self._asked: dict[tuple[str, str, int], tuple[int, float]] = {}

    def note_end(self, topic: str, partition: int, end: int, now: float) -> None:
        self._ends.setdefault((topic, partition), EndHistory()).note(end, now)

    def note_lag(self, group: str, topic: str, lag: int, now: float) -> None:
        self._trends.setdefault((group, topic), LagTrend()).note(lag, now)

    def note_timestamp(
        self, group: str, topic: str, partition: int, offset: int, written_at: float
    ) -> None:
        """Note the timestamp of the record at ``offset``."""
        self._asked[group, topic, partition] = (offset, written_at)

    def written_at(self, group: str, topic: str, partition: int, offset: int) -> float | None:
        """When the group's first unread record was written; None: request its timestamp."""
        known = self._asked.get((group, topic, partition))
        if known is not None and known[0] == offset:
            return known[1]
        history = self._ends.get((topic, partition))
        return None if history is None else history.written_at(offset)

    def unread(
        self, group: str, topic: str, partition: int, committed: int, readable: Readable
    ) -> Unread:
        """What a group with the committed offset ``committed`` has not read."""
        first = max(committed, readable.start)
        records = max(0, readable.end - first)
        written_at = self.written_at(group, topic, partition, first) if records else None
        return Unread(first, records, written_at)

    def catch_up_seconds(self, group: str, topic: str) -> float | None:
        trend = self._trends.get((group, topic))
        return None if trend is None else trend.catch_up_seconds()

    def keep(self, partitions: set[tuple[str, int]], groups: set[str]) -> None:
        """Remove all other partitions and groups."""
        self._ends = {key: value for key, value in self._ends.items() if key in partitions}
        self._trends = {key: value for key, value in self._trends.items() if key[0] in groups}
        self._asked = {
            key: value
            for key, value in self._asked.items()
            if key[0] in groups and (key[1], key[2]) in partitions
        }
