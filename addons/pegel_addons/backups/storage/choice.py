"""Finds out what a cluster consisted of at a time that was chosen."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from operator import itemgetter
from typing import NamedTuple

from pegel_addons.backups.storage.format import (
    BackupError,
    DataFile,
    Extent,
    Moment,
    Piece,
    TopicBackup,
)


class Part(NamedTuple):
    """A piece, and the number of its data file."""

    file: int
    piece: Piece


@dataclass(frozen=True, slots=True)
class ChosenPartition:
    """Everything from ``start`` to ``sure_until``, and what was written by then up to ``end``."""

    start: int
    sure_until: int
    end: int


@dataclass(frozen=True, slots=True)
class ChosenTopic:
    """``is_new``: created after the moment, so it belongs to the time only if it has records.

    ``later``: the topic in the backup after the time, if the time is between two and it is there.
    """

    topic: TopicBackup
    partitions: tuple[ChosenPartition, ...]
    is_new: bool = False
    later: TopicBackup | None = None

    def ranges(self, number: int) -> list[tuple[TopicBackup, int, int]]:
        """Return the copies that have a partition's records, each with its first and end offset.

        The second one continues the first, also if it was copied from its beginning again.
        """
        one = self.partitions[number]
        found = [(self.topic, one.start, one.sure_until)]
        if self.later is not None:
            first = max(one.sure_until, self.later.partitions[number].start)
            found.append((self.later, first, one.end))
        return found


@dataclass(frozen=True, slots=True)
class Choice:
    """``moment``: where settings, groups, quotas, ACLs and users are from.

    ``after``: the backup with the newer records, unless the time is that of ``moment``.
    """

    moment: Moment
    topics: tuple[ChosenTopic, ...]
    after: Moment | None = None


def choose(newest_first: Iterable[Moment], until_ms: int | None) -> Choice:
    """The topics at a time; ``None``: at the last moment.

    What was written between two moments is found by the timestamps of the records. Everything else
    is from the moment before, or from the first one if there is none before. Takes no more moments
    than it needs.

    Raises:
        BackupError: there is no moment.
    """
    found_moments = iter(newest_first)
    after = next(found_moments, None)
    if after is None:
        raise BackupError(
            "this backup was never finished: run `pegel backup create` or `salvage` again"
        )
    if until_ms is None or after.taken_ms <= until_ms:
        return _exactly(after)
    before = None
    for moment in found_moments:
        if moment.taken_ms <= until_ms:
            before = moment
            break
        if moment.began_ms >= until_ms:  # an earlier one that has everything, too
            after = moment
    known = {topic.name: topic for topic in before.topics} if before is not None else {}
    found, newer = [], {topic.name: topic for topic in after.topics}
    for name, topic in sorted((newer | known).items()):
        later = newer[name] if name in newer and newer[name].topic_id == topic.topic_id else None
        partitions = tuple(_between(topic, later or topic, name in known))
        found.append(ChosenTopic(topic, partitions, name not in known, later))
    return Choice(before or after, tuple(found), after)


def _exactly(moment: Moment) -> Choice:
    return Choice(
        moment,
        tuple(
            ChosenTopic(t, tuple(ChosenPartition(e.start, e.end, e.end) for e in t.partitions))
            for t in moment.topics
        ),
    )


def _between(topic: TopicBackup, later: TopicBackup, was_there: bool) -> list[ChosenPartition]:
    """Partitions added after ``topic`` was described are included."""
    found = []
    for number, extent in enumerate(later.partitions):
        known = topic.partitions[number] if was_there and number < len(topic.partitions) else None
        first = known or Extent(extent.start, extent.start)
        found.append(ChosenPartition(first.start, first.end, max(first.end, extent.end)))
    return found


class Pieces:
    """Where the records of each partition are."""

    def __init__(self, files: Iterable[DataFile]) -> None:
        self._found: dict[tuple[str, int, int], list[Part]] = {}
        for file in files:
            for piece in file.pieces:
                self._found.setdefault(piece.key, []).append(Part(file.number, piece))

    def of(self, chosen: ChosenTopic, number: int, start: int) -> list[Part]:
        """The pieces of a partition from ``start`` on, in order. Raises BackupError."""
        parts = (
            part
            for topic, first, end in chosen.ranges(number)
            if max(first, start) < end
            for part in self.between(topic, number, max(first, start), end)
        )
        return list(dict.fromkeys(parts))

    def between(self, topic: TopicBackup, partition: int, start: int, end: int) -> list[Part]:
        """The pieces with these offsets, in order.

        Raises:
            BackupError: something is missing.
        """
        parts = self._found.get((topic.name, topic.copy, partition), [])
        wanted, reached = [], start
        for part in sorted(parts, key=lambda part: part.piece.start):
            # An interrupted prune leaves pieces in two files.
            if part.piece.end > reached and part.piece.start < end:
                wanted.append(part)
                reached = part.piece.end
        extents = ((part.piece.start, part.piece.end) for part in wanted)
        _require(topic.name, partition, extents, start, end)
        return wanted


class Coverage:
    """Which offsets there are: a few numbers for each partition, however many files it has."""

    def __init__(self, files: Iterable[DataFile]) -> None:
        self._found: dict[tuple[str, int, int], list[tuple[int, int]]] = {}
        for file in files:
            self.add_file(file)

    def add_file(self, file: DataFile) -> None:
        for piece in file.pieces:
            self.add(piece.key, piece.start, piece.end)

    def add(self, key: tuple[str, int, int], start: int, end: int) -> None:
        extents = self._found.setdefault(key, [])  # in order, and with gaps between them
        first = bisect_left(extents, start, key=itemgetter(1))
        after = bisect_right(extents, end, key=itemgetter(0))
        if first < after:
            start, end = min(start, extents[first][0]), max(end, extents[after - 1][1])
        extents[first:after] = [(start, end)]

    def has(self, key: tuple[str, int, int], start: int, end: int) -> bool:
        extents = self._found.get(key, ())
        return start >= end or any(first <= start and end <= last for first, last in extents)

    def within(self, key: tuple[str, int, int], start: int, end: int) -> list[Extent]:
        """The unbroken ranges that exist between these offsets, in order."""
        cut = (
            Extent(max(first, start), min(last, end)) for first, last in self._found.get(key, ())
        )
        return [extent for extent in cut if extent.start < extent.end]

    def gaps(self, topics: Iterable[TopicBackup]) -> Iterator[str]:
        """A line for each partition of which records are missing."""
        for topic in topics:
            for number, extent in enumerate(topic.partitions):
                try:
                    self.require(topic, number, extent.start, extent.end)
                except BackupError as error:
                    yield str(error)

    def require(self, topic: TopicBackup, partition: int, start: int, end: int) -> None:
        """Raises BackupError if something between these offsets is missing."""
        extents = self._found.get((topic.name, topic.copy, partition), [])
        _require(topic.name, partition, extents, start, end)


def _require(
    topic: str, partition: int, extents: Iterable[tuple[int, int]], start: int, end: int
) -> None:
    """``extents``: start and end of what there is, in order."""
    reached = start
    for first, last in extents:
        if first > reached:
            break
        reached = max(reached, last)
    if reached < end:
        raise BackupError(
            f"records of {topic}-{partition} from offset {reached} on are missing: a data file was "
            "lost or is damaged"
        )
