"""Runs asynchronous tests of the client against real brokers, in simulated time."""

from __future__ import annotations

import asyncio
import functools
import inspect
import itertools
from random import Random

import pytest

import pegel
from dev.simulation.cluster.cluster import Shape
from dev.simulation.cluster.story import story

SHAPE = Shape(settings={"group.initial.rebalance.delay.ms": "100"})
protocols = pytest.mark.parametrize(
    "protocol", ["consumer", pytest.param("classic", marks=pytest.mark.ci)]
)


class Site:
    """Three brokers, the topic "orders" with three partitions, and a client."""

    def __init__(self, told):
        self.cluster, self.client, self._loop = told.cluster, told.client, told.loop
        self._seeds = itertools.count()

    def new_client(self, bootstrap=None, **options):
        return pegel.AsyncClient(
            bootstrap or self.cluster.bootstrap,
            options=pegel.ClientOptions(**options),
            network=self.cluster.network.for_process(self._loop, "client"),
            clock=self.cluster.clients["client"].clock,
            rng=Random(next(self._seeds)),
        )

    def member(self, **options):
        return self.client.consumer("orders", group="g", **options)

    async def write(self, value, *partitions, count=1, topic="orders"):
        async with self.new_client() as client:  # which knows of new partitions
            for partition in partitions or range(3):
                await client.send_many(topic, [value] * count, partition=partition)

    async def offsets(self):
        found = await self.client.admin.group_offsets("g", missing_ok=True)
        return {tp.partition: committed.offset for tp, committed in found.items()}

    async def kill(self, node):
        self.cluster.nodes[node].down += 1
        self.cluster.scheduler.after(0, lambda _: self.cluster.nodes[node].kill())
        await asyncio.sleep(0.001)


def simulated(test):
    """Pass a ``Site`` as the test's first argument."""

    @functools.wraps(test)
    def run(*arguments, **fixtures):
        with story(shape=SHAPE) as told:
            told.run(told.client.create_topic("orders", partitions=3, replication=3))
            told.run(test(Site(told), *arguments, **fixtures), within=120.0)

    del run.__wrapped__
    run.__signature__ = inspect.Signature(list(inspect.signature(test).parameters.values())[1:])
    return run


async def read(consumer, quiet=1.5):
    """The values that arrive until there are none for ``quiet`` seconds."""
    values = []
    while (batch := await consumer.next_batch(timeout=quiet)) is not None:
        values += batch.values
    return values
