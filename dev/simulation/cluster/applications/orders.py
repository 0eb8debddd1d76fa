"""Writes the records that the programs read, and knows which of them the group is owed."""

from __future__ import annotations

import asyncio
import itertools
from contextlib import suppress
from random import Random

import pegel
from dev.simulation.cluster.applications.program import BILLS, GROUP, ORDERS, Service
from pegel.admin.types import ConfigResourceType

# Partition 0 gets this many records at once, which is more than the programs process in a run.
BACKLOG = 4000


class Orders:
    """``owed``: the partition and offset of each record that must be processed."""

    def __init__(self, service: Service, client: pegel.AsyncClient, r: Random) -> None:
        self._cluster, self._group = service.cluster, service.group
        self._client, self._random = client, r
        self._numbers = itertools.count()
        self._committed: dict[pegel.TopicPartition, int] = {}
        self.partitions = service.group.partitions
        self.owed: dict[bytes, tuple[int, int]] = {}
        self.too_old: set[bytes] = set()  # written before the start of a group with "latest"

    async def write(self, partition: int, count: int = 1) -> list[bytes]:
        values = [b"%d" % next(self._numbers) for _ in range(count)]
        result = await self._client.send_many(ORDERS, values, partition=partition)
        offsets = (part.first_offset + n for part in result.ranges for n in range(part.count))
        self.owed |= {v: (partition, offset) for v, offset in zip(values, offsets, strict=True)}
        return values

    async def prepare(self) -> None:
        """Create the topics, and start the group with a member that reads nothing."""
        client, group, config = self._client, self._group, {"min.insync.replicas": 2}
        await client.create_topic(ORDERS, partitions=self.partitions, replication=3, config=config)
        await client.create_topic(BILLS, partitions=1, replication=3, config=config)
        await client.admin.group_offsets(GROUP, missing_ok=True)  # creates the coordinator's topic
        await client.admin.alter_config(ConfigResourceType.TOPIC, "__consumer_offsets", config)
        for partition in range(self.partitions):
            await self.write(partition, 3)
        if group.options.get("offset_reset") == "latest":
            self.too_old, self.owed = set(self.owed), {}
        async with client.consumer(ORDERS, group=GROUP, **group.options) as founder:
            await self.write(0, 2)
            await founder.wait_for_assignment()
            if group.kind == "manual":
                await founder.commit()
        for _ in range(BACKLOG // 50 if group.has_backlog else 1):
            await self.write(0, 50)
        if group.loses_old_records:
            await client.admin.delete_records({(ORDERS, 0): 10})
            self.owed = {value: at for value, at in self.owed.items() if at >= (0, 10)}

    async def keep_writing(self) -> None:
        cluster, r = self._cluster, self._random
        grows_at = cluster.now + 10.0 * r.random() if self._group.grows else float("inf")
        while not cluster.healed:
            await asyncio.sleep(0.5 * r.random())
            with suppress(pegel.PegelError):
                if cluster.now > grows_at:
                    grows_at = float("inf")
                    await self._grow()
                await self.write(r.randrange(self.partitions), r.choice((1, 1, 5)))

    async def _grow(self) -> None:
        await self._client.admin.grow_topic(ORDERS, self.partitions + 1)
        metadata = self._client._cluster.metadata
        while metadata.view.partition(ORDERS, self.partitions) is None:
            await metadata.refresh()
        self.partitions += 1
        await self.write(self.partitions - 1)

    async def abort_some(self) -> None:
        async with self._client.producer(transactional_id="shop") as producer:
            await producer.begin_transaction()
            await producer.send_many(ORDERS, [b"aborted"] * 5, partition=1)
            await producer.abort_transaction()

    async def watch_offsets(self) -> None:
        """No program here asks to read anything again, so the group's offsets only increase."""
        while not self._cluster.work_ends:
            await asyncio.sleep(0.3)
            with suppress(pegel.PegelError):
                for tp, now in (
                    await self._client.admin.group_offsets(GROUP, missing_ok=True)
                ).items():
                    if now.offset < (before := self._committed.get(tp, 0)):
                        self._cluster.fail(
                            f"a group's offset goes back: {tp} from {before} to {now.offset}"
                        )
                    self._committed[tp] = now.offset

    async def has_lag(self) -> bool:
        """Aborted records and markers count too, as they do in other systems' tools."""
        return any(
            each.records if each.committed is None else each.committed.offset != each.end_offset
            for each in await self._client.admin.group_lag(GROUP, missing_ok=True)
        )

    async def bills(self) -> list[bytes | None]:
        found: list[bytes | None] = []
        async with self._client.consumer(
            BILLS, offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            ends = await consumer._readable_ends()
            while not consumer.reached(ends):
                for batch in await consumer.next_batches(timeout=0.1):
                    found += batch.values
        return found
