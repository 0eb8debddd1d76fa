"""Empties the topics that kept clients know, deletes the others, and lets tests create either."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from pegel.admin.types import TopicDescription
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import LATEST
from pegel.errors import PegelError, TopicNotFoundError
from pegel.protocol.errors import ErrorCode
from pegel.testing.suite.messages.clients import Clients, Identity, Peer
from pegel.testing.suite.messages.events import Place
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.origins import Origins
from pegel.testing.suite.messages.responses import errors_in
from pegel.testing.suite.state.contents import own_config
from pegel.testing.suite.state.leaders import brokers_agree
from pegel.text.plurals import counted
from pegel.types import TopicPartition

Config = Mapping[str, str | int | float | bool | None]
_POLICY = "cleanup.policy"


class Shape(NamedTuple):
    """How a topic is created; -1 stands for the brokers' default."""

    partitions: int
    replication: int
    config: Config


class Topics:
    """The topics under one prefix, by the names that tests use. Methods raise PegelError.

    Attributes:
        origins: where the current fixture's records begin.
        readers_origins: those of kept consumers. They do not move in the topics that the consumer
            reads, so that it never sees an offset twice.
        of_application: the topics that the application has created at its start.
        unclaimed: the topics that were carried over, and that the fixture has not created yet.
    """

    def __init__(
        self,
        client: AsyncClient,
        prefix: str,
        clients: Clients,
        origins: Origins,
        warn: Callable[[str], None],
    ) -> None:
        self.origins = origins
        self.readers_origins: dict[Identity, Origins] = {}
        self.of_application: dict[str, Shape] = {}
        self.unclaimed: set[str] = set()
        self._claimed: set[str] = set()
        self._overtaken: set[tuple[Identity, Place]] = set()
        self._client = client
        self._admin = client.admin
        self._names = Names(prefix)
        self._prefix = prefix
        self._clients = clients
        self._warn = warn

    async def adopt(self, topic: str) -> None:
        """Give all later tests this topic, with the partitions and settings that it has now."""
        with suppress(TopicNotFoundError):
            await brokers_agree(self._client, self._prefix + topic)
            found = await self._admin.describe_topic(self._prefix + topic)
            config = await own_config(self._client, self._prefix + topic)
            self.of_application[topic] = Shape(len(found.partitions), found.replication, config)

    async def clear(self, recent: Collection[str]) -> None:
        """Leave no record behind. ``recent`` topics may not be listed by every broker yet."""
        for topic in set(recent) - {topic for topic, _ in self.origins}:
            await brokers_agree(self._client, self._prefix + topic)
        listed = await self._admin.list_topics()
        found = {self._names.stripped(t.name): t for t in listed if self._names.is_own(t.name)}
        staying = found.keys() & (self._clients.used_by_kept() | self.of_application.keys())
        await asyncio.gather(*map(self._delete, found.keys() - staying))
        ends = await self._ends([found[topic] for topic in staying])
        filled = {place[0] for place, end in ends.items() if end > self.origins.get(place, 0)}
        self._move_origins(ends)
        await asyncio.gather(*(self._trim(topic, ends) for topic in filled))
        await asyncio.gather(*(self._configure(t, {}) for t in filled | (staying - self.unclaimed)))
        for topic in self.of_application.keys() - staying:
            await self._create(topic, self.of_application[topic])
        self.unclaimed, self._claimed = staying | self.of_application.keys(), set()

    async def claim(self, topic: str, shape: Shape) -> bool:
        """Give a topic this shape if it may exist only for kept clients; return whether it did."""
        is_kept = topic in self.unclaimed or topic in self._clients.used_by_kept()
        if topic in self._claimed or not is_kept:
            self._claimed.add(topic)
            return False
        if topic not in self.unclaimed:
            await self._create(topic, shape)
        await self._reshape(topic, shape)
        await self._configure(topic, shape.config)
        self.unclaimed.discard(topic)
        self._claimed.add(topic)
        return True

    def hidden_from(self, peer: Peer) -> set[str]:
        """Return the topics to leave out of a listing, because only earlier tests have had them."""
        if peer.identity in self.readers_origins:
            return set()
        asked = (one.topics for one in self._clients.peers if one is peer or not one.is_kept)
        return self.unclaimed.difference(self.of_application, self._clients.written, *asked)

    def on_fetched(self, peer: Peer, request: Any, response: Any) -> None:
        """Note where a consumer is refused because its position is in an earlier test."""
        is_refused = ErrorCode.OFFSET_OUT_OF_RANGE in errors_in(response)
        for topic in request.topics:
            name = self._clients.topic_names.get(topic.topic_id, self._names.stripped(topic.topic))
            for part in topic.partitions:
                place = name, part.partition
                if is_refused and part.fetch_offset < self.origins.get(place, 0):
                    self._overtaken.add((peer.identity, place))
                else:
                    self._overtaken.discard((peer.identity, place))

    def reset_to_origins(self, peer: Peer, response: Any) -> None:
        """Let such a consumer miss no record of this test, even with auto.offset.reset=latest."""
        for topic in response.topics:
            for part in topic.partitions:
                place = topic.name, part.partition_index
                if (peer.identity, place) in self._overtaken and not part.error_code:
                    self._overtaken.remove((peer.identity, place))
                    part.offset = self.origins.get(place, 0)

    def on_deleted(self, topic: str) -> None:
        self.unclaimed.discard(topic)
        for origins in (self.origins, *self.readers_origins.values()):
            for place in [place for place in origins if place[0] == topic]:
                del origins[place]

    def _move_origins(self, ends: Origins) -> None:
        readers = self._clients.kept_readers()
        self.readers_origins = {
            reader: self.readers_origins.get(reader, self.origins)
            | {place: end for place, end in ends.items() if (reader, place[0]) not in readers}
            for reader in {reader for reader, _ in readers}
        }
        self.origins.update(ends)

    async def _reshape(self, topic: str, shape: Shape) -> None:
        found = await self._admin.describe_topic(self._prefix + topic)
        count, wanted = len(found.partitions), shape.partitions
        is_read = any(topic == read for _, read in self._clients.kept_readers())
        # Consumers hang or skip records if their topic is replaced.
        must_stay = is_read or topic in self.of_application
        if wanted == -1:
            wanted = count if must_stay else await self._default_partitions()
        if wanted < count or shape.replication not in (-1, found.replication):
            ends = await self._ends([found])
            if not must_stay and all(end == self.origins.get(at, 0) for at, end in ends.items()):
                await self._delete(topic)
                await self._create(topic, shape)
                return
            self._warn(
                f"kept clients use {topic!r}, so it keeps its {counted(count, 'partition')} and "
                f"{counted(found.replication, 'replica')}: ask for the same numbers in all tests"
            )
        if wanted > count:
            await self._admin.grow_topic(found.name, wanted)
            await brokers_agree(self._client, found.name)

    async def _default_partitions(self) -> int:
        broker = (await self._admin.describe_cluster()).brokers[0].node_id
        entries = await self._admin.describe_config("broker", str(broker))
        return next((int(e.value or 1) for e in entries if e.name == "num.partitions"), 1)

    async def _create(self, topic: str, shape: Shape) -> None:
        await self._client.create_topic(
            self._prefix + topic,
            partitions=shape.partitions,
            replication=shape.replication,
            config={key: value for key, value in shape.config.items() if value is not None},
            exist_ok=True,
        )
        await brokers_agree(self._client, self._prefix + topic)

    async def _delete(self, topic: str) -> None:
        with suppress(TopicNotFoundError):
            await self._admin.delete_topic(self._prefix + topic)
        self.on_deleted(topic)
        await brokers_agree(self._client, self._prefix + topic)

    async def _ends(self, topics: Collection[TopicDescription]) -> Origins:
        places = [TopicPartition(t.name, part.partition) for t in topics for part in t.partitions]
        ends = await self._admin.list_offsets(dict.fromkeys(places, LATEST))
        return {(self._names.stripped(t), number): end.offset for (t, number), end in ends.items()}

    async def _trim(self, topic: str, ends: Origins) -> None:
        name = self._prefix + topic
        before = {TopicPartition(name, at[1]): end for at, end in ends.items() if at[0] == topic}
        try:
            await self._admin.delete_records(before)
        except PegelError as error:
            if error.code is not ErrorCode.POLICY_VIOLATION:
                raise
            # Brokers delete no records of a topic that is only compacted.
            await self._configure(topic, {_POLICY: "compact,delete"})
            await self._admin.delete_records(before)

    async def _configure(self, topic: str, config: Config) -> None:
        """Set the application's settings and these, and reset all others."""
        if topic in self.of_application:
            config = {**self.of_application[topic].config, **config}
        if (before := await own_config(self._client, self._prefix + topic)) != config:
            changes = {**dict.fromkeys(before), **config}
            await self._admin.alter_config("topic", self._prefix + topic, changes)
            await brokers_agree(self._client, self._prefix + topic)
