"""Asks the source which topics a route copies."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pegel.client import AsyncClient
from pegel.protocol.schema import NULL_UUID
from pegel.types import TopicPartition
from pegel_addons.mirror.progress.positions import Position
from pegel_addons.mirror.routing.routes import Route
from pegel_addons.mirror.routing.settings import to_copy
from pegel_tools.copying.asking import hidden_topics, settings_of


class SourceTopic(NamedTuple):
    """``settings``: those that a copy gets."""

    topic_id: str
    partitions: int
    settings: Mapping[str, str]


class Source(NamedTuple):
    """The source at one time.

    Attributes:
        topics: those that the route copies.
        names, ids: of all topics.
        leaderless: the partitions of ``topics`` that cannot be read now.
        hidden: topics that were copied, and that the user may no longer see.
    """

    topics: Mapping[str, SourceTopic]
    names: frozenset[str]
    leaderless: frozenset[TopicPartition]
    ids: frozenset[str] = frozenset()
    hidden: frozenset[str] = frozenset()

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

    def missing(
        self, route: Route, positions: Mapping[TopicPartition, Position]
    ) -> Iterator[tuple[TopicPartition, Position]]:
        """The originals that the route asks for, and that have positions but are not listed.

        A position whose original has another name is from a route that named its copies otherwise.
        """
        for copy, position in positions.items():
            name = route.original_name(copy.topic)
            is_listed = name in self.names or position.source_id in self.ids
            if name is not None and not is_listed and route.asks_for(name):
                yield TopicPartition(name, copy.partition), position


def copy_of(route: Route, tp: TopicPartition) -> TopicPartition:
    return TopicPartition(route.copy_name(tp.topic), tp.partition)


async def describe_source(
    client: AsyncClient, route: Route, positions: Mapping[TopicPartition, Position]
) -> Source:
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
    ids = frozenset(str(topic.topic_id) for topic in listed.values()) - {str(NULL_UUID)}
    source = Source(topics, frozenset(listed), leaderless, ids)
    missing = {tp.topic for tp, p in source.missing(route, positions) if not p.is_orphan}
    return source._replace(hidden=await hidden_topics(client, missing))
