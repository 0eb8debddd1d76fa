"""One run of a program that reads a topic as a member of a group."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from random import Random
from typing import Any

import pegel
from dev.simulation.cluster.applications.choices import GroupChoices, RunChoices
from dev.simulation.cluster.cluster import Cluster

ORDERS, BILLS, GROUP = "orders", "bills", "billing"


class HandlerError(Exception):
    """The program's own work has failed."""


@dataclass
class Service:
    """What all runs share; ``record_time``: the seconds that one record takes."""

    cluster: Cluster
    group: GroupChoices
    processed: set[bytes | None] = field(default_factory=set)
    record_time: float = 0.02


class Program:
    """Runs the loop that ``choices`` names until the consumer is stopped or something fails."""

    def __init__(
        self, service: Service, client: pegel.AsyncClient, name: str, choices: RunChoices, r: Random
    ) -> None:
        self._service, self._cluster, self._group = service, service.cluster, service.group
        self._client, self._name, self._choices, self._random = client, name, choices, r
        self._has_hook_failed = False
        self._has_read = False
        self.consumer: pegel.AsyncConsumer | None = None

    async def run(self) -> None:
        try:
            async with self._client, AsyncExitStack() as stack:
                if self._group.kind == "transactions":
                    self._producer = await stack.enter_async_context(
                        self._client.producer(transactional_id=self._name, transaction_timeout=15.0)
                    )
                self.consumer = self._new_consumer()
                async with self.consumer:
                    await getattr(self, f"_{self._choices.loop}")(self.consumer)
        except HandlerError:
            self._cluster.note(f"{self._name} ends with an error of its own")
        except RuntimeError:
            if not self._has_hook_failed:
                raise
        except pegel.PegelError as error:
            self._cluster.note(f"{self._name} ends: {error!r}")
            if not self._may_end_with(error):
                self._cluster.fail(f"a program's loop ends with an error: {error!r}")

    def _may_end_with(self, error: pegel.PegelError) -> bool:
        if self._group.has_faults:
            return not self._has_read or self._group.kind != "automatic"
        if self._choices.loop == "gathers_before":  # a rebalance has taken what was gathered
            return isinstance(error, pegel.TransactionAbortedError)
        # A classic group refuses the program's own commits between two generations.
        is_classic_by_hand = (
            self._group.kind == "manual" and "group_protocol" in self._group.options
        )
        return is_classic_by_hand and isinstance(error, pegel.CommitFailedError)

    def _new_consumer(self) -> pegel.AsyncConsumer:
        options: dict[str, Any] = {"group": GROUP, **self._group.options}
        if self._group.kind == "standalone":
            return self._client.consumer(partitions=[(ORDERS, 0)], **options)
        if self._choices.hook is not None:
            options["on_assigned"] = self._on_assigned
        if self._choices.loop == "commits_each_batch":
            options["on_revoked"] = self._on_revoked
        return self._client.consumer(ORDERS, **options)

    async def _on_assigned(self, partitions: list[pegel.TopicPartition]) -> None:
        await asyncio.sleep(0.05)
        failure = {"raises": HandlerError, "is_cancelled": asyncio.CancelledError}
        if self._choices.hook in failure and self._has_read and not self._cluster.healed:
            self._has_hook_failed = True
            raise failure[self._choices.hook]

    async def _on_revoked(self, partitions: list[pegel.TopicPartition]) -> None:
        assert self.consumer is not None
        try:
            await self.consumer.commit()
        except pegel.PegelError as error:
            self._cluster.note(f"{self._name} could not commit: {error!r}")

    async def _process(self, values: Sequence[bytes | None]) -> None:
        if self._has_hook_failed and self._choices.loop != "gathers_before":
            self._cluster.fail("a program gets records instead of its callback's error")
        self._has_read = True
        await asyncio.sleep(len(values) * self._service.record_time)
        if not self._cluster.healed and self._random.random() < self._choices.failure_rate:
            raise HandlerError
        self._service.processed.update(values)

    async def _bill(self, batch: pegel.ConsumerBatch) -> None:
        await self._producer.send_many(BILLS, batch.values)
        await self._process(batch.values)

    # -- the loops

    async def _records(self, consumer: pegel.AsyncConsumer) -> None:
        async for record in consumer:
            await self._process([record.value])

    async def _batches(self, consumer: pegel.AsyncConsumer) -> None:
        async for batch in consumer.batches():
            await self._process(batch.values)

    async def _across_partitions(self, consumer: pegel.AsyncConsumer) -> None:
        while batches := await consumer.next_batches(max_records=40):
            for batch in batches:
                await self._process(batch.values)

    async def _assigns(self, consumer: pegel.AsyncConsumer) -> None:
        consumer.assign((ORDERS, number) for number in range(self._group.partitions))
        await self._batches(consumer)

    async def _commits_each_batch(self, consumer: pegel.AsyncConsumer) -> None:
        async for batch in consumer.batches():
            await self._process(batch.values)
            await consumer.commit()

    async def _commits_late(self, consumer: pegel.AsyncConsumer) -> None:
        """Commit every few seconds, whether or not the partitions have been revoked meanwhile."""
        while not consumer.stopped:
            due = self._cluster.now + 4.0
            offsets: dict[pegel.TopicPartition, int] = {}
            while self._cluster.now < due and not consumer.stopped:
                if (batch := await consumer.next_batch(timeout=1.0)) is not None:
                    await self._process(batch.values)
                    tp = pegel.TopicPartition(batch.topic, batch.partition)
                    offsets[tp] = batch.offsets[-1] + 1
            await consumer.commit(offsets)

    async def _gathers_inside(self, consumer: pegel.AsyncConsumer) -> None:
        while (batch := await consumer.next_batch()) is not None:
            async with self._producer.transaction(consumer):
                await self._bill(batch)
                for _ in range(2):
                    if (more := await consumer.next_batch(timeout=0.2)) is not None:
                        await self._bill(more)

    async def _gathers_before(self, consumer: pegel.AsyncConsumer) -> None:
        while batches := await consumer.next_batches(max_records=20):
            for _ in range(2):
                batches += await consumer.next_batches(timeout=0.2, max_records=20)
            async with self._producer.transaction(consumer):
                for batch in batches:
                    await self._bill(batch)
