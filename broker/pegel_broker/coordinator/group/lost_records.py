"""Counts the records that were deleted before a group had committed them. Pure.

A dead group's offset stays below the log start offset, where anybody can see the loss. A slow group
skips the gap and goes on, so its coordinator has to remember. The counts are only in memory.
"""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass
from uuid import UUID

from pegel.monitoring.lag import Unread, deleted_unread
from pegel_broker.coordinator.group.waits import Wait

# For how long a loss is reported after the group has moved past it.
REPORTED_SECONDS = 3600.0


@dataclass(slots=True)
class Losses:
    """What one group has lost in one partition, as of the last ``note``.

    Attributes:
        start: the log start offset.
        counted_to: every record before this offset was read, or has been counted as lost.
        unread_since: when the group's next record was written, even if it was deleted since.
        wait: for how long that record has waited.
    """

    committed: int
    start: int
    counted_to: int
    unread_since: float | None = None
    records: int = 0
    reported_until: float = 0.0
    wait: Wait | None = None

    def note(self, committed: int, start: int, unread: Unread, now: float, kept_for: float) -> None:
        """``kept_for`` is the age in seconds at which retention may delete a record."""
        if committed < self.committed:  # A rewind to deleted records loses nothing.
            self.counted_to = unread.first
        has_expired = self.unread_since is not None and now - self.unread_since >= kept_for
        if has_expired and start <= committed:
            lost_from, lost_to = self.counted_to, start  # the group has already skipped the gap
        else:
            # Kafka Streams deletes records as soon as it has committed them. So a loss is certain
            # only if the log start offset was read before the committed offset.
            lost_from, lost_to = max(self.counted_to, committed), self.start
        if lost_from < lost_to:
            self.records += lost_to - lost_from
            self.counted_to = lost_to
        if lost_from < lost_to or committed < start:
            self.reported_until = now + REPORTED_SECONDS
        elif now >= self.reported_until:
            self.records = 0
        self.counted_to = max(self.counted_to, unread.first if start <= committed else committed)
        if start <= committed or self.unread_since is None:
            self.unread_since = unread.written_at
        self.committed, self.start = committed, start


class LostRecords:
    """The ``Losses`` of the groups that a broker coordinates, by (group, topic) and partition."""

    def __init__(self) -> None:
        self._losses: dict[tuple[str, str], dict[int, Losses]] = {}
        self._topic_ids: dict[tuple[str, str], UUID | None] = {}

    def of(self, key: tuple[str, str]) -> dict[int, Losses]:
        return self._losses.get(key, {})

    def watch(self, key: tuple[str, str], partition: int, committed: int, start: int) -> Losses:
        """Return a partition's losses. The offsets matter only for a partition that is new here."""
        partitions = self._losses.setdefault(key, {})
        if partition not in partitions:
            counted_to = start - deleted_unread(committed, start)
            partitions[partition] = Losses(committed, 0, counted_to)
        return partitions[partition]

    def keep_partitions(
        self, key: tuple[str, str], topic_id: UUID | None, partitions: Container[int]
    ) -> None:
        """Forget a group's other partitions, and all those of an earlier topic with this name."""
        known = self.of(key) if self._topic_ids.get(key) == topic_id else {}
        self._losses[key] = {number: one for number, one in known.items() if number in partitions}
        self._topic_ids[key] = topic_id

    def keep(self, keys: Container[tuple[str, str]]) -> None:
        """Forget all other groups and topics."""
        self._losses = {key: found for key, found in self._losses.items() if key in keys}
        self._topic_ids = {key: found for key, found in self._topic_ids.items() if key in keys}
