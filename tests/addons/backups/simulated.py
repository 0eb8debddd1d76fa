"""Backups of a simulated cluster in which a broker can fail."""

from __future__ import annotations

import asyncio

from dev.campaigns.addons.mirror.events import read_topic
from dev.campaigns.addons.mirror.simulated import TOOLS_HOST, World
from pegel_addons.backups.creating.create import Created, create
from pegel_addons.backups.restoring.restore import carry_out, check
from pegel_addons.backups.storage.stores import Store
from pegel_addons.backups.upkeep.prune import prune
from pegel_addons.backups.upkeep.verify import verify
from pegel_addons.mirror.routing.routes import Route


class Site:
    """A simulated cluster with t-0 on node 1 and t-1 on node 2, and another one for restores."""

    def __init__(self, store: Store) -> None:
        self.world, self.store = World(1, Route("a", "b")), store
        self.client, self.second = self.world.a.client, self.world.a.nodes[2]

    async def start(self, **config: object) -> None:
        await asyncio.gather(self.world.a.until_led(), self.world.b.until_led())
        async with self.client() as client:
            await client.create_topic("t", partitions=2, config=config)
            await client.admin.alter_group_offsets("g", {("t", 0): 0})
        await self.repair()
        await self.move_to_second("t", 1)
        await self.write(b"old", 0, 1)

    async def move_to_second(self, topic: str, partition: int) -> None:
        async with self.client() as client:
            await client.admin.alter_reassignments({(topic, partition): [2]})
        await asyncio.sleep(3)

    async def fail(self) -> None:
        self.second.kill()
        await asyncio.sleep(3)

    async def repair(self) -> None:
        self.second.start()
        await self.world.a.until_led(brokers=2)

    async def write(self, value: bytes, *partitions: int) -> None:
        async with self.client() as client:
            for number in partitions:
                await client.send("t", value, key=value[:9], partition=number)

    async def back_up(self, **options) -> Created:
        async with self.client(TOOLS_HOST) as client:
            return await create(client, self.store, timeout=3, **options)

    async def restored(self) -> list[list[bytes]]:
        """The keys of each partition, from the last backup alone."""
        prune(self.store, 2**60, execute=True)
        assert verify(self.store).problems == []
        async with self.world.b.client() as client:
            checked = await check(client, self.store, timeout=10)
            self.notes = " ".join(checked.plan.notes)
            await carry_out(client, checked, timeout=10)
            found = await read_topic(self.world.b, "t")
            await client.delete_topic("t")
        return [[record.key for record in found[number]] for number in (0, 1)]
