"""Where ``offset_reset="latest"`` starts a partition that has no committed offset.

The ends are looked up when the consumer is opened, so the program gets whatever it writes next. A
partition that is added later has only new records, and is read from its beginning.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, LATEST, find_offsets
from pegel.cluster.metadata_cache import ClusterView
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.commits.topic_ids import is_recreated
from pegel.consumer.topics import Topics
from pegel.errors import PegelError
from pegel.protocol.schema import NULL_UUID
from pegel.types import TopicPartition

# Seconds for which a leader that does not respond may delay the opening of a consumer.
_LONGEST_LOOK_UP = 3.0


class Ends:
    """The partitions that existed when a consumer was opened, and where they ended.

    Args:
        topics: the consumer's subscription; empty if the program chooses the partitions.
        ends: ``LATEST`` for a partition whose end is yet to be looked up.
    """

    def __init__(
        self, topics: Topics, ends: Mapping[TopicPartition, int], view: ClusterView
    ) -> None:
        self._topics, self._ends, self._view = topics, ends, view
        known = [view.topics[tp.topic] for tp in ends if tp.topic in view.topics]
        self._ids = {t.name: t.topic_id for t in known if t.topic_id != NULL_UUID}
        self._partition_counts = {topic.name: len(topic.partitions) for topic in known}

    def start(self, tp: TopicPartition) -> int:
        """Return the first offset to read, or ``EARLIEST`` or ``LATEST`` to look that offset up."""
        if is_recreated(self._view, self._ids, tp.topic):
            return EARLIEST
        count = self._partition_counts.get(tp.topic)
        is_added = self._topics or (count is not None and tp.partition >= count)
        return self._ends.get(tp, EARLIEST if is_added else LATEST)

    def on_earlier_offsets(self, committed: Collection[TopicPartition]) -> None:
        """Find the partitions that seem to have been added while the group was not running.

        Members commit the start of every partition. So a partition is new if the group has offsets
        only for lower ones, and a topic if it has offsets only for other matches of a pattern.
        """
        highest = {tp.topic: tp.partition for tp in sorted(committed)}
        has_read_matches = any(map(self._topics.match, highest))

        def is_added(tp: TopicPartition) -> bool:
            if tp.topic in highest:
                return tp.partition > highest[tp.topic]
            return has_read_matches and self._topics.match(tp.topic)

        self._ends = {tp: end for tp, end in self._ends.items() if not is_added(tp)}


async def look_up_ends(
    cluster: Cluster, partitions: Sequence[TopicPartition], *, isolation_level: int
) -> dict[TopicPartition, int]:
    """Return each partition's end offset, or ``LATEST`` if no leader reports it in time."""
    ends = dict.fromkeys(partitions, LATEST)
    by_leader: dict[Endpoint, dict[TopicPartition, int]] = {}
    for tp in partitions:
        if (leader := cluster.metadata.view.leader(*tp)) is not None:
            by_leader.setdefault(leader, {})[tp] = LATEST
    wait = min(cluster.options.request_timeout, _LONGEST_LOOK_UP)

    async def ask(times: Mapping[TopicPartition, int]) -> None:
        with suppress(PegelError):  # the fetcher asks again, and reports errors that last
            ends.update(
                await find_offsets(cluster, times, timeout=wait, isolation_level=isolation_level)
            )

    await asyncio.gather(*map(ask, by_leader.values()))
    return ends
