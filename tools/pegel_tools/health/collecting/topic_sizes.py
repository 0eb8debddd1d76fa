"""The sizes of topics, from one request to each broker."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from itertools import chain

from pegel.admin.admin import Admin
from pegel.admin.types import ClusterDescription, LogDir, TopicDescription
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.optional_apis import if_supported


async def topic_sizes(
    admin: Admin,
    cluster: ClusterDescription,
    topics: Sequence[TopicDescription],
    timeout: float,
    gaps: Gaps,
) -> dict[str, int]:
    """Return the bytes of one copy of each topic, by the largest replica of each partition.

    A topic is left out if no broker has reported one of its partitions.
    """

    async def ask(broker: int) -> list[LogDir]:
        asking = admin.describe_log_dirs(brokers=[broker], timeout=timeout)
        return await gaps.read("sizes", if_supported(asking, []), [])

    if not topics:
        return {}
    answers = await asyncio.gather(*(ask(b.node_id) for b in cluster.brokers if not b.fenced))
    largest: dict[tuple[str, int], int] = {}
    for directory in chain.from_iterable(answers):
        for replica in directory.replicas:
            key = replica.topic, replica.partition
            largest[key] = max(largest.get(key, 0), replica.size_bytes)
    return {
        topic.name: sum(largest[topic.name, p.partition] for p in topic.partitions)
        for topic in topics
        if all((topic.name, p.partition) in largest for p in topic.partitions)
    }
