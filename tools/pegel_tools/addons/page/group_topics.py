"""The partitions of a consumer group's topics, also where it has committed nothing."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from pegel.client import AsyncClient
from pegel.errors import TopicNotFoundError
from pegel.types import TopicPartition


async def all_partitions(
    client: AsyncClient, topics: Iterable[str], *, timeout: float
) -> list[TopicPartition]:
    """Of those topics that still exist."""

    async def of_topic(name: str) -> list[TopicPartition]:
        try:
            found = await client.admin.describe_topic(name, timeout=timeout)
        except TopicNotFoundError:
            return []
        return [TopicPartition(name, p.partition) for p in found.partitions if p.leader >= 0]

    return [tp for each in await asyncio.gather(*map(of_topic, topics)) for tp in each]
