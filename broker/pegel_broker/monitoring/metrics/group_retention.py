"""What a topic's retention means for the records that a group has not read yet."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from typing import NamedTuple

from pegel.monitoring.lag import LogBytes, Unread
from pegel_controller.config import topic_value
from pegel_controller.metadata import MetadataImage

# With retention.bytes, records of any age are deleted. A group that keeps up has none this old.
_BEHIND_SECONDS = 60.0


class Retention(NamedTuple):
    """A topic's limits for the age of its records and the size of each partition.

    They apply only if the topic ``deletes`` old segments, which a compacted one does not.
    """

    seconds: float
    size_bytes: int | None
    deletes: bool

    def kept_for(self, log: LogBytes | None) -> float:
        """Return the age in seconds at which retention may delete a partition's records.

        The limit for the size leaves a log about that large. So a much smaller log was trimmed by
        an application instead, which usually deletes what it has read.
        """
        if self.size_bytes is None:
            return self.seconds
        if log is not None and log.total < self.size_bytes / 2:
            return self.seconds
        return min(self.seconds, _BEHIND_SECONDS)

    def used(self, unread: Unread, log: LogBytes | None, now: float) -> float:
        """Return how much of the nearer limit the unread records take; at 1 they may be deleted.

        ``log`` is None if its size is unknown; then only their age counts.
        """
        if not self.deletes or not unread.records:
            return 0.0
        of_age = (unread.seconds(now) or 0.0) / max(self.seconds, 0.001)
        if self.size_bytes is None or log is None:
            return of_age
        return max(of_age, log.unread / max(self.size_bytes, 1))


def retention_of(image: MetadataImage, topic: str, static: Mapping[str, str]) -> Retention:
    """``static`` has the broker's static configs."""
    ms = topic_value(image, topic, "retention.ms", static)
    size = topic_value(image, topic, "retention.bytes", static)
    policies = topic_value(image, topic, "cleanup.policy", static)
    assert isinstance(ms, int)
    assert isinstance(size, int)
    assert isinstance(policies, Collection)
    seconds = ms / 1000 if ms >= 0 else math.inf
    return Retention(seconds, size if size >= 0 else None, deletes="delete" in policies)
