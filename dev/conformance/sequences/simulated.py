"""Pegel in simulated time: waiting costs nothing, and nothing is random.

Each group of conversations gets its own cluster, in a process that exits when its standard input
closes.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import logging
import pickle
import random
import struct
import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, BinaryIO

from dev.conformance.connection import Connections
from dev.conformance.script import Conversation
from dev.conformance.sequences.lots import Lots
from dev.conformance.sequences.routed import RoutedConnections
from dev.conformance.servers import RIGHTS, SETTINGS, Cluster
from dev.simulation.cluster.cluster import CLIENT_PORT, Shape
from dev.simulation.cluster.cluster import Cluster as Machines
from dev.simulation.cluster.health import unhealthy
from dev.simulation.cluster.kernel import Trace, running_loops_are_known
from pegel_broker.replication.partition.partition import Leader

_SIZE = struct.Struct(">Q")
_CLIENTS = "clients"
# Preferred leaders do not take over again during the requests.
_OF_LEADERS = {"auto.leader.rebalance.enable": "false"}
_WITHIN = 36_000.0  # simulated seconds; only a bug reaches it


@dataclass
class _Simulated(Cluster):
    machines: Machines = field(kw_only=True)

    async def crash(self) -> None:
        for machine in self.machines.nodes.values():
            machine.kill()
        self.machines.start()
        await self.healthy()
        await self.groups_loaded()

    async def failover(self) -> None:
        """Kills the broker with the most partitions, and restarts it once others lead."""
        if len(self.brokers) == 1:
            return
        image = self.machines.image()
        leaders = Counter(p.leader for t in image.topics_by_name.values() for p in t.partitions)
        ((leader, _),) = leaders.most_common(1)
        self.machines.nodes[leader].kill()
        while unhealthy(self.machines, leader, quiet=False) is not None:
            await asyncio.sleep(0.05)
        self.machines.nodes[leader].start()
        await self.healthy()

    async def healthy(self) -> None:
        while unhealthy(self.machines, quiet=False) is not None or not self._leaders_know():
            await asyncio.sleep(0.05)

    def _leaders_know(self) -> bool:
        """Of hundreds of partitions, some follow the metadata only later."""
        leading = {
            (node, replica.topic_id, replica.core.partition)
            for node, replica in self.machines.replica()
            if isinstance(replica.core.state, Leader)
        }
        return leading >= {
            (state.leader, topic.topic_id, number)
            for topic in self.machines.image().topics_by_name.values()
            for number, state in enumerate(topic.partitions)
        }


def hold(
    conversations: Sequence[Conversation], run: str, first: int, nodes: int = 0
) -> list[list[Any]]:
    """The responses of Pegel. ``first`` is the number of the first conversation.

    There are as many ``nodes`` as the conversations need, unless given.
    """
    several = any(step.api == "failover" for c in conversations for step in c.steps)
    nodes = nodes or (3 if several else 1)
    replicas = {"default.replication.factor": str(nodes)}
    shape = Shape(nodes, settings={**SETTINGS, **RIGHTS, **_OF_LEADERS, **replicas})
    machines = Machines(first, shape, Trace(hashed=False))
    client = machines.new_machine(_CLIENTS)
    with running_loops_are_known():
        machines.start()
        loop = client.new_loop()
        network = machines.network.for_process(loop, _CLIENTS)
        connections = Connections(network, reuse=True)
        if nodes > 1:
            connections = RoutedConnections(network, machines.image)
        cluster = _Simulated(
            "Pegel",
            [(f"n{node}", CLIENT_PORT) for node in machines.nodes],
            list(machines.nodes),
            prompt=True,
            connections=connections,
            run=run,
            machines=machines,
        )

        async def talk() -> list[list[Any]]:
            await cluster.healthy()
            await cluster.prepare()
            return await Lots(cluster, run, client.clock).hold(conversations, first)

        try:
            answers: list[list[Any]] = machines.complete(loop, talk(), _WITHIN)
        finally:
            machines.close()
    return answers


class Workers:
    """Runs groups in separate processes, one at a time in each."""

    def __init__(self, run: str, count: int) -> None:
        self._run = run
        self._idle: list[asyncio.subprocess.Process] = []
        self._free = asyncio.Semaphore(count)
        self._all: list[asyncio.subprocess.Process] = []

    async def hold(self, conversations: Sequence[Conversation], first: int) -> list[list[Any]]:
        async with self._free:
            process = self._idle.pop() if self._idle else await self._start()
            asked, answered = process.stdin, process.stdout
            assert asked is not None
            assert answered is not None
            data = pickle.dumps((list(conversations), self._run, first))
            asked.write(_SIZE.pack(len(data)) + data)
            (size,) = _SIZE.unpack(await answered.readexactly(_SIZE.size))
            answers: list[list[Any]] = pickle.loads(await answered.readexactly(size))
            self._idle.append(process)
            return answers

    async def _start(self) -> asyncio.subprocess.Process:
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", __name__, stdin=pipe, stdout=pipe
        )
        self._all.append(process)
        return process

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self._all]

    def close(self) -> None:
        """Also stops a process in the middle of a group."""
        for process in self._all:
            with contextlib.suppress(ProcessLookupError):
                process.kill()


def _serve(asked: BinaryIO, answered: BinaryIO) -> None:
    gc.disable()
    while head := asked.read(_SIZE.size):
        work = pickle.loads(asked.read(*_SIZE.unpack(head)))
        gc.freeze()
        data = pickle.dumps(hold(*work))
        gc.collect()
        answered.write(_SIZE.pack(len(data)) + data)
        answered.flush()


if __name__ == "__main__":
    logging.getLogger().addHandler(logging.NullHandler())
    random.seed(0)
    _serve(sys.stdin.buffer, sys.stdout.buffer)
