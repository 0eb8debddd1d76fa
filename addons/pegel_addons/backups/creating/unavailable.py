"""Finds the partitions that cannot be read now, and fills in what earlier backups have."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import replace

from pegel.client import AsyncClient
from pegel.cluster.list_offsets import LATEST, list_offsets
from pegel.errors import PegelError
from pegel.types import TopicPartition
from pegel_addons.backups.creating.copying import Copying
from pegel_addons.backups.creating.snapshot import OffsetsOfGroups
from pegel_addons.backups.storage.choice import Part, Pieces
from pegel_addons.backups.storage.format import GroupOffset, Moment
from pegel_addons.backups.storage.inventory import Inventory
from pegel_addons.backups.storage.stored import batches_of
from pegel_addons.backups.storage.writing import DataWriter

# The backup has already waited for its whole timeout when partitions are probed.
_PROBE_SECONDS = 5.0


async def find_unavailable(client: AsyncClient, timeout: float) -> dict[TopicPartition, str]:
    """The partitions that have no leader, or whose leader does not answer, with the reasons."""
    found = {}

    async def probe(partitions: list[TopicPartition]) -> None:
        wanted = dict.fromkeys(partitions, LATEST)
        try:
            await list_offsets(client._cluster, wanted, timeout=min(timeout, _PROBE_SECONDS))
        except PegelError as error:
            if len(partitions) > 1:
                await asyncio.gather(*(probe([tp]) for tp in partitions))
            elif error.retriable:
                found[partitions[0]] = str(error).removeprefix(f"{partitions[0]}: ")

    by_leader: dict[int, list[TopicPartition]] = {}
    for topic in await client.admin.list_topics(timeout=timeout):
        for one in topic.partitions:
            by_leader.setdefault(one.leader, []).append(TopicPartition(topic.name, one.partition))
    found.update(dict.fromkeys(by_leader.pop(-1, ()), "the partition has no leader"))
    await asyncio.gather(*map(probe, by_leader.values()))
    return found


async def carry_over(made: Copying, inventory: Inventory, writer: DataWriter) -> None:
    """Copy the stored records of unavailable partitions into the new copies of their topics."""
    if not made.carried:
        return

    def read(part: Part) -> list[memoryview]:
        return [memoryview(batch.data) for batch in batches_of(inventory.store, [part])]

    pieces = await asyncio.to_thread(lambda: Pieces(inventory.sound_files()))
    writer.complete_ms = min(made.behind[tp] for tp in made.carried)
    topics = {topic.name: topic for topic in made.described()}
    for tp, copy in made.carried.items():
        if tp.topic in made.gone:
            continue
        topic = replace(topics[tp.topic], copy=copy.began)
        extent = topic.partitions[tp.partition]
        start = extent.start
        for part in pieces.between(topic, tp.partition, start, extent.end):
            buffers = await asyncio.to_thread(read, part)
            await writer.add(made.topic(tp.topic), tp.partition, start, part.piece.end, buffers)
            start = part.piece.end
    await writer.flush()


def with_earlier_groups(
    found: OffsetsOfGroups, last: Moment, topic_ids: Mapping[str, str]
) -> OffsetsOfGroups:
    """Add the groups that only the last backup has, without their offsets in deleted topics."""
    same = {topic.name for topic in last.topics if topic.topic_id == topic_ids.get(topic.name)}

    def others(groups: Mapping[str, tuple[GroupOffset, ...]]) -> dict[str, tuple[GroupOffset, ...]]:
        return {
            group: valid
            for group, offsets in groups.items()
            if group not in found.committed and group not in found.share
            if (valid := tuple(one for one in offsets if one.topic in same))
        }

    return found._replace(
        committed=found.committed | others(last.groups),
        share=found.share | others(last.share_groups),
    )
