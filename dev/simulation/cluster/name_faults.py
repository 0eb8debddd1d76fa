"""Faults of DNS: nodes get new addresses, and caches keep the old ones for a while."""

from __future__ import annotations

from random import Random

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.faults import (
    Arguments,
    FaultKind,
    all_hosts,
    fault,
    find_node,
    later,
    node_choice,
    put_down,
    seconds,
)
from dev.simulation.cluster.machine import NodeMachine
from dev.simulation.cluster.names import OTHER_PROGRAM, UNUSED_ADDRESS, Answer

# What happens to a node when its name goes wrong. Only new connections depend on the name.
_EVENTS = ("stop", "stop", "kill", "reset", "nothing")
_RESETS = 12  # more than two hosts have connections


def _mislead(cluster: Cluster, name: str, answer: Answer, arguments: Arguments) -> None:
    """Give ``answer`` to the share of the hosts that the fault has drawn, for its duration."""
    r, names = Random(f"{arguments['choice']}-{name}"), cluster.network.names
    clients = [host for host in all_hosts(cluster) if r.random() < arguments["share"]]
    names.mislead(clients, name, answer)
    if answer.host == UNUSED_ADDRESS:
        # An attempt to connect that begins just before the end still goes to the silent address.
        ends = cluster.now + arguments["seconds"]
        cluster.silent_names_until = max(cluster.silent_names_until, ends)
    later(cluster, arguments["seconds"], names.correct, name)


def _disturb(cluster: Cluster, machine: NodeMachine, arguments: Arguments) -> None:
    event = arguments["event"]
    if event == "reset":
        for host in all_hosts(cluster):
            for _ in range(_RESETS if host != machine.name else 0):
                cluster.network.reset_one(machine.name, host, both=True)
    elif event != "nothing":
        put_down(cluster, machine, arguments["down"])
        (machine.stop if event == "stop" else machine.kill)()


class NameFault(FaultKind):
    is_of_names = True

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "event": r.choice(_EVENTS),
            "down": seconds(r, 0.05, 2.0),
            "share": r.choice((0.5, 1.0, 1.0)),
            "choice": r.getrandbits(32),
            "seconds": seconds(r, 1.0, 12.0),
        }


@fault
class StaleName(NameFault):
    """The name of one node resolves late, to nothing, or to an address that is no longer its."""

    name = "stale-name"

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        other_node = r.choice([machine.name for machine in cluster.nodes.values()])
        return super().draw(r, cluster) | {
            "node": node_choice(r, cluster),
            "to": r.choice(("itself", None, UNUSED_ADDRESS, OTHER_PROGRAM, other_node, other_node)),
            "late": seconds(r, 0.05, 1.5),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine, to = find_node(cluster, arguments["node"]), arguments["to"]
        answer = Answer(machine.name, arguments["late"]) if to == "itself" else Answer(to)
        _mislead(cluster, machine.name, answer, arguments)
        _disturb(cluster, machine, arguments)


@fault
class SwappedAddresses(NameFault):
    """Several nodes get each other's addresses."""

    name = "swapped-addresses"

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        nodes = r.sample(list(cluster.nodes), r.randint(2, len(cluster.nodes)))
        return super().draw(r, cluster) | {"nodes": nodes}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machines = [cluster.nodes[n] for n in arguments["nodes"]]
        for machine, heir in zip(machines, [*machines[1:], machines[0]], strict=True):
            _mislead(cluster, machine.name, Answer(heir.name), arguments)
        for machine in machines:
            _disturb(cluster, machine, arguments)
