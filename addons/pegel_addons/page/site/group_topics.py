"""The partitions of a consumer group's topics, also where it has committed nothing."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from pegel.client import AsyncClient
from pegel.errors import TopicNotFoundError
from pegel.types import TopicPartition
from pegel_tools.dry_run.leaders import require_leaders


async def all_partitions(
    client: AsyncClient, topics: Iterable[str], *, timeout: float
) -> list[TopicPartition]:
    """Return the partitions of the topics that still exist. Raises NoLeaderError."""

    async def of_topic(name: str) -> list[TopicPartition]:
        try:
            found = await client.admin.describe_topic(name, timeout=timeout)
        except TopicNotFoundError:
            return []
        require_leaders(name, found.partitions)
        return [TopicPartition(name, p.partition) for p in found.partitions]

    return [tp for each in await asyncio.gather(*map(of_topic, topics)) for tp in each]
