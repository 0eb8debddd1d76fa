"""A topic that demands the token of a lock, and owners that do not notice that they have lost it.

Each owner goes on writing until it is refused. Still, no record follows one of a later owner.
"""

from __future__ import annotations

import asyncio

import pegel
from dev.simulation.cluster.cluster import Cluster
from pegel.errors import BrokerError, PegelError
from pegel.protocol.errors import ErrorCode

TOPIC = "fenced"
PAUSE = 0.05


class FencedTopic:
    """``tokens``: of the records in the topic, in order; known at the end."""

    def __init__(self, cluster: Cluster, lock: str) -> None:
        self.cluster = cluster
        self.tokens: list[int] = []
        self.refused: set[int] = set()
        self._lock = lock
        self._writing: list[asyncio.Task[None]] = []

    async def prepare(self, client: pegel.AsyncClient) -> None:
        config = {"min.insync.replicas": 2, "fencing.lock": self._lock}
        await client.create_topic(TOPIC, partitions=1, replication=3, config=config)

    def write(self, client: pegel.AsyncClient, token: int) -> None:
        """Begin to write as the owner with this token."""
        self._writing.append(asyncio.create_task(self._write(client, token)))

    async def _write(self, client: pegel.AsyncClient, token: int) -> None:
        text = b"%d" % token
        while not self.cluster.work_ends:
            try:
                await client.send(TOPIC, text, headers=[("fencing-token", text)])
            except BrokerError as error:
                if error.code is ErrorCode.INVALID_RECORD:
                    self.refused.add(token)
                    return
            except PegelError:
                pass
            await asyncio.sleep(PAUSE)

    async def finish(self, client: pegel.AsyncClient) -> None:
        """Read the topic."""
        tp = pegel.TopicPartition(TOPIC, 0)
        (found,) = (await client.admin.list_offsets({tp: -1})).values()
        async with client.consumer(partitions=[tp], offset_reset="earliest") as consumer:
            while not consumer.reached({tp: found.offset}):
                batch = await consumer.next_batch(timeout=0.5)
                self.tokens += [int(value or b"") for value in batch.values] if batch else []

    def judge(self) -> None:
        for earlier, later in zip(self.tokens, self.tokens[1:], strict=False):
            if later < earlier:
                self.cluster.fail(f"the owner with token {later} wrote after that with {earlier}")
