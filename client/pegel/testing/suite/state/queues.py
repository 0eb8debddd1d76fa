"""Share groups of a test, as the brokers know them: where they begin, and what is left to do."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress

from pegel.addons.queues.offsets import share_positions
from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.errors import GroupNotFoundError, PegelError
from pegel.testing.suite.messages.events import Place
from pegel.testing.suite.messages.names import Names
from pegel.text.plurals import counted
from pegel.types import TopicPartition

_RESET = "share.auto.offset.reset"
_TIMEOUT = 10.0


async def begin_with_the_first(
    client: AsyncClient,
    names: Names,
    on_warning: Callable[[str], None],
    group: str,
    topics: Collection[str],
) -> None:
    """Let a new share group begin with the oldest job, unless the test has said where.

    A test writes first, and starts its workers then. Real brokers would skip those jobs, so that
    is worth a warning.
    """
    with suppress(PegelError):  # the brokers may be too old, or at the mercy of a fault
        entries = await client.admin.describe_config(ConfigResourceType.GROUP, group)
        if any(e.name == _RESET and e.source is not ConfigSource.DEFAULT for e in entries):
            return
        await client.admin.alter_config(ConfigResourceType.GROUP, group, {_RESET: "earliest"})
        if early := await _early_jobs(client, group, topics):
            name = names.stripped(group)
            on_warning(
                f"share group {name!r} gets {counted(early, 'job')} written before its first "
                "worker started, but only in this test: elsewhere, a new group skips such jobs. "
                f"Use Pegel's workers, or set the group's {_RESET} to earliest, here and in "
                "production"
            )


async def _early_jobs(client: AsyncClient, group: str, topics: Collection[str]) -> int:
    """Records in partitions in which the group has not begun. Raises PegelError."""
    places = {
        TopicPartition(topic, part.partition)
        for topic in topics
        for part in (await client.admin.describe_topic(topic)).partitions
    }
    places -= (await share_positions(client._cluster, group, _TIMEOUT, places)).keys()
    starts = await client.admin.list_offsets(dict.fromkeys(places, -2))
    ends = await client.admin.list_offsets(dict.fromkeys(places, -1))
    return sum(ends[place].offset - starts[place].offset for place in places)


async def share_starts(
    client: AsyncClient, names: Names, groups: Collection[str]
) -> Mapping[tuple[str, Place], int]:
    """By group and partition, the offset before which nobody gets a job any more.

    Raises:
        PegelError: the brokers cannot tell, so nobody knows whether jobs were given up.
    """
    found = {}
    for group in sorted(groups):
        with suppress(GroupNotFoundError):
            positions = await share_positions(client._cluster, names.prefix + group, _TIMEOUT)
            for place, position in positions.items():
                where = names.stripped(place.topic), place.partition
                found[group, where] = position.start
    return found


async def jobs_left(
    client: AsyncClient, names: Names, group: str, places: Collection[TopicPartition]
) -> str:
    """What is not done in these partitions; empty if nothing is left. Raises PegelError."""
    positions = await share_positions(client._cluster, names.prefix + group, _TIMEOUT, places)
    starts = await client.admin.list_offsets(dict.fromkeys(places, -2))
    ends = await client.admin.list_offsets(dict.fromkeys(places, -1))
    for place in places:
        position, end = positions.get(place), ends[place].offset
        left = end - (starts[place].offset if position is None else position.start)
        if position is not None and position.left is not None:
            left = position.left
        if left > 0:
            where = f"{names.stripped(place.topic)}-{place.partition}"
            return f"{counted(left, 'job')} of {where} {'is' if left == 1 else 'are'} not done"
    return ""
