"""A small cluster for one of the ``disasters``, with what an operator does and checks there."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any

from dev.simulation.cluster.cluster import CONTROLLER_PORT, Cluster, Shape
from dev.simulation.cluster.health import unhealthy
from dev.simulation.cluster.machine import NodeMachine
from dev.simulation.cluster.site_faults import give_votes_back
from pegel.admin.types import NodeDescription
from pegel_controller.metadata.image import PartitionState
from pegel_controller.metadata.log_id import are_different, log_id_of

TOPIC = "orders"
CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw"
WITHIN = 30.0  # simulated seconds for any step


class DisasterSite:
    """Stopped nodes. ``acknowledged`` has the values of all records that were written."""

    def __init__(self, seed: int, nodes: int) -> None:
        self.random = r = Random(f"{seed}-disaster")
        latency = r.choice(((0.00005, 0.0003), (0.0001, 0.002)))
        self.cluster = Cluster(seed, Shape(nodes=nodes, latency=latency))
        self.nodes = self.cluster.nodes
        self._loop, self.client, _ = self.cluster.client("operator")
        self.acknowledged: list[bytes] = []
        self._log_id = ""
        for machine in self.nodes.values():
            machine.config = replace(machine.config, cluster_id=CLUSTER_ID)

    def configure_founder(self, *, others_vote: bool) -> None:
        """Every node's settings name only controller 1."""
        for n, machine in self.nodes.items():
            joins = others_vote and n != 1
            machine.config = replace(
                machine.config,
                controllers={1: ("n1", CONTROLLER_PORT)},
                roles=machine.config.roles if others_vote or n == 1 else frozenset({"broker"}),
                controller_listen=(machine.name, CONTROLLER_PORT) if joins else None,
            )
        if not others_vote:
            self.cluster.controllers = (1,)

    def start(self, assignment: dict[int, list[int]]) -> None:
        """Start all nodes, let their controllers vote, and create the topic with some records."""
        self.cluster.start()
        self.until("the first start", lambda: all(map(is_ready, self.nodes.values())))
        self.do(give_votes_back(self.cluster, self.client))
        self.until_healthy()
        self.do(self.client.admin.create_topic(TOPIC, assignment=assignment))
        self.write()
        self._log_id = log_id_of(self.cluster.image())
        self.wait(0.2 + self.random.random())

    # -- acting

    def do(self, work: Coroutine[Any, Any, Any]) -> Any:
        return self.cluster.complete(self._loop, work, WITHIN)

    def write(self, partition: int = 0) -> None:
        first = len(self.acknowledged)
        values = [b"<record %d>" % n for n in range(first, first + self.random.randint(2, 9))]
        self.do(self.client.send_many(TOPIC, values, partition=partition))
        self.acknowledged += values

    def switch_off(self, *node_ids: int) -> None:
        for n in node_ids:
            self.nodes[n].down = 1
            self.nodes[n].kill()

    def switch_on(self, *node_ids: int) -> None:
        for n in node_ids:
            self.nodes[n].release()

    def wait(self, seconds: float, check: Callable[[], None] = lambda: None) -> None:
        end = self.cluster.now + seconds
        while self.cluster.now < end and not self.cluster.violations:
            self.cluster.advance(0.02)
            check()

    def until(self, what: str, is_done: Callable[[], object]) -> None:
        """Raises TimeoutError."""
        if not self.cluster.reaches(is_done, partial(self.cluster.advance, 0.05), WITHIN):
            raise TimeoutError(f"no progress: {what} takes more than {WITHIN:g} s")

    def until_healthy(self) -> None:
        self.until("healing", lambda: unhealthy(self.cluster, quiet=False) is None)

    # -- observing

    @property
    def partition(self) -> PartitionState:
        state = self.cluster.image().partition(TOPIC, 0)
        assert state is not None
        return state

    def reports(self) -> list[NodeDescription]:
        """What ``pegel cluster health`` learns about the nodes."""
        found: list[NodeDescription] = self.do(self.client.admin.describe_nodes())
        return found

    # -- invariants

    def check_one_cluster(self) -> None:
        """No controller is active with another metadata log than the first."""
        for n, node in self.cluster.running():
            if node.controller is not None and node.controller.active:
                log_id = node.controller.log_id()
                if are_different(self._log_id, log_id):
                    self.cluster.fail(f"a second cluster serves: node {n} has the log {log_id}")

    def check_one_history(self) -> None:
        """Every broker has the active controller's metadata."""
        active = self.nodes[self.cluster.active_controller() or 1].node
        assert active is not None
        controller = active.controller
        assert controller is not None

        def has_arrived_everywhere() -> bool:
            sessions = (node.session for _, node in self.cluster.running())
            return all(s is None or s.image.index >= controller.image.index for s in sessions)

        self.until("the spread of the latest metadata", has_arrived_everywhere)
        for n, node in self.cluster.running():
            if node.session is None or node.session.image != controller.image:
                self.cluster.fail(f"a broker keeps the lost history: node {n}")

    def check_records(self) -> None:
        """Each acknowledged record is in a replica, or in a folder that health names."""
        named = {(node.node_id, path) for node in self.reports() for path in node.set_aside}
        kept = b"".join(
            data
            for n, machine in self.nodes.items()
            for path, data in machine.copy_disk().items()
            if path.endswith(".log")
            and ("-stray/" not in path or (n, path.rpartition("/")[0]) in named)
        )
        if lost := [value for value in self.acknowledged if value not in kept]:
            self.cluster.fail(f"the last copy of a record is gone: {lost[0]!r}")


def is_ready(machine: NodeMachine) -> bool:
    return machine.node is not None and machine.node.ready.is_set()
