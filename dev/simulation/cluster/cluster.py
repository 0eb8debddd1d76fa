"""A cluster of simulated machines and its clients, for faults to act on and checks to inspect."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, field
from random import Random

import pegel
from dev.simulation.cluster.kernel import SimLoop, Trace
from dev.simulation.cluster.machine import Machine, NodeMachine
from dev.simulation.cluster.marks import Changed
from dev.simulation.cluster.stage import Stage
from pegel.config import ClientOptions
from pegel.testing.delivery import History
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.node import Node
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.metadata import MetadataImage

CLIENT_PORT, CONTROLLER_PORT = 9092, 9093
_NOTHING = MetadataImage()


@dataclass(frozen=True, slots=True)
class Shape:
    """The kind of cluster that a seed has."""

    nodes: int = 3
    write_caching: bool = False  # as the brokers' default; otherwise any node may lose power
    lag_ms: int = 4_000
    settings: dict[str, str] = field(default_factory=dict)
    drift: float = 0.0  # clock rates differ by up to this share
    latency: tuple[float, float] = (0.0001, 0.0006)
    power_victim: int = 1  # with write_caching, the only node that may lose power
    racks: tuple[str, ...] = ()  # nodes get them in turn


class Cluster(Stage):
    """Nodes are numbered from 1; ``nodes[n]`` is the machine of node n."""

    def __init__(self, seed: int, shape: Shape, trace: Trace | None = None) -> None:
        super().__init__(seed, trace)
        self.shape = shape
        self.network.latency = shape.latency
        self.history = History()
        self.violations: list[str] = []
        # The latest epoch assigned to each transactional producer, by producer id.
        self.producer_epochs: dict[int, int] = {}
        self.changed = Changed()  # since the last check
        self.healed = False  # the faults have ended
        self.heals = 0  # how often ``heal`` has ended the faults
        self.disks_replaced = False
        self.rotten: dict[int, set[str]] = {}  # by node: the folders that ``BitRot`` has damaged
        # When a connection last broke without one of its ends being notified.
        self.half_open_at = float("-inf")
        self.silent_names_until = float("-inf")  # some name leads to an address without a host
        self.voter_changes: list[asyncio.Task[None]] = []  # started by operators
        self.work_ends = False  # workloads finish what they are doing, and stop
        self.nodes: dict[int, NodeMachine] = {}
        self.retired: set[int] = set()  # nodes that do not belong to the cluster, now or yet
        self.clients: dict[str, Machine] = {}
        random = Random(f"{seed}-cluster")
        ids = range(1, shape.nodes + 1)
        controllers = {n: (f"n{n}", CONTROLLER_PORT) for n in ids[:3]}
        self.controllers = tuple(controllers)
        settings = {
            "replica.lag.time.max.ms": str(shape.lag_ms),
            "offsets.topic.num.partitions": "2",
            "transaction.state.log.num.partitions": "2",
            "group.consumer.session.timeout.ms": "6000",
            "group.consumer.heartbeat.interval.ms": "500",
            "group.consumer.assignment.interval.ms": "100",
            "group.share.min.record.lock.duration.ms": "1000",
            "group.share.record.lock.duration.ms": "4000",
            "share.coordinator.state.topic.num.partitions": "2",
            # The internal topics are compacted during the faults, in passes of a few keys each.
            "offsets.topic.segment.bytes": "1500",
            "transaction.state.log.segment.bytes": "1500",
            "share.coordinator.state.topic.segment.bytes": "1500",
            "log.cleaner.backoff.ms": "2000",
            "log.cleaner.dedupe.buffer.size": "200",
            **shape.settings,
        }
        if shape.write_caching:
            settings["write.caching"] = "true"
        for n in ids:
            roles = frozenset({"broker", "controller"} if n in controllers else {"broker"})
            config = NodeConfig(
                n,
                "/data",
                controllers,
                roles,
                listen=(f"n{n}", CLIENT_PORT),
                settings=settings,
                rack=shape.racks[(n - 1) % len(shape.racks)] if shape.racks else None,
            )
            machine = self.new_node(config)
            machine.clock.rate = 1.0 + shape.drift * (random.random() - 0.5)
            self.nodes[n] = machine

    @property
    def bootstrap(self) -> str:
        return ",".join(f"n{n}:{CLIENT_PORT}" for n in self.nodes)

    def may_lose_power(self, machine: NodeMachine) -> bool:
        """Without a sync for each batch, fewer than min.insync.replicas nodes may lose power."""
        return not self.shape.write_caching or machine.config.node_id == self.shape.power_victim

    @property
    def may_lose_one_copy(self) -> bool:
        """Whether records in sync on only one node may be lost, with its disk or page cache."""
        return self.disks_replaced or (
            self.shape.write_caching and any(m.lost_power for m in self.nodes.values())
        )

    def fail(self, text: str) -> None:
        """Report a violated guarantee."""
        self.note(f"VIOLATION {text}")
        self.violations.append(f"{text} (at {self.now:.3f} s)")

    def start(self) -> None:
        for n, machine in self.nodes.items():
            if n not in self.retired:
                machine.start()

    def retire(self, n: int, *, is_planned: bool = False) -> None:
        """Kill a node for good, or stop it if that ``is_planned``."""
        machine = self.nodes[n]
        self.retired.add(n)
        machine.down = 1
        if is_planned:
            machine.stop()
        else:
            machine.kill()

    def recruit(self, n: int) -> None:
        self.retired.remove(n)
        self.nodes[n].release()

    def client(
        self, name: str, tls: pegel.Tls | None = None
    ) -> tuple[SimLoop, pegel.AsyncClient, Random]:
        """A client process on its own machine."""
        machine = self.clients.get(name)
        if machine is None:
            machine = self.clients[name] = self.new_machine(name)
        loop = machine.new_loop()
        client = pegel.AsyncClient(
            self.bootstrap,
            tls=tls,
            options=ClientOptions(client_id=name, request_timeout=5.0, connect_timeout=2.0),
            network=self.network.for_process(loop, name),
            clock=machine.clock,
            rng=Random(f"{self.seed}-{loop.name}"),
        )
        return loop, client, Random(f"{self.seed}-{loop.name}-work")

    # -- state for checks and faults

    def running(self) -> Iterator[tuple[int, Node]]:
        """Nodes whose process exists, paused or not."""
        for n, machine in self.nodes.items():
            if machine.node is not None:
                yield n, machine.node

    def active_controller(self) -> int | None:
        """The controller with the highest term among those that consider themselves active."""
        found = [
            (node.controller.raft.term, n)
            for n, node in self.running()
            if node.controller is not None and node.controller.active
        ]
        return max(found)[1] if found else None

    def voters(self) -> tuple[int, ...]:
        """The voting controllers, according to the active one; none if there is none.

        There are none either until a change of the voters is committed: between two and three
        voters, it may need a node that the others could spare afterwards. Excludes a node that runs
        with a different directory than the one that has the vote.
        """
        active = self.active_controller()
        node = None if active is None else self.nodes[active].node
        if node is None or node.controller is None:
            return ()
        raft = node.controller.raft._require()
        members = raft.membership
        if members != raft.membership_at(raft.log.commit_index):
            return ()

        def has_vote(n: int) -> bool:
            other = self.nodes[n].node
            if other is None or other.controller is None or not other.controller.raft.running:
                return True
            return members.is_voter(n, other.controller.status().directory)

        return tuple(filter(has_vote, members.voters))

    def known_voters(self) -> Iterator[frozenset[int]]:
        """Who votes, as each running controller knows it; that may be about to change."""
        for _, node in self.running():
            if node.controller is not None and node.controller.raft.running:
                yield frozenset(node.controller.raft._require().membership.voters)

    def image(self) -> MetadataImage:
        """The latest committed metadata known to any running controller."""
        newest = _NOTHING
        for machine in self.nodes.values():
            node = machine.node
            if node is not None and node.controller is not None:
                image = node.controller.image
                if image.index > newest.index or newest is _NOTHING:
                    newest = image
        return newest

    def replica(self) -> Iterator[tuple[int, LocalReplica]]:
        for n, node in self.running():
            if node.replicas is not None:
                for replica in node.replicas.all_replicas():
                    yield n, replica
