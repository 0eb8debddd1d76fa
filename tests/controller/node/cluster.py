"""Three controllers with loopback sockets and real files, and brokers that register with them."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from dev.support.node import free_port
from dev.support.waiting import until
from dev.support.world import real_world
from pegel_addons.locks.controller.extension import LOCKS_EXTENSION
from pegel_addons.locks.controller.records import RECORD_TYPES
from pegel_controller.metadata import MetadataImage, decode_records
from pegel_controller.node.node import ControllerNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.channel import ControllerChannel

CREATE = m.CreateTopicsRequest((m.CreatableTopic("t", 2, 1),), timeout_ms=5_000)


class FakeBroker:
    """Registers, sends heartbeats and follows the metadata, as a broker does."""

    def __init__(self, cluster: Cluster, node_id: int) -> None:
        self.cluster, self.node_id = cluster, node_id
        self.world = real_world(100 + node_id)
        self.image = MetadataImage()
        self.epoch = -1
        self.fenced = True
        self.channel = ControllerChannel(
            self.world, node_id, cluster.voters, lambda: self.image.cluster_id
        )
        self.tasks: list[asyncio.Task[None]] = []

    async def start(self, features: tuple[tuple[str, int], ...] = ()) -> None:
        class Quiet(asyncio.Protocol):
            pass

        self.listener = await self.world.network.listen(Quiet, "127.0.0.1", 0)
        self.channel.start()
        host, port = self.listener.address
        request = m.RegisterBrokerRequest(
            self.node_id,
            uuid.UUID(int=self.world.random.getrandbits(128)),
            host,
            port,
            verdict="intact",
            features=features,
        )
        self.features = features
        response = await self.channel.call("register_broker", request, 60)
        assert isinstance(response, m.RegisterBrokerResponse)
        assert response.error == 0, response.message
        self.epoch = response.broker_epoch
        self.tasks = [asyncio.create_task(self._follow()), asyncio.create_task(self._beat())]

    async def _follow(self) -> None:
        while True:
            request = m.MetadataFetchRequest(
                self.node_id, self.image.index, applied_index=self.image.index
            )
            response = await self.channel.call("metadata_fetch", request, 40)
            assert isinstance(response, m.MetadataFetchResponse)
            assert response.snapshot is None
            for entry in response.entries:
                self.image = self.image.apply(decode_records(entry.data, RECORD_TYPES), entry.index)

    async def _beat(self) -> None:
        while True:
            request = m.HeartbeatRequest(
                self.node_id, self.epoch, self.image.index, features=self.features
            )
            response = await self.channel.call("heartbeat", request, 60)
            assert isinstance(response, m.HeartbeatResponse)
            assert response.error == 0
            self.fenced = response.fenced
            await asyncio.sleep(0.02 if self.fenced else 0.1)

    async def die(self) -> None:
        """Like SIGKILL: the listener and the connections close at once."""
        for task in self.tasks:
            task.cancel()
        self.listener.close()
        await asyncio.sleep(0)
        await self.channel.close()


class Cluster:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.voters = {i: ("127.0.0.1", free_port()) for i in (1, 2, 3)}
        self.nodes: dict[int, ControllerNode] = {}
        # Slow elections, to show that nothing below waits for an election timeout.
        self.options = RaftOptions(election_timeout_min=8, election_timeout_max=12)
        self.brokers: dict[int, FakeBroker] = {}

    async def start(self, node_id: int) -> ControllerNode:
        node = ControllerNode(
            real_world(node_id),
            node_id,
            str(self.path / str(node_id)),
            self.voters,
            raft_options=self.options,
            extension=LOCKS_EXTENSION,
        )
        self.nodes[node_id] = node
        await node.start()
        return node

    async def broker(self, node_id: int, features: tuple[tuple[str, int], ...] = ()) -> FakeBroker:
        broker = self.brokers[node_id] = FakeBroker(self, node_id)
        await broker.start(features)
        await until(lambda: not broker.fenced, "the broker is unfenced")
        return broker

    async def active(self) -> ControllerNode:
        def found() -> bool:
            # Before the log names the directories of all voters, which takes a moment in a new
            # cluster, a controller that did not help to form it cannot elect another leader.
            nodes = self.nodes.values()
            is_formed = all(n.raft._node.membership.directories for n in nodes)
            return is_formed and any(n.active and n.image.cluster_id for n in nodes)

        await until(found, "a controller is active")
        return next(n for n in self.nodes.values() if n.active)

    async def kill(self, node_id: int) -> None:
        """Ends a controller without a shutdown."""
        node = self.nodes.pop(node_id)
        node._closed = True
        await node.raft.close()
        await node.links.close()
        await node._server.close()


@asynccontextmanager
async def running_cluster(path: Path) -> AsyncIterator[Cluster]:
    cluster = Cluster(path)
    try:
        for node_id in (1, 2, 3):
            await cluster.start(node_id)
        yield cluster
    finally:
        for broker in cluster.brokers.values():
            await broker.die()
        for node in cluster.nodes.values():
            await node.close()
