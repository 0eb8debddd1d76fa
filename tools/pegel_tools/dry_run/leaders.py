"""Refuses work that would leave out a partition without a leader. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from pegel.admin.types import PartitionDescription
from pegel.errors import PegelError
from pegel.types import TopicPartition


class NoLeaderError(PegelError):
    """``partition`` is the first that has no leader."""

    def __init__(self, partition: TopicPartition) -> None:
        super().__init__(f"{partition} has no leader: `pegel explain {partition.topic}` shows why")
        self.partition = partition


def require_leaders(topic: str, partitions: Iterable[PartitionDescription]) -> None:
    """Raise NoLeaderError unless each of these partitions has a leader."""
    for p in partitions:
        if p.leader < 0:
            raise NoLeaderError(TopicPartition(topic, p.partition))
