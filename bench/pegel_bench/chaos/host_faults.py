"""Host faults: cables, links, power, disks, addresses, clocks, upgrades.

Written like those in ``faults``, some of which also apply to hosts.
"""

from __future__ import annotations

import time
from functools import partial

from pegel_bench.chaos import faults as shared
from pegel_bench.chaos.health_promise import wait_until_spared
from pegel_bench.chaos.lan import why_not
from pegel_bench.chaos.releases import LATEST, missing
from pegel_bench.chaos.scene import FAULTS, HOST_FAULTS, Scene, fault

__all__ = ["HOST_FAULTS", "shared"]

_NEEDS = why_not()
_host_fault = partial(fault, faults=HOST_FAULTS)
CLOCK_OFF_MS = 600_000
LONG = 8.0
KNOWN_AFTER = 5.0  # seconds until `health` must have noticed a fault

for _name in ("cut-off-from-all", "shatter", "ring", "flapping", "rolling-restart"):
    HOST_FAULTS[_name] = FAULTS[_name]


def _long(scene: Scene) -> float:
    """Seconds of an outage: usually short, sometimes longer than any timeout of the cluster."""
    return scene.random.choice((scene.between(0.5, 3), scene.between(3, 8), scene.between(8, 16)))


def _go_by(scene: Scene, seconds: float) -> None:
    """Let time pass during a fault. If it is long, a second host fails, if `health` says it may."""
    if seconds < LONG or scene.random.random() < 0.5:
        time.sleep(seconds)
    else:
        time.sleep(KNOWN_AFTER)
        scene.lose_another()


def _anybody(scene: Scene) -> int:
    """A host: the leader, the active controller, or any other."""
    return scene.random.choice((scene.leader, scene.controller, scene.follower))()


# -- the network


@_host_fault(_NEEDS)
def pulled_cable(scene: Scene) -> None:
    """The cable of a host is pulled, and plugged in again."""
    host, seconds = _anybody(scene), _long(scene)
    scene.now(f"host {host} without its cable for {seconds:.1f} s")
    scene.hosts.network.unplug(host)
    _go_by(scene, seconds)
    scene.hosts.network.plug(host)


@_host_fault(_NEEDS)
def dead_switch(scene: Scene) -> None:
    """No host reaches anybody, clients included."""
    seconds = scene.between(0.5, 8)
    scene.now(f"the switch is off for {seconds:.1f} s")
    for host in scene.cluster.nodes:
        scene.hosts.network.unplug(host)
    time.sleep(seconds)
    for host in scene.cluster.nodes:
        scene.hosts.network.plug(host)


@_host_fault(_NEEDS)
def cut_link(scene: Scene) -> None:
    """Two hosts do not reach each other; everybody else reaches both."""
    one, other = scene.random.sample(sorted(scene.cluster.nodes), 2)
    seconds = _long(scene)
    scene.now(f"no link between {one} and {other} for {seconds:.1f} s")
    scene.hosts.network.separate([one], [other])
    _go_by(scene, seconds)
    scene.hosts.network.heal()


@_host_fault(_NEEDS)
def cut_one_way(scene: Scene) -> None:
    """What one host sends to another is lost, and nothing else."""
    source, target = scene.random.sample(sorted(scene.cluster.nodes), 2)
    seconds = _long(scene)
    scene.now(f"nothing passes from {source} to {target} for {seconds:.1f} s")
    scene.hosts.network.cut(source, target)
    _go_by(scene, seconds)
    scene.hosts.network.heal()


# -- hosts


@_host_fault(_NEEDS)
def vanished_host(scene: Scene) -> None:
    """A host loses its power, and has it again."""
    host, seconds = _anybody(scene), _long(scene)
    scene.now(f"host {host} without power for {seconds:.1f} s")
    scene.hosts.vanish(host)
    _go_by(scene, seconds)
    scene.hosts.restart(host)


@_host_fault(_NEEDS)
def changed_address(scene: Scene) -> None:
    """A host comes back with another address under its name."""
    host = _anybody(scene)
    scene.now(f"host {host} moves to another address")
    scene.hosts.vanish(host)
    scene.hosts.network.readdress(host)
    scene.wait(0.2, 3)
    scene.hosts.restart(host)


@_host_fault(_NEEDS)
def wrong_clock(scene: Scene) -> None:
    """The clock of a host is ten minutes off for some seconds."""
    host, ahead = _anybody(scene), scene.random.choice((CLOCK_OFF_MS, -CLOCK_OFF_MS))
    scene.now(f"the clock of host {host} is 10 minutes {'ahead' if ahead > 0 else 'behind'}")
    scene.hosts.set_clock(host, ahead)
    _go_by(scene, _long(scene))
    scene.hosts.set_clock(host, 0)


# -- disks


@_host_fault(_NEEDS)
def replaced_disk(scene: Scene) -> None:
    """A host loses its power, and comes back with an empty disk."""
    host = _anybody(scene)
    scene.now(f"host {host} gets an empty disk")
    scene.hosts.vanish(host)
    scene.hosts.wipe(host)
    scene.wait(0.2, 3)
    scene.hosts.restart(host)
    scene.lose_another()


@_host_fault(_NEEDS)
def restored_disk(scene: Scene) -> None:
    """A host comes back with the disk that it had some time ago."""
    host = _anybody(scene)
    scene.cluster.terminate(host)
    copy = scene.hosts.back_up(host)
    scene.cluster.restart(host)
    scene.wait(2, 5)
    scene.now(f"host {host} gets an old copy of its disk")
    scene.hosts.vanish(host)
    scene.hosts.restore(host, copy)
    scene.hosts.restart(host)
    scene.lose_another()


@_host_fault(_NEEDS)
def replaced_disk_and_old_log(scene: Scene) -> None:
    """Of three hosts one comes back with an empty disk, one was away, and the third is gone.

    What was acknowledged meanwhile is on the third alone: the other two may not decide anything.
    """
    away, emptied, knows = scene.random.sample(sorted(scene.cluster.nodes), 3)
    wait_until_spared(scene.hosts, away)
    scene.now(f"host {away} was down, {emptied} gets an empty disk, {knows} is cut off")
    scene.hosts.vanish(away)
    scene.wait(3, 4)
    scene.write_aside()
    scene.hosts.vanish(emptied)
    scene.hosts.wipe(emptied)
    scene.hosts.network.unplug(knows)
    scene.hosts.begin(away, emptied)
    scene.hosts.until_controllers_run(away, emptied)
    scene.wait(3, 5)  # by now they would have made any decision that they can make alone
    scene.hosts.network.plug(knows)
    scene.hosts.await_ready(away, emptied)


# -- upgrades


@_host_fault(_NEEDS or missing(LATEST), begins_with=LATEST)
def rolling_upgrade(scene: Scene) -> None:
    """One node after the other is upgraded from the last release."""
    nodes = sorted(scene.cluster.nodes)
    scene.random.shuffle(nodes)
    scene.now(f"a rolling upgrade from {LATEST}")
    for node_id in nodes:
        scene.hosts.upgrade(node_id)
        scene.wait(0, 1)
