"""Scripted brokers with a topic, and consumers that read the topic as members of a group."""

from __future__ import annotations

import asyncio
import random
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from dev.support.fake_broker import FakeCluster
from dev.support.leftovers import assert_no_task_is_left
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.consumer.consumer import Consumer
from pegel.protocol.record_batch import encode_batch
from pegel.types import TopicPartition

OPTIONS = ClientOptions(request_timeout=2.0, connect_timeout=2.0, topic_grace=0.05, stall=0.05)
T = [TopicPartition("t", i) for i in range(4)]


@asynccontextmanager
async def connected(
    brokers: int = 1, partitions: int = 4, options: ClientOptions = OPTIONS
) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(brokers) as cluster:
        cluster.add_topic("t", partitions=partitions)
        async with AsyncClient(cluster.bootstrap, options=options, rng=random.Random(3)) as client:
            async with asyncio.timeout(120):
                yield cluster, client
    await assert_no_task_is_left()
    assert not [t for t in threading.enumerate() if t.name == "pegel-heartbeats"]


def fill(cluster: FakeCluster, count: int, batch: int = 10) -> None:
    """Writes ``count`` more records to every partition; each value contains its partition and
    offset."""
    for index, log in enumerate(cluster.topics["t"].partitions):
        for start in range(log.log_end_offset, log.log_end_offset + count, batch):
            log.append(
                encode_batch([b"%d:%d" % (index, start + i) for i in range(batch)], timestamps=1000)
            )


def member(client: AsyncClient, **options: object) -> Consumer:
    settings = {"group": "g", "offset_reset": "earliest", "heartbeat_interval": 0.02, **options}
    return client.consumer("t", **settings)  # type: ignore[arg-type]


async def drain(consumer: Consumer, into: list[bytes | None], count: int) -> None:
    while len(into) < count:
        batch = await consumer.next_batch(timeout=60)
        assert batch is not None, f"{len(into)} of {count}"
        into += batch.values


async def committed(cluster: FakeCluster, end: int, *partitions: TopicPartition) -> None:
    """Wait until the group has these offsets."""
    offsets = cluster.group("g").offsets
    while any(offsets.get(tp, (-1,))[0] != end for tp in partitions):
        await asyncio.sleep(0.005)
