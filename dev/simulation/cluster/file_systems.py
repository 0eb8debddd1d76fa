"""What makes the habits of a seed's file systems matter: open files, and folders to remove."""

from __future__ import annotations

import asyncio
import errno
from contextlib import suppress
from itertools import count
from random import Random

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.machine import LOGS
from dev.support.disk_habits import Habit
from pegel.errors import PegelError

TOPIC = "short-lived"
# From the first of these seeds on, one in three has disks with habits; from the second on, all.
HABITS_FROM, ALWAYS_HABITS_FROM = 2_000_000, 5 * 10**9
# Only habits cause these errors, and none of them may stop a node.
_HARMLESS = [f"[Errno {code}]" for code in (errno.ENOTEMPTY, errno.EXDEV, errno.EACCES)]


def draw_habits(seed: int) -> frozenset[Habit]:
    """The habits of the nodes' file systems in this seed."""
    if seed < HABITS_FROM or (seed < ALWAYS_HABITS_FROM and seed % 3):
        return frozenset()
    r = Random(f"{seed}-habits")
    return frozenset(r.sample(list(Habit), r.randint(1, 4)))


async def hold_files(cluster: Cluster, r: Random) -> None:
    """Keep some segments open for a moment, as slow consumers and backup programs do."""
    while not cluster.healed:
        disk = r.choice(list(cluster.nodes.values())).disk
        disk.add_companions()
        segments = [p for p in sorted(disk.files) if p.startswith(LOGS) and p.endswith(".log")]
        files = [disk.open(path) for path in segments if r.random() < 0.5]
        await asyncio.sleep(0.5 * r.random())
        for file in files:
            file.close()
    for machine in cluster.nodes.values():
        for error in machine.errors:
            if any(harmless in error for harmless in _HARMLESS):
                cluster.fail(f"a habit of its file system has stopped {machine.name}: {error}")


async def recreate_topic(cluster: Cluster, client: pegel.AsyncClient, r: Random) -> None:
    """Create and delete a topic until the faults have ended. No record may outlive its topic."""
    lives = {}  # the id of the topic in which each segment file was first seen
    for number in count():
        with suppress(PegelError, TimeoutError):
            async with asyncio.timeout(3.0):
                await client.create_topic(TOPIC, partitions=1, replication=3)
                await client.send(TOPIC, b"%d" % number)
        await asyncio.sleep(r.random())
        for n, replica in cluster.replica():
            log, disk = replica.log, cluster.nodes[n].disk
            if log.topic == TOPIC and log.state.ready and disk.exists(log.segments[0].path()):
                file = n, disk.identity(log.segments[0].path())
                if lives.setdefault(file, replica.topic_id) != replica.topic_id:
                    cluster.fail(f"the records of a deleted topic have returned in {log.folder}")
        if cluster.healed:
            return
        with suppress(PegelError, TimeoutError):
            async with asyncio.timeout(3.0):
                await client.delete_topic(TOPIC)
