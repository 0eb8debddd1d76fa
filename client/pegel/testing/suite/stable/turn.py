"""The time during which the stable address leads to one test, and the topics that clients know."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from uuid import UUID

from pegel.client import AsyncClient
from pegel.cluster.list_offsets import LATEST
from pegel.errors import PegelError
from pegel.protocol.messages.metadata import MetadataResponse, MetadataResponseTopic
from pegel.testing.suite.events import Place
from pegel.testing.suite.proxy import Proxy
from pegel.types import TopicPartition

_LOOK_TIMEOUT = 2.0


class KnownTopics:
    """What clients were told in any test, and may still have in their caches."""

    def __init__(self) -> None:
        self.latest: dict[str, MetadataResponseTopic] = {}
        self.written: set[tuple[str, str]] = set()  # client ids, and their topics
        self._by_id: dict[UUID, tuple[str, str]] = {}  # the prefix of its test, and its name

    def add(self, prefix: str, name: str, topic: MetadataResponseTopic) -> None:
        self.latest[name] = topic
        if topic.topic_id.int:
            self._by_id[topic.topic_id] = prefix, name

    def as_before(self, name: str) -> MetadataResponseTopic | None:
        """Describe a topic of an earlier test, with epochs that any new topic reaches."""
        topic = deepcopy(self.latest.get(name))
        for partition in topic.partitions if topic else ():
            partition.leader_epoch = 0
        return topic

    def name(self, topic_id: UUID) -> str:
        return self._by_id[topic_id][1] if topic_id in self._by_id else ""

    def is_foreign(self, topic_id: UUID, prefix: str) -> bool:
        """Whether the id belongs to another test than the one with this prefix."""
        return topic_id in self._by_id and self._by_id[topic_id][0] != prefix


@dataclass(eq=False, slots=True)
class Turn:
    """Lasts until a fixture begins, ends, or restores a snapshot."""

    view: Proxy
    prefix: str
    is_in_test: bool
    is_nested: bool  # a fixture with a wider scope is open too
    kept: set[str]  # the client ids of connections that are older than this turn
    cut_off: set[str]  # client ids that lost a connection just before, and may still be retrying
    known: KnownTopics
    client: AsyncClient  # bypasses the proxy
    warn: Callable[[str], None]
    # Client ids that have connected to the bootstrap port in this turn, as a new client does.
    bootstrapped: set[str] = field(default_factory=set)
    # The latest description of each topic in this turn.
    topics: dict[str, MetadataResponseTopic] = field(default_factory=dict)
    # Topics that may exist only because of a kept client.
    provided: set[str] = field(default_factory=set)
    # The offsets that each client id has learned in this turn.
    told: set[tuple[str, Place, int]] = field(default_factory=set)
    # Client ids with the groups that they had to join again, and the positions that they lost.
    rejoined: set[tuple[str, str]] = field(default_factory=set)
    rewound: list[tuple[str, Place]] = field(default_factory=list)
    # The entries of ``rejoined`` whose JoinGroup has not succeeded yet.
    rejoining: set[tuple[str, str]] = field(default_factory=set)
    # The old positions of rewound client ids, until they have fetched records in this turn.
    rewound_from: dict[tuple[str, Place], int] = field(default_factory=dict)
    # The client ids and partitions for which a fetch has returned records in this turn.
    fetched: set[tuple[str, Place]] = field(default_factory=set)
    _filled: set[str] = field(default_factory=set)

    def on_metadata(self, response: MetadataResponse) -> None:
        for topic in response.topics:
            if topic.name and topic.partitions:
                self.topics[topic.name] = topic
                self.known.add(self.prefix, topic.name, topic)

    async def provide(self, topic: str) -> None:
        """Create a topic that clients know from an earlier test, unless this test has it."""
        if topic in self.known.latest:
            count = len(self.known.latest[topic].partitions)
            self.provided.add(topic)
            with suppress(PegelError):  # the client gets the broker's error for its own request
                await self.client.create_topic(self.prefix + topic, partitions=count, exist_ok=True)

    async def adapt(
        self, topic: str, partitions: int, config: Mapping[str, str | int | float | bool]
    ) -> None:
        """Make a topic what the test asks for, after a kept client was the first to create it."""
        admin, name = self.client.admin, self.prefix + topic
        metadata = self.client._cluster.metadata
        if len((await metadata.topic(name)).partitions) < partitions:
            await admin.grow_topic(name, partitions)
        while len((await metadata.topic(name)).partitions) < partitions:
            await metadata.refresh()
        if config:
            await admin.alter_config("topic", name, config)
        self.topics.pop(topic, None)

    async def has_records(self, topics: Collection[str]) -> bool:
        """Whether the test has written to one of these topics; without any, to any topic."""
        if not self.is_in_test:
            return False
        if self._filled.isdisjoint(topics):
            with suppress(PegelError, TimeoutError):  # while a fault is active
                async with asyncio.timeout(_LOOK_TIMEOUT):
                    await self._find_filled(topics)
        return bool(self._filled.intersection(topics) if topics else self._filled)

    async def _find_filled(self, topics: Collection[str]) -> None:
        places = [
            TopicPartition(topic.name, one.partition)
            for topic in await self.client.admin.list_topics()
            if topic.name.startswith(self.prefix)
            and (not topics or topic.name.removeprefix(self.prefix) in topics)
            for one in topic.partitions
        ]
        if places:
            ends = await self.client.admin.list_offsets(dict.fromkeys(places, LATEST))
            filled = [place.topic for place, end in ends.items() if end.offset > 0]
            self._filled.update(topic.removeprefix(self.prefix) for topic in filled)
