"""Saves and restores the state of a test: topics, their records, group offsets and shared values.

Everything is read once and kept in this process. It is restored as new topics with another prefix,
so this works on any cluster. One copy is made in advance: restoring is then just a change of
prefix.
"""

from __future__ import annotations

import asyncio
import secrets
from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from pegel.addons.queues.offsets import set_start_offsets
from pegel.admin.describe_groups import SHARE
from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.producer.checks import unchanged_timestamps
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.state_names import FENCING_LOCK
from pegel.testing.suite.state.contents import committed_contents, own_config
from pegel.testing.suite.state.values import put_values, values_of
from pegel.types import ConsumerRecord, Headers, TopicPartition

Place = tuple[str, int]  # topic, by the test's name, and partition
BYTES_MAX = 512 * 1024 * 1024
_TIMEOUT = 30.0


class TooLargeError(Exception):
    """The topics contain more than can be kept here."""


@dataclass(frozen=True, slots=True)
class _Records:
    """The records of one partition, as columns."""

    values: list[bytes | None]
    keys: list[bytes | None]
    headers: list[Headers] | None
    timestamps: list[int]


@dataclass(frozen=True, slots=True)
class _Topic:
    partitions: Sequence[_Records]
    replication: int
    config: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class State:
    """Everything that a test had at one moment; ``offsets`` count records from 0.

    ``queues``: those groups that are share groups. Their offsets are start offsets.
    """

    topics: Mapping[str, _Topic]
    offsets: Mapping[str, Mapping[Place, int]]
    queues: frozenset[str] = frozenset()
    values: Mapping[str, bytes] = field(default_factory=dict)


EMPTY = State({}, {})


def new_names() -> Names:
    """Names that are not in use."""
    return Names(f"t{secrets.token_hex(4)}-")


class CachedState:
    """A state, and a copy made in advance. Use it only in the event loop of ``client``.

    ``discard`` is called with names that are no longer needed, and the topics that have them.
    """

    def __init__(
        self, client: AsyncClient, state: State, discard: Callable[[Names, Iterable[str]], None]
    ) -> None:
        self.state = state
        self._client = client
        self._discard = discard
        self._ahead: asyncio.Task[Names] | None = None

    async def copy(self, *, again: bool) -> Names:
        """The names of a copy, which then belongs to the caller. ``again``: another will be needed.

        Raises:
            PegelError.
        """
        ahead, self._ahead = self._ahead, None
        try:
            names = await (ahead or self._make())
        except PegelError:
            if ahead is None:
                raise
            names = await self._make()  # a fault was active when that copy was made
        if again:
            self.begin()
        return names

    def begin(self) -> None:
        """Start to make a copy in advance."""
        if self._ahead is None:
            self._ahead = asyncio.ensure_future(self._make())
            self._ahead.add_done_callback(lambda task: task.cancelled() or task.exception())

    async def drop(self) -> None:
        """Discard the state, as nobody will return to it. Safe to call twice."""
        ahead, self._ahead = self._ahead, None
        if ahead is not None:
            await asyncio.wait([ahead])
            if not ahead.cancelled() and ahead.exception() is None:
                self._discard(ahead.result(), self.state.topics)

    async def _make(self) -> Names:
        names = new_names()
        try:
            await put_back(self._client, names, self.state)
        except BaseException:
            self._discard(names, self.state.topics)
            raise
        return names


async def take(client: AsyncClient, names: Names) -> State:
    """Read everything. Open transactions are omitted.

    Raises:
        TooLargeError, PegelError.
    """
    admin = client.admin
    described = [topic for topic in await admin.list_topics() if names.is_own(topic.name)]
    found = await committed_contents(client, names, [topic.name for topic in described])
    size = sum(len(r.value or b"") + len(r.key or b"") for _, part in found.values() for r in part)
    if size > BYTES_MAX:
        raise TooLargeError(
            f"{size / 1e6:.0f} MB of records are more than the {BYTES_MAX / 1e6:.0f} MB that a "
            "snapshot holds: prepare less, or load it in the tests that need it"
        )
    topics = {}
    for topic in described:
        config = await own_config(client, topic.name)
        places = [TopicPartition(topic.name, part.partition) for part in topic.partitions]
        topics[names.stripped(topic.name)] = _Topic(
            [_by_column(found[place][1]) for place in places],
            topic.replication,
            {key: names.stripped(value) for key, value in config.items()},
        )
    offsets, queues = {}, set[str]()
    for group in await admin.list_groups():
        if names.is_own(group.group):
            if group.type.lower() == SHARE:
                queues.add(names.stripped(group.group))
            committed = await admin.group_offsets(group.group)
            offsets[names.stripped(group.group)] = {
                (names.stripped(place.topic), place.partition): bisect_left(
                    found[place][1], one.offset, key=lambda record: record.offset
                )
                for place, one in committed.items()
                if place in found
            }
    return State(topics, offsets, frozenset(queues), await values_of(client, names))


async def put_back(client: AsyncClient, names: Names, state: State) -> None:
    """Recreate everything under ``names``, where topics must be empty if they exist.

    Raises:
        PegelError.
    """
    await asyncio.gather(
        *(
            client.create_topic(
                names.prefix + name,
                partitions=len(topic.partitions),
                replication=topic.replication,
                config={key: value for key, value in topic.config.items() if key != FENCING_LOCK},
                exist_ok=True,
            )
            for name, topic in state.topics.items()
        )
    )
    writes = [
        client.send_many(
            names.prefix + name,
            records.values,
            keys=records.keys,
            headers=records.headers,
            timestamps=unchanged_timestamps(records.timestamps),
            partition=partition,
        )
        for name, topic in state.topics.items()
        for partition, records in enumerate(topic.partitions)
        if records.values
    ]
    commits = [_put_back_offsets(client, names, state, g) for g, at in state.offsets.items() if at]
    await asyncio.gather(*writes, *commits, put_values(client, names, state.values))
    for name, topic in state.topics.items():
        if lock := topic.config.get(FENCING_LOCK):  # only now, or it would reject the records
            config = {FENCING_LOCK: names.prefix + lock}
            await client.admin.alter_config("topic", names.prefix + name, config)


async def _put_back_offsets(client: AsyncClient, names: Names, state: State, group: str) -> None:
    offsets = {
        TopicPartition(names.prefix + topic, number): offset
        for (topic, number), offset in state.offsets[group].items()
    }
    if group in state.queues:
        await set_start_offsets(client._cluster, names.prefix + group, offsets, _TIMEOUT)
    else:
        await client.admin.alter_group_offsets(names.prefix + group, offsets)


def _by_column(records: Sequence[ConsumerRecord]) -> _Records:
    headers: list[Headers] = [record.headers for record in records]
    return _Records(
        [record.value for record in records],
        [record.key for record in records],
        headers if any(headers) else None,
        [record.timestamp for record in records],
    )
