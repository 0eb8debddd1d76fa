"""A queue on a whole node in this process, for what workers and brokers do together."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

import pegel
from dev.support.node import running_node

EARLIEST = {"share.auto.offset.reset": "earliest"}


@dataclass(frozen=True)
class RealQueue:
    """The topics ``jobs`` and ``failed``; the group is ``g``."""

    bootstrap: str
    client: pegel.AsyncClient

    async def write(self, *jobs: bytes) -> None:
        """Write jobs that the group gets, although it has not begun."""
        await self.client.admin.alter_config("group", "g", EARLIEST)
        await self.client.send_many("jobs", jobs)

    async def letters(self) -> list[tuple[bytes | None, dict[str, bytes | None]]]:
        """The value and headers of each dead letter."""
        async with self.client.consumer("failed", offset_reset="earliest") as reader:
            count = sum((await reader.end_offsets()).values())
            records = [await anext(reader) for _ in range(count)]
        return [(record.value, dict(record.headers)) for record in records]

    async def left(self) -> int:
        return sum(
            lag.records or 0 for lag in await self.client.admin.group_lag("g", missing_ok=True)
        )


def crash(client: pegel.AsyncClient) -> None:
    """To the brokers, the worker of this client dies now: its connections close without a word."""
    for reader in client._other_members:
        for node_id, keeper in reader._supply._keepers.items():
            keeper.session._said.clear()
            keeper.session._epoch = 0
            keeper.session.losses += 1
            client._cluster.pool.drop(node_id, keeper.session._purpose)


@asynccontextmanager
async def real_queue() -> AsyncIterator[RealQueue]:
    async with (
        asyncio.timeout(120),
        running_node(share_coordinator_state_topic_num_partitions=3) as node,
    ):
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            for topic in ("jobs", "failed"):
                await client.create_topic(topic, partitions=1)
            yield RealQueue(f"{host}:{port}", client)
