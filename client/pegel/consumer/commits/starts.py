"""Decides where ``offset_reset="latest"`` starts a partition that has no committed offset.

"Latest" is one moment: when the consumer was opened, or for a group, when its first members were.
If it meant the moment at which each partition is first read, the records that are written until
then would be skipped, such as all that a new partition gets before the group has assigned it.
A consumer knows of an earlier beginning of its group only from the notes of ``beginning.py``.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, LATEST, find_offsets
from pegel.cluster.metadata_cache import ClusterView
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.commits.beginning import Beginning, checksum, decode
from pegel.consumer.commits.topic_ids import is_recreated
from pegel.consumer.topics import Topics, find_topics
from pegel.errors import PegelError
from pegel.protocol.schema import NULL_UUID
from pegel.types import CommittedOffset, TopicPartition

# Seconds for which a leader that does not respond may delay the opening of a consumer.
_LONGEST_LOOK_UP = 3.0


class StartPoints:
    """The partitions that existed when a consumer was opened, and where they ended.

    Args:
        topics: the consumer's subscription; empty if the program chooses the partitions.
        ends: ``LATEST`` for a partition whose leader did not respond.

    Attributes:
        is_new_group: the group had no offsets before this consumer.
    """

    def __init__(
        self, topics: Topics, ends: Mapping[TopicPartition, int], view: ClusterView, now_ms: int
    ) -> None:
        self._topics, self._ends, self._view = topics, dict(ends), view
        known = [view.topics[tp.topic] for tp in ends if tp.topic in view.topics]
        self._topic_ids = {t.name: t.topic_id for t in known if t.topic_id != NULL_UUID}
        self._patterns = checksum(topics)
        self._opened_ms = now_ms
        # When the group began to read each topic, if its commits say so.
        self._topic_began_ms: dict[str, int] = {}
        # The partitions of each topic then, or at the opening; 0 if it was created later.
        self._partition_counts = {topic.name: len(topic.partitions) for topic in known}
        if topics:  # a topic may have grown while the ends were looked up
            self._partition_counts = dict(Counter(tp.topic for tp in ends))
        self._matches = self._count_matches()
        self.is_new_group = True

    def _count_matches(self) -> int:
        return sum(self._topics.match(name) for name, n in self._partition_counts.items() if n)

    def on_earlier_offsets(self, committed: Mapping[TopicPartition, CommittedOffset]) -> None:
        """Learn the group's beginning from the offsets that it had before this consumer joined."""
        self.is_new_group = not committed
        notes: dict[str, Beginning] = {}
        for tp, offset in committed.items():
            if (note := decode(offset.metadata)) is not None:
                notes[tp.topic] = min(note, notes.get(tp.topic, note))
        for name, note in notes.items():
            self._topic_began_ms[name] = note.time_ms
            self._partition_counts[name] = note.partitions
        same = [
            n for t, n in notes.items() if n.patterns == self._patterns and self._topics.match(t)
        ]
        if same:
            self._on_earlier_patterns(same, {tp.topic for tp in committed})
        self._matches = self._count_matches()

    def _on_earlier_patterns(self, notes: Sequence[Beginning], with_offsets: set[str]) -> None:
        """A topic without offsets is new if the notes account for all that matched at first."""
        began_ms = max(note.time_ms for note in notes)
        is_complete = sum(n.partitions > 0 for n in notes) >= max(n.matches for n in notes)
        for name in self._partition_counts:
            if name not in with_offsets and self._topics.match(name):
                self._topic_began_ms[name] = began_ms
                if is_complete:
                    self._partition_counts[name] = 0

    def note(self, topic: str) -> str:
        """Return the metadata for a commit in this topic; empty if its beginning is unknown."""
        if (count := self._first_count(topic)) is None:
            return ""
        began_ms = self._topic_began_ms.get(topic, self._opened_ms)
        return Beginning(began_ms, count, self._patterns, self._matches).encode()

    def start_time(self, tp: TopicPartition) -> int | None:
        """Return when the group began, if the partition existed then but got no offset."""
        began_ms = None if self._is_added(tp) else self._topic_began_ms.get(tp.topic)
        # The clock of the group's first member may have been ahead.
        return None if began_ms is None else min(began_ms, self._opened_ms)

    def start(self, tp: TopicPartition) -> int:
        """Return the first offset to read, or ``EARLIEST`` or ``LATEST`` to look that offset up."""
        return EARLIEST if self._is_added(tp) else self._ends.get(tp, LATEST)

    def _first_count(self, topic: str) -> int | None:
        if is_recreated(self._view, self._topic_ids, topic):
            return 0
        return self._partition_counts.get(topic, 0 if self._topics else None)

    def _is_added(self, tp: TopicPartition) -> bool:
        """Whether a partition is known to have come after the consumer or its group began."""
        count = self._first_count(tp.topic)
        return count is not None and tp.partition >= count


async def find_start_points(
    cluster: Cluster,
    topics: Topics,
    partitions: Sequence[TopicPartition],
    *,
    isolation_level: int,
    timeout: float,
) -> StartPoints:
    """Look up where ``partitions`` and the topics that match a pattern end now.

    Raises:
        PegelError: no broker says which topics match.
    """
    metadata = cluster.metadata
    deadline = cluster.clock.monotonic() + timeout
    if topics.patterns:
        names = await find_topics(cluster, topics, timeout)
        metadata.want(names)
        await metadata.refresh(timeout=deadline - cluster.clock.monotonic(), total_timeout=timeout)
        known = [metadata.view.topics[name] for name in names if name in metadata.view.topics]
        partitions = [TopicPartition(t.name, p.index) for t in known for p in t.partitions]
    left = deadline - cluster.clock.monotonic()
    ends = await _look_up_ends(cluster, partitions, isolation_level=isolation_level, timeout=left)
    return StartPoints(topics, ends, metadata.view, cluster.clock.wall_ms())


async def _look_up_ends(
    cluster: Cluster, partitions: Sequence[TopicPartition], *, isolation_level: int, timeout: float
) -> dict[TopicPartition, int]:
    """Return each partition's end offset, or ``LATEST`` if no leader reports it in time."""
    ends = dict.fromkeys(partitions, LATEST)
    by_leader: dict[Endpoint, dict[TopicPartition, int]] = {}
    for tp in partitions:
        if (leader := cluster.metadata.view.leader(*tp)) is not None:
            by_leader.setdefault(leader, {})[tp] = LATEST
    wait = min(timeout, _LONGEST_LOOK_UP)

    async def ask(times: Mapping[TopicPartition, int]) -> None:
        with suppress(PegelError):  # the fetcher asks again, and reports errors that last
            ends.update(
                await find_offsets(cluster, times, timeout=wait, isolation_level=isolation_level)
            )

    if wait > 0:
        await asyncio.gather(*map(ask, by_leader.values()))
    return ends
