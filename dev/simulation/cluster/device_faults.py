"""Disk and clock faults; see ``faults``."""

from __future__ import annotations

from random import Random

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.faults import (
    Arguments,
    FaultKind,
    fault,
    find_node,
    later,
    node_choice,
    put_down,
    seconds,
)
from dev.simulation.cluster.machine import DATA, LOGS, NodeMachine

RAFT = f"{DATA}/raft/"


@fault
class SlowDisk(FaultKind):
    name, weight = "slow-disk", 1.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "extra": seconds(r, 0.01, 3.0),
            "seconds": seconds(r, 0.5, 8.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        disk = find_node(cluster, arguments["node"]).disk
        disk.slow = arguments["extra"]

        def end(_: None) -> None:
            disk.slow = 0.0

        later(cluster, arguments["seconds"], end)


@fault
class FullDisk(FaultKind):
    name, weight = "full-disk", 0.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "room": int(seconds(r, 1, 5_000)),
            "seconds": seconds(r, 0.5, 5.0),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        disk = find_node(cluster, arguments["node"]).disk
        disk.fill(arguments["room"])
        later(cluster, arguments["seconds"], lambda _: disk.free())


@fault
class FailingSync(FaultKind):
    """fsync fails with EIO; afterwards the pages count as clean, as on Linux."""

    name, weight = "failing-sync", 0.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"node": node_choice(r, cluster), "seconds": seconds(r, 0.01, 2.0)}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        disk = find_node(cluster, arguments["node"]).disk
        disk.failing = True

        def end(_: None) -> None:
            disk.failing = False

        later(cluster, arguments["seconds"], end)


class _Damage(FaultKind):
    """Affects only the node that may lose data, as only fewer than min.insync.replicas may."""

    weight = 0.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"times": r.choice((1, 1, 3)), "restart": r.choice(("", "kill", "stop"))}

    def damage(self, cluster: Cluster, machine: NodeMachine) -> str | None:
        raise NotImplementedError

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = cluster.nodes[cluster.shape.power_victim]
        for _ in range(arguments["times"]):
            cluster.note(f"{machine.name} damage: {self.damage(cluster, machine)}")
        if arguments["restart"] == "kill":
            put_down(cluster, machine, 0.1)
            machine.kill()
        elif arguments["restart"] == "stop":
            put_down(cluster, machine, 0.1)
            machine.stop()


@fault
class BitFlip(_Damage):
    """Random bits flip in files below the log directory."""

    name = "bit-flip"

    def damage(self, cluster: Cluster, machine: NodeMachine) -> str | None:
        return machine.disk.flip_bit(f"{LOGS}/")


@fault
class MisdirectedWrite(_Damage):
    """Data written to one file ends up in another, and is zeros in its own."""

    name = "misdirected-write"

    def damage(self, cluster: Cluster, machine: NodeMachine) -> str | None:
        return machine.disk.misdirect(f"{LOGS}/")


@fault
class LostDisk(FaultKind):
    """The whole disk is replaced by an empty one: records, metadata log, and votes are lost.

    Affects only the node that may lose data, and only while the other voters are a majority.
    """

    name, weight, is_late = "lost-disk", 1.0, True

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {"seconds": seconds(r, 0.1, 6.0)}

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = cluster.nodes[cluster.shape.power_victim]
        if _may_lose_its_disk(cluster, machine):
            put_down(cluster, machine, arguments["seconds"])
            machine.replace_disk()


def _may_lose_its_disk(cluster: Cluster, machine: NodeMachine) -> bool:
    victim = machine.config.node_id
    if any(victim in voters and len(voters) < 3 for voters in cluster.known_voters()):
        cluster.note(f"the disk of node {victim} is needed")
        return False
    cluster.disks_replaced = True
    return True


@fault
class RestoredDisk(FaultKind):
    """A node gets back the records that it had before its last start.

    Its metadata log is lost: an old copy could vote with what it has, if nobody knows that it lacks
    something.
    """

    name, is_latest = "restored-disk", True

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "clean": r.random() < 0.7,  # whether the broker was stopped before it was copied
            "age": seconds(r, 1.0, 8.0),
            "seconds": seconds(r, 0.1, 4.0),
            # For how long the others are down, so that the copy might lead.
            "others": r.choice((0.0, seconds(r, 0.1, 6.0))),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = cluster.nodes[cluster.shape.power_victim]

        def copy(_: None) -> None:
            machine.kill()  # if it has not ended by itself
            if not machine.disk.may_be_damaged:
                later(cluster, arguments["age"], restore, machine.copy_disk())

        def restore(files: dict[str, bytes]) -> None:
            if _may_lose_its_disk(cluster, machine):
                put_down(cluster, machine, arguments["seconds"])
                machine.restore_disk({p: d for p, d in files.items() if not p.startswith(RAFT)})
                for other in cluster.nodes.values():
                    if arguments["others"] and other is not machine:
                        put_down(cluster, other, arguments["others"])
                        other.kill()

        put_down(cluster, machine, 1.5)
        if arguments["clean"]:
            machine.stop()
        else:
            machine.kill()
        later(cluster, 1.4, copy)


@fault
class WallClockJump(FaultKind):
    name, weight = "clock-jump", 0.5

    def draw(self, r: Random, cluster: Cluster) -> Arguments:
        return {
            "node": node_choice(r, cluster),
            "ms": r.choice((-1, 1)) * int(seconds(r, 10, 7_200_000)),
        }

    def apply(self, cluster: Cluster, arguments: Arguments) -> None:
        machine = find_node(cluster, arguments["node"])
        machine.clock.wall_offset_ms += arguments["ms"]
