"""Reads what is committed now, for tests that check the outcome.

A leader that has been replaced but is isolated from the other brokers still answers consumers. So
every broker is asked for the leader, before and after reading: if both answers agree, what was read
between them is correct.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress

from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.config import IsolationLevel
from pegel.errors import (
    PegelError,
    RequestTimeoutError,
    TopicNotFoundError,
    UnsupportedVersionError,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.testing.suite.messages.events import Acquire, Log, Place, Read, Write
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.state.leaders import newest_epochs
from pegel.testing.suite.verdicts.history import History
from pegel.testing.suite.verdicts.sends import acknowledged
from pegel.types import ConsumerRecord, TopicPartition

Contents = dict[TopicPartition, tuple[int, list[ConsumerRecord]]]

_WAIT_SECONDS = 0.2  # for a partition that ends with something other than a record
# A broker that a test has killed may coordinate some transactions; another one takes them over.
_ENDING_SECONDS, _ENDING_INTERVAL = 30.0, 0.01
# What only the leader has acknowledged (acks=1) is committed once it is replicated, or is lost.
_REPLICATION_SECONDS, _REPLICATION_INTERVAL = 5.0, 0.01


async def own_config(client: AsyncClient, topic: str) -> dict[str, str]:
    """Return the settings that were made for this topic. Raises PegelError."""
    entries = await client.admin.describe_config("topic", topic)
    return {e.name: e.value or "" for e in entries if e.source is ConfigSource.TOPIC}


async def own_transactions(client: AsyncClient, names: Names, states: list[str]) -> list[str]:
    """Return the cluster's ids of the test's transactions in these states. Raises PegelError."""
    try:
        listed = await client.admin.list_transactions(states=states)
    except UnsupportedVersionError:  # Kafka before 3.0
        return []
    return [one.transactional_id for one in listed if names.is_own(one.transactional_id)]


async def transactions_ended(client: AsyncClient, names: Names) -> None:
    """Wait until the test's committed transactions are readable and its aborted ones are gone.

    A coordinator responds as soon as the outcome is certain. The transaction markers reach the
    partitions, including those of __consumer_offsets, a moment later.

    Raises:
        RequestTimeoutError: the coordinators do not confirm that.
    """
    with suppress(TimeoutError):
        async with time_limit(_ENDING_SECONDS):
            while True:
                with suppress(PegelError):
                    if not await own_transactions(client, names, ["PrepareCommit", "PrepareAbort"]):
                        return
                await asyncio.sleep(_ENDING_INTERVAL)
    raise RequestTimeoutError(
        "the brokers do not confirm that the test's transactions have ended; heal its faults first"
    )


def acknowledged_ends(names: Names, history: History) -> dict[TopicPartition, int]:
    """Return the offset after the last acknowledged record, by the cluster's partitions."""
    return {
        TopicPartition(names.prefix + topic, partition): end
        for (topic, partition), end in acknowledged(history.current).items()
    }


async def committed_contents(
    client: AsyncClient,
    names: Names,
    topics: Iterable[str],
    acknowledged: Mapping[TopicPartition, int] | None = None,
) -> Contents:
    """Like ``contents``, but waits for everything that the test has committed so far.

    Args:
        acknowledged: the offset after the last record that was acknowledged to a client.

    Raises:
        TopicNotFoundError, PegelError.
    """
    await transactions_ended(client, names)
    return await contents(client, topics, "read_committed", acknowledged)


async def contents(
    client: AsyncClient,
    topics: Iterable[str],
    isolation: IsolationLevel,
    acknowledged: Mapping[TopicPartition, int] | None = None,
) -> Contents:
    """The log start offset and the records of each partition.

    Raises:
        TopicNotFoundError, PegelError.
    """
    topics = list(topics)
    if not topics:
        return {}
    epochs = await newest_epochs(client, topics)
    while True:
        for topic in topics:
            if TopicPartition(topic, 0) not in epochs:
                await client.admin.describe_topic(topic)  # raises an error if it does not exist
                raise TopicNotFoundError(f"there is no topic {topic!r}")
        if acknowledged:
            await replicated(client, epochs, acknowledged)
        found = await _read(client, epochs, isolation)
        before, epochs = epochs, await newest_epochs(client, topics)
        if epochs == before:
            return found


async def replicated(
    client: AsyncClient,
    places: Collection[TopicPartition],
    acknowledged: Mapping[TopicPartition, int],
) -> None:
    """Wait until consumers can read everything that was acknowledged, or until a timeout."""
    behind = {place: end for place, end in acknowledged.items() if place in places}
    with suppress(TimeoutError):
        async with time_limit(_REPLICATION_SECONDS):
            while behind:
                ends = await client.admin.list_offsets(dict.fromkeys(behind, -1))
                behind = {place: end for place, end in behind.items() if ends[place].offset < end}
                if behind:
                    await asyncio.sleep(_REPLICATION_INTERVAL)


async def _read(
    client: AsyncClient, places: Collection[TopicPartition], isolation: IsolationLevel
) -> Contents:
    async with client.consumer(
        partitions=list(places), offset_reset="earliest", isolation=isolation
    ) as consumer:
        starts, ends = await consumer.beginning_offsets(), await consumer.end_offsets()
        found: Contents = {place: (starts[place], []) for place in places}
        ends = {place: end for place, end in ends.items() if end > starts[place]}
        while not consumer.reached(ends):
            for record in await consumer.next_batch(_WAIT_SECONDS) or ():
                place = TopicPartition(record.topic, record.partition)
                if record.offset < ends.get(place, 0):
                    found[place][1].append(record)
    return found


async def logs(client: AsyncClient, names: Names, history: History) -> dict[Place, Log]:
    """All partitions that the test has used, in the form that ``deliveries`` needs.

    Raises:
        PegelError.
    """
    events = history.current
    touched = {event.place[0] for event in events if isinstance(event, Write | Read | Acquire)}
    topics = [names.prefix + topic for topic in touched | history.wanted]
    # A topic that a producer has asked for may not exist yet.
    there = {place.topic for place in await newest_epochs(client, topics)} if topics else set()
    found = await contents(client, there, "read_uncommitted", acknowledged_ends(names, history))
    in_transaction = any(
        isinstance(event, Write) and event.header is not None and event.header.is_transactional
        for event in events
    )
    committed = await committed_contents(client, names, there) if in_transaction else found
    compacted = {topic for topic in there if await _is_compacted(client, topic)}
    return {
        (names.stripped(place.topic), place.partition): Log(
            start,
            records,
            place.topic in compacted,
            frozenset(record.offset for record in records)
            - frozenset(record.offset for record in committed[place][1]),
        )
        for place, (start, records) in found.items()
    }


async def _is_compacted(client: AsyncClient, topic: str) -> bool:
    entries = await client.admin.describe_config(ConfigResourceType.TOPIC, topic)
    return any(e.name == "cleanup.policy" and "compact" in (e.value or "") for e in entries)
