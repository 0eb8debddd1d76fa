"""What must hold when the clients are done: the cluster is quiet, also if a disk is full."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from unittest.mock import patch

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.workload import common_config
from pegel.errors import PegelError
from pegel.types import TopicPartition
from pegel_broker.log.directory.space_watch import LOOK_INTERVAL

TOPIC = "trimmed"
# Seeds with this remainder by four end with a full follower.
REMAINDER = 0
LISTENS_FOR = 0.5  # seconds
QUIET_WITHIN = 2.0  # work that is under way may finish first
# Heartbeats and waiting fetches stay well below this.
MESSAGES_PER_NODE_AND_SECOND = 100
DELETED_WITHIN = 5.0

Advance = Callable[[float], None]  # to a simulated time


def has_full_follower(seed: int) -> bool:
    return seed % 4 == REMAINDER


def check_quiet(cluster: Cluster, advance: Advance) -> None:
    """Nobody asks a peer again and again when nothing changes."""
    for _ in range(round(QUIET_WITHIN / LISTENS_FOR)):
        before = cluster.network.messages
        advance(cluster.now + LISTENS_FOR)
        rate = (cluster.network.messages - before) / LISTENS_FOR / len(cluster.nodes)
        if rate <= MESSAGES_PER_NODE_AND_SECOND:
            return
    cluster.fail(f"an idle cluster is not quiet: each node sends {rate:.0f} messages a second")


def check_full_follower(cluster: Cluster, advance: Advance) -> None:
    """A follower's disk fills up. The cluster stays quiet, and DeleteRecords reaches it."""
    r = Random(f"{cluster.seed}-full-follower")
    loop, client, _ = cluster.client("final")
    cluster.complete(loop, _create(cluster, client), 20.0)
    state = cluster.image().topics_by_name[TOPIC].partitions[0]
    full = cluster.nodes[r.choice([n for n in state.replicas if n != state.leader])]
    # Other files have filled the disk to below the reserve. The fault "full-disk" does not last:
    # the node releases the space that it held back, and has room again.
    is_full = patch.object(full.disk, "usage", lambda _path: (1 << 40, 1 << 20))
    with is_full:
        cluster.note(f"FAULT the disk of {full.name} is full")
        advance(cluster.now + LOOK_INTERVAL)  # the next write makes the node look at its disk
        cluster.complete(loop, _write(client, 3), 30.0)
        advance(cluster.now + 1.5)
        check_quiet(cluster, advance)
        # Below or beyond the end of the follower's log.
        deletion = client.admin.delete_records(
            {TopicPartition(TOPIC, 0): r.choice((1, -1))}, timeout=DELETED_WITHIN
        )
        try:
            cluster.complete(loop, deletion, 2 * DELETED_WITHIN)
        except (PegelError, TimeoutError) as error:
            cluster.fail(f"a full follower does not delete records: {full.name}: {error!r}")


async def _create(cluster: Cluster, client: pegel.AsyncClient) -> None:
    config = {"min.insync.replicas": 2, **common_config()}
    await client.create_topic(TOPIC, partitions=1, replication=3, config=config)
    await _write(client, 2)


async def _write(client: pegel.AsyncClient, count: int) -> None:
    async with client.producer(acks="all") as producer:
        for _ in range(count):
            await producer.send(TOPIC, b"." * 100)
