"""Asks the source which topics a route copies, and how much of them is not copied yet."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pegel.batches import BatchFetcher, Cursor, Fetched
from pegel.client import AsyncClient
from pegel.types import TopicPartition
from pegel_tools.addons.mirror.lag import Lag, lag_of
from pegel_tools.addons.mirror.positions import Position
from pegel_tools.addons.mirror.routes import Route
from pegel_tools.addons.mirror.settings import to_copy
from pegel_tools.copying.asking import each, settings_of


class SourceTopic(NamedTuple):
    """``settings``: those that a copy gets."""

    topic_id: str
    partitions: int
    settings: Mapping[str, str]


class Source(NamedTuple):
    """The source at one time.

    Attributes:
        topics: those that the route copies.
        names: of all topics.
        leaderless: the partitions of ``topics`` that cannot be read now.
    """

    topics: Mapping[str, SourceTopic]
    names: frozenset[str]
    leaderless: frozenset[TopicPartition]

    @property
    def partitions(self) -> list[TopicPartition]:
        return [
            TopicPartition(name, number)
            for name, topic in self.topics.items()
            for number in range(topic.partitions)
        ]

    @property
    def readable(self) -> list[TopicPartition]:
        return [tp for tp in self.partitions if tp not in self.leaderless]


def copy_of(route: Route, tp: TopicPartition) -> TopicPartition:
    return TopicPartition(route.copy_name(tp.topic), tp.partition)


async def describe_source(client: AsyncClient, route: Route) -> Source:
    listed = {topic.name: topic for topic in await client.admin.list_topics()}
    settings = await settings_of(client, route.chosen_topics(listed))
    topics = {
        name: SourceTopic(str(listed[name].topic_id), len(listed[name].partitions), to_copy(found))
        for name, found in settings.items()
        if listed[name].partitions
    }
    leaderless = frozenset(
        TopicPartition(name, partition.partition)
        for name in topics
        for partition in listed[name].partitions
        if partition.leader < 0
    )
    return Source(topics, frozenset(listed), leaderless)


class LagMeter:
    """Measures the lag of each partition that has a leader. It needs only the source."""

    def __init__(self, client: AsyncClient, route: Route) -> None:
        self._fetcher, self._route = BatchFetcher(client), route
        self._earlier_ends: dict[TopicPartition, int] = {}

    async def begin(self, source: Source) -> None:
        """Note the ends. Records that come later count as new, and are not read for their age."""
        self._earlier_ends = await self._fetcher.ends(source.readable)

    async def measure(
        self, source: Source, positions: Mapping[TopicPartition, Position], now_ms: int
    ) -> dict[TopicPartition, Lag]:
        """By partition of the source; ``positions`` are by that of the copy."""
        partitions = source.readable
        starts, ends = await self._fetcher.starts(partitions), await self._fetcher.ends(partitions)

        async def one(tp: TopicPartition) -> Lag:
            topic, offset = source.topics[tp.topic], starts[tp]
            position = positions.get(copy_of(self._route, tp))
            if position is not None and position.source_id == topic.topic_id:
                offset = max(offset, position.offset)
            records = max(0, ends[tp] - offset)
            if not records or offset >= self._earlier_ends[tp]:
                return Lag(records)
            cursor = Cursor(offset)
            while cursor.offset < ends[tp]:
                found = (await self._fetcher.fetch({tp: cursor}, max_bytes=1 << 14))[tp]
                if not isinstance(found, Fetched) or found.next == cursor:
                    break
                if found.batches:
                    return lag_of(records, found.batches[0].header, topic.settings, now_ms)
                cursor = found.next
            return Lag(records)

        return dict(zip(partitions, await each(partitions, one), strict=True))
