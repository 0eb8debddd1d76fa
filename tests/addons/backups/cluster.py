"""Whole clusters in this process, and everything their users can read."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pegel
from dev.support.node import running_node
from pegel.runtime import Clock
from pegel_addons.backups.creating.create import Created, create
from pegel_addons.backups.restoring.restore import restore
from pegel_addons.backups.storage.stores import DirectoryStore, Store
from pegel_tools.copying.pace import Progress

TIMEOUT = 120.0


@asynccontextmanager
async def new_cluster(
    clock: Clock | None = None, **settings: object
) -> AsyncIterator[pegel.AsyncClient]:
    """A client of a node with an in-memory disk."""
    async with running_node(share_coordinator_state_topic_num_partitions=3, **settings) as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}", clock=clock) as client:
            yield client


async def back_up(client: pegel.AsyncClient, path: Path, **options: Any) -> Created:
    store = DirectoryStore(str(path), create=True)
    try:
        return await create(client, store, timeout=TIMEOUT, **options)
    finally:
        store.close()


def stop_at(share: float) -> Callable[[Progress], None]:
    """Interrupts a restore with a KeyError, once it has written more than this share."""

    def on_progress(progress: Progress) -> None:
        if progress.offsets_done > share * progress.offsets_total:
            raise KeyError

    return on_progress


async def records_of(client: pegel.AsyncClient) -> dict[str, list[Any]]:
    """The start and end of each partition, and all its readable records."""
    found = {}
    for topic in await client.admin.list_topics():
        described = await client.admin.describe_topic(topic.name, offsets=True)
        for p in described.partitions:
            tp = pegel.TopicPartition(topic.name, p.partition)
            assert p.end_offset is not None
            found[str(tp)] = [p.start_offset, p.end_offset]
            async with client.consumer(
                partitions=[tp], offset_reset="earliest", isolation="read_committed"
            ) as consumer:
                while p.end_offset != p.start_offset and not consumer.reached({tp: p.end_offset}):
                    batch = await consumer.next_batch(timeout=0.05)
                    found[str(tp)] += batch or ()
    return found


async def restored(store: Store, **options: Any) -> dict[str, list[Any]]:
    """The records of a new cluster after a restore."""
    async with new_cluster() as client:
        await restore(client, store, timeout=TIMEOUT, **options)
        return await records_of(client)


def flip_a_bit(path: Path) -> None:
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


class CountingStore(DirectoryStore):
    """``reads``: the file of each request."""

    def __init__(self, path: Path) -> None:
        super().__init__(str(path))
        self.reads: list[str] = []

    def read(self, name: str, start: int = 0, size: int | None = None) -> bytes:
        self.reads.append(name)
        return super().read(name, start, size)


class InterruptedStore(DirectoryStore):
    """Raises InterruptedError after some changes."""

    def __init__(self, place: Path, changes: int) -> None:
        super().__init__(str(place))
        self._changes = changes

    def create(self, name, data) -> None:
        self._count()
        super().create(name, data)

    def remove(self, name) -> None:
        self._count()
        super().remove(name)

    def _count(self) -> None:
        if not self._changes:
            raise InterruptedError
        self._changes -= 1
