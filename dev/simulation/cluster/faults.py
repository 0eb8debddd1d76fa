"""Faults, by name: each one is drawn from a seed, and can be removed from a plan.

To add one, write a subclass of ``FaultKind`` with ``@fault``. ``draw`` chooses the arguments (plain
values that can be printed), ``apply`` injects the fault and schedules its end. When the faults are
over, ``heal`` undoes those that are still active; ends scheduled for later must then do nothing
(``cluster.healed``).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from random import Random
from typing import Any

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.machine import NodeMachine
from dev.simulation.cluster.transport import ANY_PORT

Arguments = dict[str, Any]


@dataclass(frozen=True, slots=True)
class Fault:
    at: float  # simulated seconds
    kind: str
    arguments: Arguments

    def __str__(self) -> str:
        details = " ".join(f"{k}={v}" for k, v in self.arguments.items())
        return f"{self.at:.3f} {self.kind} {details}"


class FaultKind:
    """A kind of fault. Those with a larger ``weight`` are more frequent."""

    name = ""
    weight = 1.0
    # Kinds that were added later have random streams of their own: most old seeds stay unchanged.
    is_late = False
    is_latest = False
    is_of_site = False
    is_impairment = False
    is_of_names = False
    is_of_journal = False

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        raise NotImplementedError

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        raise NotImplementedError


FAULTS: dict[str, FaultKind] = {}


def fault(kind: type[FaultKind]) -> type[FaultKind]:
    assert kind.name
    assert kind.name not in FAULTS
    FAULTS[kind.name] = kind()
    return kind


def seconds(r: Random, low: float, high: float) -> float:
    """Short times are more frequent than long ones."""
    return round(low * (high / low) ** r.random(), 3)


def node_choice(r: Random, cluster: Cluster) -> int | str:
    """A node by id, or by its role at the time of the fault."""
    choices: list[int | str] = [*cluster.nodes, "leader", "leader", "controller"]
    return r.choice(choices)


def find_node(cluster: Cluster, choice: int | str) -> NodeMachine:
    if choice == "controller":
        return cluster.nodes[cluster.active_controller() or 1]
    if choice == "leader":
        for topic in cluster.image().topics_by_name.values():
            for partition in topic.partitions:
                if partition.leader in cluster.nodes:
                    return cluster.nodes[partition.leader]
        return cluster.nodes[1]
    assert isinstance(choice, int)
    return cluster.nodes[choice]


def later(
    cluster: Cluster, delay: float, call: Callable[[Any], None], argument: Any = None
) -> None:
    """Schedule a step of a fault. ``heal`` cancels the step for good, even if new faults follow."""
    heals = cluster.heals

    def unless_healed(_: None) -> None:
        if not cluster.healed and cluster.heals == heals:
            call(argument)

    cluster.scheduler.after(delay, unless_healed)


def put_down(cluster: Cluster, machine: NodeMachine, down: float) -> None:
    machine.down += 1
    later(cluster, down, machine.release)


# -- processes


@fault
class Kill(FaultKind):
    """SIGKILL: the page cache survives."""

    name, weight = "kill", 2.0

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"node": node_choice(r, cluster), "down": seconds(r, 0.05, 8.0)}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])
        put_down(cluster, machine, arguments["down"])
        machine.kill()


@fault
class KillAll(FaultKind):
    """Kill every process, simultaneously or nearly so."""

    name, weight = "kill-all", 0.3

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "spread": r.choice((0.0, 0.05, 0.5)),
            "down": [seconds(r, 0.05, 4.0) for _ in cluster.nodes],
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        def kill(machine: NodeMachine) -> None:
            put_down(cluster, machine, arguments["down"][machine.config.node_id - 1])
            machine.kill()

        for position, machine in enumerate(cluster.nodes.values()):
            later(cluster, position * arguments["spread"], kill, machine)


@fault
class KillInDiskCall(FaultKind):
    """The process, or the machine, dies during a write."""

    name, weight = "kill-in-disk-call", 1.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "calls": int(seconds(r, 1, 60)),
            "power": r.random() < 0.4,
            "down": seconds(r, 0.05, 4.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])

        def die() -> None:
            put_down(cluster, machine, arguments["down"])
            if arguments["power"] and cluster.may_lose_power(machine):
                machine.power_off()
            else:
                machine.kill()

        machine.disk.crash_in, machine.disk.on_crash = arguments["calls"], die


@fault
class PowerLoss(FaultKind):
    """Unsynced writes are lost, some are torn; the peers of its connections are not notified."""

    name, weight = "power", 1.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        every = not cluster.shape.write_caching and r.random() < 0.3
        return {
            "node": "all" if every else node_choice(r, cluster),
            "torn": r.random() < 0.5,
            "down": seconds(r, 0.2, 6.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        choice = arguments["node"]
        machines = list(cluster.nodes.values())
        if choice != "all":
            machines = [find_node(cluster, choice)]
            if not cluster.may_lose_power(machines[0]):
                machines = [cluster.nodes[cluster.shape.power_victim]]
        for machine in machines:
            machine.disk.torn = arguments["torn"]
            put_down(cluster, machine, arguments["down"])
            machine.power_off()


@fault
class Pause(FaultKind):
    """SIGSTOP and SIGCONT."""

    name, weight = "pause", 2.0

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"node": node_choice(r, cluster), "seconds": seconds(r, 0.02, 8.0)}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])
        machine.pause()
        later(cluster, arguments["seconds"], machine.resume)


@fault
class Stutter(FaultKind):
    """A host that gives its process CPU time only now and then."""

    name, weight = "stutter", 0.7

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "pauses": [(seconds(r, 0.005, 0.3), seconds(r, 0.01, 1.0)) for _ in range(8)],
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])
        at = 0.0
        for runs, rests in arguments["pauses"]:
            at += runs
            later(cluster, at, lambda _: machine.pause())
            at += rests
            later(cluster, at, machine.resume)


@fault
class Stop(FaultKind):
    """SIGTERM: a controlled shutdown."""

    name = "stop"

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"node": node_choice(r, cluster), "down": seconds(r, 0.1, 5.0)}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])
        put_down(cluster, machine, arguments["down"])
        machine.stop()


@fault
class RollingRestart(FaultKind):
    name, weight = "rolling-restart", 0.3

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"every": seconds(r, 0.3, 4.0), "down": seconds(r, 0.05, 1.0)}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        def stop(machine: NodeMachine) -> None:
            put_down(cluster, machine, arguments["down"])
            machine.stop()

        for position, machine in enumerate(cluster.nodes.values()):
            later(cluster, position * arguments["every"], stop, machine)


# -- network


def cut_for(
    cluster: Cluster, pairs: list[tuple[str, str]], duration: float, port: int = ANY_PORT
) -> None:
    """Cut these paths, each from the first host to the second, for this many simulated seconds."""
    for source, target in pairs:
        cluster.network.cut(source, target, port)

    def mend(_: None) -> None:
        for source, target in pairs:
            cluster.network.mend(source, target, port)

    later(cluster, duration, mend)


def all_hosts(cluster: Cluster) -> list[str]:
    return [*(m.name for m in cluster.nodes.values()), *cluster.clients]


@fault
class Isolate(FaultKind):
    """A node cannot receive, cannot send, or both."""

    name, weight = "isolate", 1.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "way": r.choice(("both", "both", "in", "out")),
            "clients": r.random() < 0.5,
            "seconds": seconds(r, 0.1, 8.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        name = find_node(cluster, arguments["node"]).name
        others = [m.name for m in cluster.nodes.values() if m.name != name]
        others += list(cluster.clients) if arguments["clients"] else []
        pairs = []
        if arguments["way"] in ("both", "in"):
            pairs += [(other, name) for other in others]
        if arguments["way"] in ("both", "out"):
            pairs += [(name, other) for other in others]
        cut_for(cluster, pairs, arguments["seconds"])


@fault
class CutLinks(FaultKind):
    """Cut some paths between hosts, per direction: partial partitions, rings, bridges."""

    name, weight = "cut-links", 1.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "share": r.choice((0.15, 0.3, 0.5)),
            "two_way": r.random() < 0.5,
            "choice": r.getrandbits(32),
            "seconds": seconds(r, 0.1, 8.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        r, hosts = Random(arguments["choice"]), all_hosts(cluster)
        pairs = []
        for position, source in enumerate(hosts):
            for target in hosts[position + 1 :]:
                ways = [(source, target), (target, source)]
                if arguments["two_way"]:
                    pairs += ways if r.random() < arguments["share"] else []
                else:
                    pairs += [way for way in ways if r.random() < arguments["share"]]
        cut_for(cluster, pairs, arguments["seconds"])


@fault
class Split(FaultKind):
    """Two sides that cannot communicate, each with its own clients."""

    name, weight = "split", 1.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "with_client": r.choice(("work-1", "work-2")),
            "seconds": seconds(r, 0.5, 8.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        side = [find_node(cluster, arguments["node"]).name, arguments["with_client"]]
        others = [host for host in all_hosts(cluster) if host not in side]
        pairs = [p for a in side for b in others for p in ((a, b), (b, a))]
        cut_for(cluster, pairs, arguments["seconds"])


@fault
class Flap(FaultKind):
    """A path that breaks and recovers in quick succession."""

    name, weight = "flap", 0.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "times": r.randint(2, 10),
            "off": seconds(r, 0.02, 0.7),
            "on": seconds(r, 0.02, 0.7),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        name = find_node(cluster, arguments["node"]).name
        others = [m.name for m in cluster.nodes.values() if m.name != name]
        pairs = [p for other in others for p in ((other, name), (name, other))]
        period = arguments["off"] + arguments["on"]
        for number in range(arguments["times"]):
            later(cluster, number * period, lambda _: cut_for(cluster, pairs, arguments["off"]))


@fault
class ResetConnections(FaultKind):
    """Connections break while both ends are alive; or one end is not notified."""

    name, weight = "reset", 2.0

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        hosts = all_hosts(cluster)
        return {
            "between": r.sample(hosts, 2),
            "times": r.randint(1, 6),
            "both": r.random() < 0.7,
            "every": seconds(r, 0.001, 0.5),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        a, b = arguments["between"]

        def reset(_: None) -> None:
            cluster.network.reset_one(a, b, both=arguments["both"])
            if not arguments["both"]:
                cluster.half_open_at = cluster.now

        for number in range(arguments["times"]):
            later(cluster, number * arguments["every"], reset)


@fault
class SlowLink(FaultKind):
    name = "slow-link"

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "between": r.sample(all_hosts(cluster), 2),
            "extra": seconds(r, 0.005, 1.5),
            "seconds": seconds(r, 0.5, 8.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        pair, slow = tuple(arguments["between"]), cluster.network.slow
        slow[pair] = arguments["extra"]
        later(cluster, arguments["seconds"], lambda _: slow.pop(pair, None))
