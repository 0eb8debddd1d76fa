"""Ordinary things that happen to a mirrored topic, on either side."""

from __future__ import annotations

import asyncio
import itertools
from collections import defaultdict
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from random import Random

import pegel
from dev.campaigns.addons.mirror.simulated import INTERVAL, TOOLS_HOST, Site, World
from pegel.types import TopicPartition

FOREIGN = b"foreign"
# In a compacted topic, this key is written again and again. All others are written once.
_HOT = b"hot"
_COMPACTED = {
    "cleanup.policy": "compact,delete",
    "max.compaction.lag.ms": 500,
    "min.cleanable.dirty.ratio": 0.01,
}
_COMPACTION_SECONDS = 3.0


async def read_topic(site: Site, topic: str) -> dict[int, list[pegel.ConsumerRecord]]:
    """The committed records by partition, as an ordinary consumer gets them.

    Leaves out those that compaction may remove, which each side does at its own time.
    """
    async with site.client() as client:
        found = [t for t in await client.admin.list_topics() if t.name == topic]
        records: dict[int, list[pegel.ConsumerRecord]] = defaultdict(list)
        if not found:
            return records
        partitions = [(topic, p.partition) for p in found[0].partitions]
        async with client.consumer(
            partitions=partitions, offset_reset="earliest", isolation="read_committed"
        ) as consumer:
            ends = await consumer.end_offsets()
            while not consumer.reached(ends):
                for record in await consumer.next_batch(timeout=0.1) or ():
                    if record.key != _HOT:
                        records[record.partition].append(record)
        return records


