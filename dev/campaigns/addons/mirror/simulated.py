"""Two clusters and a mirror in simulated time, and what an operator can do to them."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import suppress
from random import Random
from typing import Any, TypeVar

import pegel
from dev.simulation.cluster.kernel import SimLoop, Trace
from dev.simulation.cluster.stage import Stage
from dev.support.waiting import until
from pegel.batches import BatchProducer
from pegel.types import TopicPartition
from pegel_addons.mirror.routing.routes import Route
from pegel_addons.mirror.running.mirror import Mirror
from pegel_broker.config.node_config import NodeConfig

T = TypeVar("T")

# The host of the mirror, of its commands and of backups. ACLs tell it from the operator's.
TOOLS_HOST, _OPERATOR_HOST = "10.0.0.9", "10.0.0.8"
INTERVAL = 0.5
_SETTINGS = {
    "default.replication.factor": "1",
    "min.insync.replicas": "1",
    "log.cleaner.backoff.ms": "1000",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}


async def _ask_until(condition: Callable[[], Awaitable[bool]]) -> None:
    async def holds() -> bool:
        with suppress(pegel.ConnectionFailedError):  # a node is starting
            return await condition()
        return False

    await until(holds, condition.__name__, within=60.0, pause=0.25)


class Site:
    """Node 1 is the controller and has all partitions; 2 and 3 run only for an unclean election."""

    def __init__(self, world: World, name: str) -> None:
        self.name, self._world = name, world
        self.nodes = {}
        for n in (1, 2, 3):
            roles = frozenset({"broker", "controller"} if n == 1 else {"broker"})
            host = f"{name}{n}"
            config = NodeConfig(
                n, "/data", {1: (f"{name}1", 9093)}, roles, listen=(host, 9092), settings=_SETTINGS
            )
            self.nodes[n] = world.new_node(config, host)
        self.nodes[1].start()

    def client(self, host: str = _OPERATOR_HOST) -> pegel.AsyncClient:
        """A new one for the task that runs the campaign."""
        return self._world.client(self.name, self._world.loop, host)

    async def restart(self, snapshot: dict[str, bytes] | None = None) -> dict[str, bytes]:
        """Restart node 1, from a snapshot if one is given; returns a snapshot of what it had."""
        node = self.nodes[1]
        node.kill()
        had = node.copy_disk()
        if snapshot is not None:
            node.restore_disk(snapshot)
        node.start()
        await self.until_led()
        return had

    async def until_led(self, brokers: int = 1) -> None:
        async def is_ready() -> bool:
            return (node := self.nodes[1].node) is not None and node.ready.is_set()

        await _ask_until(is_ready)
        async with self.client() as client:

            async def is_led() -> bool:
                topics = await client.admin.list_topics(internal=True, timeout=60)
                # A dead broker stays in the metadata for a moment, and tools would ask it.
                count = len((await client._cluster.metadata.fetch([], timeout=60)).brokers)
                return count == brokers and all(p.leader >= 0 for t in topics for p in t.partitions)

            await _ask_until(is_led)
            await asyncio.sleep(1)

    async def elect_uncleanly(self, topic: str, meanwhile: Callable[[], Awaitable[None]]) -> None:
        """Partition 0 of the topic loses what it gets ``meanwhile``."""
        tp, leader, follower = TopicPartition(topic, 0), self.nodes[2], self.nodes[3]
        async with self.client() as client:  # so that the transaction log is created on node 1
            await BatchProducer(client, "first").start()
        leader.start()
        follower.start()
        await self.until_led(brokers=3)
        async with self.client() as client:

            async def place(replicas: Sequence[int]) -> None:
                async def is_done() -> bool:
                    return not await client.admin.list_reassignments()

                await client.admin.alter_reassignments({tp: replicas})
                await _ask_until(is_done)

            await place([2, 3])
            follower.kill()
            await self.until_led(brokers=2)
            await meanwhile()
            leader.kill()
            await asyncio.sleep(1)
            follower.start()

            async def is_elected() -> bool:
                await client.admin.elect_leaders([tp], unclean=True)
                return (await client.admin.describe_topic(topic)).partitions[0].leader == 3

            await _ask_until(is_elected)
            await place([1])
        follower.kill()
        await self.until_led()


class World(Stage):
    """The sites ``a`` and ``b``, and a mirror that can be killed."""

    def __init__(self, seed: int, route: Route) -> None:
        super().__init__(seed, Trace(hashed=False))
        self.route = route
        self._operator, self._tools = self.new_machine(_OPERATOR_HOST), self.new_machine(TOOLS_HOST)
        self.loop, self.clock = self._operator.new_loop(), self._operator.clock
        self._tools_loop = self._tools.new_loop()
        self._random = Random(f"{seed}-clients")
        self.a, self.b = Site(self, "a"), Site(self, "b")
        self.mirror: Mirror | None = None
        self._running: asyncio.Task[None] | None = None

    def client(self, site: str, loop: SimLoop, host: str) -> pegel.AsyncClient:
        return pegel.AsyncClient(
            f"{site}1:9092",
            options=pegel.ClientOptions(request_timeout=10.0, topic_grace=0.2),
            network=self.network.for_process(loop, host),
            clock=self.clock if loop is self.loop else self._tools.clock,
            rng=Random(self._random.getrandbits(64)),
        )

    def start_mirror(self) -> None:
        if self.mirror is None:
            loop, name = self._tools_loop, f"mirror-{self.now}"
            self.mirror = Mirror(
                self.route,
                lambda site: self.client(site, loop, TOOLS_HOST),
                self._tools.clock,
                name,
                INTERVAL,
            )
            self._running = loop.start(self.mirror.run())

    def kill_mirror(self) -> None:
        """Wherever it is: its connections close, and its transaction stays open."""
        if self._running is not None:
            self._tools_loop.call_soon(self._running.cancel)
        self.mirror = self._running = None

    def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Advance the time until ``work`` is done. Raises the error with which the mirror ends."""
        task = self.loop.start(work)
        try:
            while not task.done():
                self.advance(0.1)
                if self._running is not None and self._running.done():
                    self._running.result()
            assert not self.problems(), self.problems()
            return task.result()
        finally:
            self.kill_mirror()
            self.advance(0.1)
            self.close()
