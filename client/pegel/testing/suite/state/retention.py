"""Deletes what retention would delete over time: old records, and offsets of inactive groups."""

from __future__ import annotations

import time

from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.testing.suite.messages.names import Names
from pegel.types import TopicPartition

_MINUTE = 60.0


async def let_time_pass(client: AsyncClient, names: Names, seconds: float) -> tuple[int, int]:
    """Delete what brokers would have deleted by then; returns the numbers of topics and groups.

    Brokers wait until a whole segment is old enough. This deletes record by record.

    Raises:
        PegelError.
    """
    admin = client.admin
    now, emptied = time.time() + seconds, 0
    for topic in await admin.list_topics():
        if not names.is_own(topic.name):
            continue
        entries = await admin.describe_config(ConfigResourceType.TOPIC, topic.name)
        config = {entry.name: entry.value or "" for entry in entries}
        oldest = int(now * 1000) - int(config["retention.ms"])
        if "delete" not in config["cleanup.policy"] or int(config["retention.ms"]) < 0:
            continue
        places = [TopicPartition(topic.name, one.partition) for one in topic.partitions]
        starts = await admin.list_offsets(dict.fromkeys(places, -2))
        # The ends are read first, so that records which arrive after the search are kept.
        ends = await admin.list_offsets(dict.fromkeys(places, -1))
        young = await admin.list_offsets(dict.fromkeys(places, max(0, oldest)))
        old = {
            place: ends[place].offset if found.offset < 0 else found.offset
            for place, found in young.items()
            if found.offset != starts[place].offset
        }
        new_starts = await admin.delete_records(old) if old else {}
        emptied += any(start > starts[place].offset for place, start in new_starts.items())
    return emptied, await _forget_groups(client, names, seconds)


async def _forget_groups(client: AsyncClient, names: Names, seconds: float) -> int:
    admin = client.admin
    broker = (await admin.describe_cluster()).brokers[0].node_id
    entries = await admin.describe_config(ConfigResourceType.BROKER, str(broker))
    minutes = next(int(e.value or 0) for e in entries if e.name == "offsets.retention.minutes")
    if seconds < minutes * _MINUTE:
        return 0
    gone = [g.group for g in await admin.list_groups(states=["Empty"]) if names.is_own(g.group)]
    for group in gone:
        await admin.delete_group(group)
    return len(gone)
