"""Decides where ``offset_reset="latest"`` starts a partition that has no committed offset.

"Latest" is one moment: when the consumer was opened, or for a group, when its first members were.
If it meant the moment at which each partition is first read, the records that are written until
then would be skipped, such as all that a new partition gets before the group has assigned it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, LATEST, find_offsets
from pegel.cluster.metadata_cache import ClusterView
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.topic_ids import is_recreated
from pegel.consumer.topics import Topics, find_topics
from pegel.errors import PegelError
from pegel.protocol.schema import NULL_UUID
from pegel.types import TopicPartition

# Seconds for which a leader that does not respond may delay the opening of a consumer.
_LONGEST_LOOK_UP = 3.0


class StartPoints:
    """The partitions that existed when a consumer was opened, and where they ended.

    Args:
        topics: the consumer's subscription; empty if the program chooses the partitions.
        ends: ``LATEST`` for a partition whose leader did not respond.
    """

    def __init__(
        self, topics: Topics, ends: Mapping[TopicPartition, int], view: ClusterView
    ) -> None:
        self._topics, self._ends, self._view = topics, dict(ends), view
        known = [view.topics[tp.topic] for tp in ends if tp.topic in view.topics]
        self._topic_ids = {t.name: t.topic_id for t in known if t.topic_id != NULL_UUID}
        self._partition_counts = {topic.name: len(topic.partitions) for topic in known}
        self._begun: set[str] = set()  # the topics in which the group had offsets

    def on_earlier_offsets(self, committed: Iterable[TopicPartition]) -> None:
        """The group had offsets for these partitions before this consumer joined it.

        So the group began earlier with their topics, and with the patterns that match them. It
        stored a start for each partition then, and a partition without one has been added since.
        """
        names = self._begun = {tp.topic for tp in committed}
        begun = Topics(patterns=tuple(p for p in self._topics.patterns if any(map(p.match, names))))
        self._ends = {
            tp: end
            for tp, end in self._ends.items()
            if tp.topic not in names and not begun.match(tp.topic)
        }

    def start(self, tp: TopicPartition) -> int:
        """Return the first offset to read, or ``EARLIEST`` or ``LATEST`` to look that offset up."""
        if tp not in self._ends:
            return EARLIEST if self._is_added(tp) else LATEST
        return EARLIEST if is_recreated(self._view, self._topic_ids, tp.topic) else self._ends[tp]

    def _is_added(self, tp: TopicPartition) -> bool:
        """Whether a partition without a known end came after the consumer or its group began."""
        if self._topics or tp.topic in self._begun:
            return True
        count = self._partition_counts.get(tp.topic)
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
    return StartPoints(topics, ends, metadata.view)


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
