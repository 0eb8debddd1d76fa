"""A simulated cluster for scripted tests, which inject each fault themselves."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any, TypeVar

from dev.simulation.cluster.checks import Checker, Observer
from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.lifecycle import bring_up, until_healthy
from pegel import Tls

# Simulated seconds between an acknowledgement and the next write.
WRITE_PAUSE = 0.04
# Simulated seconds between two checks of the cluster's health.
STEP = 0.02

T = TypeVar("T")


class Story:
    """A cluster of three with the topic "t" (one partition, RF 3, min ISR 2) and one client."""

    def __init__(self, cluster: Cluster, tls: Tls | None = None) -> None:
        self.cluster = cluster
        self.checker = Checker(cluster)
        cluster.look = self.checker.step
        self.loop, self.client, _ = cluster.client("client", tls)

    def pass_time(self, seconds: float) -> None:
        """Advance the time, checking the invariants after each step and at the end."""
        self.cluster.scheduler.run_until(self.cluster.now + seconds, self.checker.step)
        self.checker.look()

    def until_healthy(self) -> None:
        until_healthy(self.cluster, partial(self.pass_time, STEP), 30.0)

    def write(self, *values: bytes) -> None:
        async def send() -> None:
            await self.client.send_many("t", list(values), partition=0)

        self.cluster.complete(self.loop, send(), 30.0)

    def run(self, work: Coroutine[Any, Any, T], within: float = 30.0) -> T:
        """Run work of the client to its end, and return the result."""
        result: T = self.cluster.complete(self.loop, work, within)
        return result

    def waits_for_writes(
        self, seconds: float, *, acks: Any = "all", topic: str = "t"
    ) -> list[float]:
        """Write to each partition for so many seconds; returns how long each write took."""
        waits: list[float] = []
        end = self.cluster.now + seconds

        async def keep_writing(partition: int) -> None:
            async with self.client.producer(acks=acks, linger_ms=0) as producer:
                while (began := self.cluster.now) < end:
                    await producer.send(topic, b"value", partition=partition)
                    waits.append(self.cluster.now - began)
                    await asyncio.sleep(WRITE_PAUSE)

        async def write_to_all() -> None:
            partitions = self.cluster.image().topics_by_name[topic].partitions
            await asyncio.gather(*map(keep_writing, range(len(partitions))))

        self.run(write_to_all(), seconds + 60.0)
        return waits

    @property
    def leader(self) -> int:
        state = self.cluster.image().partition("t", 0)
        assert state is not None
        return state.leader


@contextmanager
def story(seed: int = 1, shape: Shape | None = None) -> Iterator[Story]:
    cluster = Cluster(seed, shape or Shape())
    with Observer(cluster).installed():
        yield begin_story(cluster)
        assert not cluster.violations
        assert not cluster.problems()
        cluster.close()


def begin_story(cluster: Cluster, tls: Tls | None = None) -> Story:
    """Start the cluster and create the topic. The caller installs an ``Observer`` first."""
    told = Story(cluster, tls)
    bring_up(cluster, partial(told.pass_time, STEP))
    config = {"min.insync.replicas": 2}
    told.run(told.client.create_topic("t", partitions=1, replication=3, config=config), 10.0)
    return told
