"""Faults that must not stop writes: controllers without a majority, and one slow broker.

Each may be combined with a fault of a leader, so that a leader without a lease is replaced, or one
dies while a slow follower is outside the ISR.
"""

from __future__ import annotations

from itertools import permutations
from random import Random

from dev.simulation.cluster.cluster import CONTROLLER_PORT, Cluster
from dev.simulation.cluster.faults import (
    FAULTS,
    Arguments,
    FaultKind,
    cut_for,
    fault,
    find_node,
    later,
    node_choice,
)
from dev.simulation.cluster.machine import NodeMachine
from dev.simulation.cluster.transport import ANY_PORT

# What may happen to a leader meanwhile.
_MEANWHILE = ("nothing", "nothing", "isolate", "cut-controllers", "pause", "kill")


class Impairment(FaultKind):
    """Lasts for some seconds, during which a leader may fail too."""

    is_impairment = True

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        meanwhile, lasts = r.choice(_MEANWHILE), round(r.uniform(3.0, 10.0), 3)
        arguments: Arguments = {"seconds": lasts, "meanwhile": meanwhile}
        if meanwhile != "nothing":
            arguments["after"] = round(lasts * r.uniform(0.3, 1.0), 3)
            arguments["with"] = FAULTS[meanwhile].draw(r, cluster) | {"node": "leader"}
        return arguments

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        if arguments["meanwhile"] != "nothing":
            kind = FAULTS[arguments["meanwhile"]]
            later(cluster, arguments["after"], lambda _: kind.apply(cluster, arguments["with"]))


@fault
class NoMajority(Impairment):
    """No node reaches the controller of another, while the brokers reach each other."""

    name = "no-majority"

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        separate_controllers(cluster, arguments["seconds"])
        super().apply(cluster, arguments)


@fault
class SlowBroker(Impairment):
    """A node is stopped for most of each period, as by a noisy neighbour."""

    name = "slow-broker"

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        stopped = r.choice((0.25, 0.4, 0.4, 0.7))
        return super().draw(r, cluster) | {"node": node_choice(r, cluster), "stopped": stopped}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])
        stutter(cluster, machine, arguments["seconds"], stopped=arguments["stopped"])
        super().apply(cluster, arguments)


def cut_off(cluster: Cluster, node: int, port: int = ANY_PORT, seconds: float = 1e6) -> None:
    """Cut the paths between this node and all other nodes. Clients still reach the node."""
    ways = [(f"n{a}", f"n{b}") for a, b in permutations(cluster.nodes, 2) if node in {a, b}]
    cut_for(cluster, ways, seconds, port)


def separate_controllers(cluster: Cluster, seconds: float) -> None:
    names = [machine.name for machine in cluster.nodes.values()]
    cut_for(cluster, list(permutations(names, 2)), seconds, CONTROLLER_PORT)


def stutter(
    cluster: Cluster, machine: NodeMachine, seconds: float, *, stopped: float, running: float = 0.1
) -> None:
    """Stop and resume the node again and again, for so many seconds in all."""
    period = stopped + running
    for number in range(round(seconds / period)):
        later(cluster, number * period, lambda _: machine.pause())
        later(cluster, number * period + stopped, machine.resume)
