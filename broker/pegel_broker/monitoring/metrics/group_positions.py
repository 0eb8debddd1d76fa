"""Chooses the groups and topics whose lag a broker exports, and reads their positions.

Groups count for a week after their last use, so finished jobs may far outnumber the running groups.
Groups with members come first, and then those that have committed most recently.
"""

from __future__ import annotations

import math
from bisect import insort
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple, Protocol
from uuid import UUID

from pegel.monitoring.lag import reads_whole_topics
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.registry import Group
from pegel_controller.metadata import MetadataImage

# The position in a partition for which a group has committed nothing.
NO_COMMIT = -1
# Partitions about which a ``GroupProgress`` is asked at once.
_ASKED_TOGETHER = 50

Key = tuple[str, str]


class GroupProgress(Protocol):
    """How far the groups of an add-on have got."""

    def topics(self, group: Group) -> Mapping[UUID, tuple[str, Collection[int]]]:
        """Name and partitions of the topics that it works on; none if it is of another kind."""
        ...

    async def offsets(
        self, group_id: str, topic_id: UUID, partitions: Sequence[int]
    ) -> dict[int, int] | None:
        """What corresponds to committed offsets, by partition; None if that is not known now."""
        ...


class GroupTopic(NamedTuple):
    """One topic of a group. ``source`` knows the positions, if the group commits no offsets."""

    group: Group
    topic: str
    source: GroupProgress | None = None

    @property
    def key(self) -> Key:
        return self.group.group_id, self.topic

    def partition_count(self, image: MetadataImage) -> int:
        known = image.topics_by_name.get(self.topic)
        return len(known.partitions) if known else 0

    def reached_at(self, partition: int, position: int) -> float | None:
        """When the group first committed this position, in Unix seconds; None if unknown."""
        found = self.group.offsets.get(self.topic, partition)
        if found is None or found.offset != position or found.reached_timestamp < 0:
            return None
        return found.reached_timestamp / 1000

    async def positions(self, image: MetadataImage) -> dict[int, int]:
        """Return the committed offset or ``NO_COMMIT`` by partition; empty if that is unknown."""
        group, found = self.group, dict[int, int]()
        if self.source is None:
            if reads_whole_topics(group.protocol_type):
                found = dict.fromkeys(range(self.partition_count(image)), NO_COMMIT)
            return found | group.offsets.positions(self.topic)
        topic, worked_on = image.topics_by_name.get(self.topic), self.source.topics(group)
        if topic is None or topic.topic_id not in worked_on:
            return {}
        partitions = sorted(worked_on[topic.topic_id][1])
        for first in range(0, len(partitions), _ASKED_TOGETHER):
            together = partitions[first : first + _ASKED_TOGETHER]
            offsets = await self.source.offsets(group.group_id, topic.topic_id, together)
            if offsets is None:
                return {}
            found |= offsets
        return found


class Ranking:
    """Keeps the first ``limit`` groups and topics, and counts the others in ``dropped``."""

    def __init__(self, image: MetadataImage, sources: Sequence[GroupProgress], limit: int) -> None:
        self.dropped = 0
        self._image, self._sources, self._limit = image, sources, limit
        self._first: list[tuple[float, Key, GroupTopic]] = []

    def first(self) -> list[GroupTopic]:
        return [one for _, _, one in self._first]

    def add(self, group: Group) -> int:
        """Return the number of topics that had to be ranked."""
        rank = _rank(group)
        if len(self._first) == self._limit and rank > self._first[-1][0] and len(group.offsets):
            self.dropped += len(group.offsets.topics)
            return 0
        found = [GroupTopic(group, name) for name in group.offsets.topics]
        found += [
            GroupTopic(group, name, source)
            for source in self._sources
            for topic_id, (name, _) in source.topics(group).items()
            if topic_id in self._image.topics_by_id  # its name may be in use again
        ]
        entries = [(rank, one.key, one) for one in found]
        # These come last, so that a subscriber to many topics displaces no lag that can alert.
        entries += [
            (math.inf, (group.group_id, name), GroupTopic(group, name))
            for name in _subscribed_topics(group)
            if name not in group.offsets.topics and name in self._image.topics_by_name
        ]
        for entry in entries:
            insort(self._first, entry, key=lambda one: one[:2])
            if len(self._first) > self._limit:
                self._first.pop()
                self.dropped += 1
        return len(entries)


def _rank(group: Group) -> float:
    """Lower ranks come first. Nothing tells when a group without offsets was last used."""
    if group.members:
        return -math.inf
    return -group.offsets.last_commit_ms() if len(group.offsets) else -(2**63)


def _subscribed_topics(group: Group) -> Collection[str]:
    if not reads_whole_topics(group.protocol_type):
        return []
    if isinstance(group, ClassicGroup):
        return group.roster.subscription(group.protocol_name) or ()
    return group.topic_names
