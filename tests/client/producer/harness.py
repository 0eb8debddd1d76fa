"""A client of scripted brokers that have the topic ``t``."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from dev.support.fake_broker import FakeCluster
from dev.support.leftovers import assert_no_task_is_left
from pegel.client import AsyncClient
from pegel.config import ClientOptions

OPTIONS = ClientOptions(request_timeout=2.0, connect_timeout=2.0, topic_grace=0.05, stall=0.05)


@asynccontextmanager
async def connected(
    brokers: int = 1, options: ClientOptions = OPTIONS
) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(brokers) as cluster:
        cluster.add_topic("t", partitions=brokers)
        async with AsyncClient(cluster.bootstrap, options=options, rng=random.Random(3)) as client:
            yield cluster, client
    await assert_no_task_is_left()


def values_in(cluster: FakeCluster, partition: int = 0) -> list[bytes | None]:
    return cluster.topics["t"].partitions[partition].values()