class Topic:
    """One topic and its copy; each public coroutine in ``EVENTS`` does something to them.

    Attributes:
        expired: by site and partition, the values that retention has deleted in the present topic.
        is_replaced: the source's log was cut back or created again since this was last reset.
        was_deleted: the topic or its copy was deleted since this was last reset.
        undo: gives back the rights that were withdrawn.
    """

    def __init__(
        self,
        world: World,
        name: str,
        rng: Random,
        back_up: Callable[[], Awaitable[object]],
        *,
        is_compacted: bool = False,
    ) -> None:
        self.is_compacted = is_compacted
        self.name, self.copy = name, world.route.copy_name(name)
        self._world, self._rng, self._back_up = world, rng, back_up
        self._partitions, self._numbers = 0, itertools.count()
        self.expired: dict[str, dict[int, list[bytes | None]]] = {
            site: defaultdict(list) for site in "ab"
        }
        self.is_replaced = self.was_deleted = False
        self.undo = AsyncExitStack()

    async def create(self) -> None:
        self._partitions = self._rng.randint(1, 2)
        async with self._world.a.client() as client:
            config = {"retention.ms": -1, **(_COMPACTED if self.is_compacted else {})}
            await client.create_topic(self.name, partitions=self._partitions, config=config)
        await self.write()

    async def write(self) -> None:
        """A few batches for each partition: plain, in a transaction, or after an aborted one."""
        rng = self._rng
        async with self._world.a.client() as client:
            for partition, _ in itertools.product(
                range(self._partitions), range(rng.randint(1, 3))
            ):
                values = [b"%d" % next(self._numbers) for _ in range(rng.randint(1, 3))]
                keys: list[bytes] = list(values)
                if self.is_compacted and rng.random() < 0.5:
                    keys, values = [*keys, _HOT], [*values, _HOT]
                if rng.random() < 0.7:
                    await client.send_many(self.name, values, keys=keys, partition=partition)
                    continue
                async with client.producer(transactional_id="writer") as producer:
                    if rng.random() < 0.5:
                        await producer.begin_transaction()
                        await producer.send(self.name, b"aborted", key=_HOT, partition=partition)
                        await producer.abort_transaction()
                    async with producer.transaction():
                        await producer.send_many(self.name, values, keys=keys, partition=partition)
            # The last batch, which positions then rest on, is removed after the next write.
            for partition in range(self._partitions if self.is_compacted else 0):
                value = rng.choice([None, b"%d" % next(self._numbers)])
                await client.send(self.name, value, key=_HOT, partition=partition)
        await asyncio.sleep(_COMPACTION_SECONDS if self.is_compacted else 0.1)

    async def let_copy(self) -> None:
        """Let the mirror and a backup take what there is."""
        was_stopped = self._world.mirror is None
        self._world.start_mirror()
        await asyncio.sleep(6 * INTERVAL)
        await self._back_up()
        if was_stopped:
            self._world.kill_mirror()

    async def _write_and_copy(self) -> None:
        await self.write()
        await self.let_copy()

    async def _restore(self, site: Site) -> None:
        snapshot = await site.restart()
        await self._write_and_copy()
        await site.restart(snapshot)

    async def _expire(self, site: Site, topic: str) -> None:
        if not (records := (await read_topic(site, topic))[0]):
            return
        gone = records[: self._rng.randint(1, len(records))]
        async with site.client() as client:
            await client.admin.delete_records({TopicPartition(topic, 0): gone[-1].offset + 1})
        self.expired[site.name][0] += [r.value for r in gone if r.value != FOREIGN]

    async def _withdraw(self, site: Site, topic: str, operation: str) -> None:
        async with site.client() as client:
            await client.admin.allow("*", "all", topic=topic)
            await client.admin.deny("*", operation, topic=topic, host=TOOLS_HOST)

        async def give_back() -> None:
            async with site.client() as client:
                await client.admin.remove_rules(topic=topic)

        self.undo.push_async_callback(give_back)
        await self.write()

    async def _has_copy(self) -> bool:
        async with self._world.b.client() as client:
            return self.copy in [topic.name for topic in await client.admin.list_topics()]

    async def source_is_restored(self) -> None:
        await self._restore(self._world.a)
        self.is_replaced = True

    async def destination_is_restored(self) -> None:
        await self._restore(self._world.b)

    async def source_elects_uncleanly(self) -> None:
        await self._world.a.elect_uncleanly(self.name, self._write_and_copy)
        self.is_replaced = True

    async def copy_elects_uncleanly(self) -> None:
        if await self._has_copy():
            await self._world.b.elect_uncleanly(self.copy, self._write_and_copy)

    async def positions_elect_uncleanly(self) -> None:
        await self._world.b.elect_uncleanly(self._world.route.positions_topic, self._write_and_copy)

    async def source_expires(self) -> None:
        if self._rng.random() < 0.5:
            await self.write()
        await self._expire(self._world.a, self.name)

    async def copy_expires(self) -> None:
        await self._expire(self._world.b, self.copy)

    async def source_is_recreated(self) -> None:
        async with self._world.a.client() as client:
            await client.delete_topic(self.name)
        self.expired["a"].clear()
        self.is_replaced = self.was_deleted = True
        await self.create()

    async def copy_is_deleted(self) -> None:
        if await self._has_copy():
            async with self._world.b.client() as client:
                await client.delete_topic(self.copy)
            self.expired["b"].clear()
            self.was_deleted = True

    async def copy_is_auto_created(self) -> None:
        await self.copy_is_deleted()
        async with self._world.b.client() as client:
            await client.create_topic(self.copy, partitions=1, exist_ok=True)

    async def source_gets_a_partition(self) -> None:
        self._partitions += 1
        async with self._world.a.client() as client:
            await client.admin.grow_topic(self.name, self._partitions)
        await self.write()

    async def copy_gets_a_partition(self) -> None:
        if await self._has_copy():
            async with self._world.b.client() as client:
                count = len((await client.admin.describe_topic(self.copy)).partitions)
                await client.admin.grow_topic(self.copy, count + 1)

    async def source_withdraws_a_right(self) -> None:
        await self._withdraw(self._world.a, self.name, self._rng.choice(["read", "all"]))

    async def destination_withdraws_a_right(self) -> None:
        await self._withdraw(self._world.b, self.copy, self._rng.choice(["write", "all"]))

    async def copy_is_written_to(self) -> None:
        if await self._has_copy():
            async with self._world.b.client() as client:
                values = [FOREIGN] * self._rng.randint(1, 4)
                await client.send_many(self.copy, values, keys=values, partition=0)


EVENTS = (
    Topic.source_is_restored,
    Topic.destination_is_restored,
    Topic.source_elects_uncleanly,
    Topic.copy_elects_uncleanly,
    Topic.positions_elect_uncleanly,
    Topic.source_expires,
    Topic.copy_expires,
    Topic.source_is_recreated,
    Topic.copy_is_deleted,
    Topic.copy_is_auto_created,
    Topic.source_gets_a_partition,
    Topic.copy_gets_a_partition,
    Topic.source_withdraws_a_right,
    Topic.destination_withdraws_a_right,
    Topic.copy_is_written_to,
)
