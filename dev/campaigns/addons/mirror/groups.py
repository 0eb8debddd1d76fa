"""Consumer groups that read on and rewind in the source, and what each has left to read."""

from __future__ import annotations

from random import Random
from typing import NamedTuple

from dev.campaigns.addons.mirror.events import FOREIGN, Topic, read_topic
from dev.campaigns.addons.mirror.simulated import Site, World
from pegel.batches import BatchFetcher
from pegel.types import TopicPartition

PATTERN = "readers-*"
_NAMES = ("readers-1", "readers-2")

# The name of a group, and the value of a record.
_Records = set[tuple[str, bytes | None]]


class Failover(NamedTuple):
    """What would happen to the groups if they continued in the destination now.

    Attributes:
        skipped: unread in the source and copied, but before the group's offset in the destination.
        repeated: read in the source, but after the group's offset in the destination.
    """

    skipped: _Records
    repeated: _Records


class Groups:
    """The groups that read one topic. Where a group has no offset, it reads from the start."""

    def __init__(self, world: World, topic: Topic, rng: Random) -> None:
        self._world, self._topic, self._rng = world, topic, rng

    async def move(self, *, rewind: bool = False) -> None:
        """Commit for each group and partition: a later record or the end, or an earlier record."""
        source, name = self._world.a, self._topic.name
        records = await read_topic(source, name)
        async with source.client() as client:
            count = len((await client.admin.describe_topic(name)).partitions)
            ends = await BatchFetcher(client).ends(TopicPartition(name, n) for n in range(count))
            for group in _NAMES:
                now, offsets = await client.admin.group_offsets(group, missing_ok=True), {}
                for tp, end in sorted(ends.items()):
                    at = now[tp].offset if tp in now else 0
                    places = [*(record.offset for record in records[tp.partition]), end]
                    chosen = [p for p in places if (p < at if rewind else p >= at)]
                    offsets[tp] = self._rng.choice(chosen or [min(at, end)])
                await client.admin.alter_group_offsets(group, offsets)

    async def failover(self) -> Failover:
        world, topic = self._world, self._topic
        read_here, unread_here = await _progress(world.a, topic.name)
        read_there, unread_there = await _progress(world.b, topic.copy)
        expired = [value for some in topic.expired["b"].values() for value in some]
        passed = read_there | {(group, value) for group in _NAMES for value in expired}
        return Failover((unread_here & passed) - unread_there, read_here & unread_there)

    async def forget_in_destination(self) -> None:
        """Set the groups back in the destination, as advised for one that would skip records."""
        async with self._world.b.client() as client:
            for group in await client.admin.list_groups():
                await client.admin.delete_group(group.group)


async def _progress(site: Site, topic: str) -> tuple[_Records, _Records]:
    """The records before and after each group's offsets."""
    records = await read_topic(site, topic)
    read: _Records = set()
    unread: _Records = set()
    async with site.client() as client:
        for group in _NAMES:
            offsets = await client.admin.group_offsets(group, missing_ok=True)
            for record in (r for some in records.values() for r in some if r.value != FOREIGN):
                committed = offsets.get(TopicPartition(topic, record.partition))
                is_read = committed is not None and record.offset < committed.offset
                (read if is_read else unread).add((group, record.value))
    return read, unread
