"""Chooses the faults of a seed (swarm testing: with all kinds at once, some would hide others)."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from random import Random

import dev.simulation.cluster.controller_faults
import dev.simulation.cluster.device_faults  # noqa: F401 (registers them)
from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.disk import HANGS
from dev.simulation.cluster.faults import FAULTS, Fault, later
from dev.simulation.cluster.impairments import NoMajority, SlowBroker
from dev.simulation.cluster.journal_faults import AimedPowerLoss
from dev.simulation.cluster.name_faults import StaleName, SwappedAddresses
from dev.simulation.cluster.semi_sync import draw_outages, draw_semi_sync
from dev.simulation.cluster.site_faults import LostMajority, RackFailure

FAULTS_FROM = 2.0  # by then, the cluster is up and its topics exist
FAULTS_FOR = 16.0
LATE_SHARE = 0.4  # of the seeds also have faults of kinds that were added later
LATEST_SHARE = 0.1  # of the seeds also have each fault that was added last
IMPAIRED_SHARE = 0.12  # of the seeds also have each of the impairments
# Seeds with this remainder also have wrong names; no seed that found a bug before has it. All seeds
# from ``WRONG_NAMES_FROM`` on have them too, for campaigns.
NAMES_PERIOD, NAMES_REMAINDER = 29, 9
WRONG_NAMES_FROM = 10**10
# These seeds have the default settings, and power cuts that aim at the journal. So has a share of
# the other seeds with the default settings.
POWER_CUT_SEEDS, POWER_CUT_SHARE = range(4 * 10**9, 5 * 10**9), 0.2
# By a seed's remainder: its fault of several nodes. No seed that once found a bug has these.
SITE_PERIOD = 25
SITE_FAULTS = {22: RackFailure.name, 24: LostMajority.name}
# Beside a lost majority: faults that lose nothing more, and leave the voters alone.
LOSE_NOTHING = frozenset(
    {"cut-controllers", "cut-links", "flap", "isolate", "kill", "pause", "reset", "split", "stop"}
    | {StaleName.name, SwappedAddresses.name}
)


def site_fault(seed: int) -> str | None:
    """The name of the fault of several nodes that this seed has, if any."""
    return SITE_FAULTS.get(seed % SITE_PERIOD)


def draw_shape(seed: int) -> Shape:
    shape = _draw_nodes(seed)
    semi_sync = draw_semi_sync(seed, shape.nodes)
    if semi_sync is None or not semi_sync.is_default:
        return shape
    return replace(shape, settings=shape.settings | semi_sync.setting)


def _draw_nodes(seed: int) -> Shape:
    r = Random(f"{seed}-shape")
    is_caching = 0.3 <= r.random() < 0.65 and seed not in POWER_CUT_SEEDS
    shape = Shape(
        nodes=r.choice((3, 3, 3, 3, 4, 5)),
        write_caching=is_caching,
        lag_ms=r.choice((1_000, 4_000, 10_000)),
        drift=r.choice((0.0, 0.0, 0.02, 0.04)),
        latency=r.choice(((0.00005, 0.0003), (0.0001, 0.002), (0.002, 0.02))),
        power_victim=r.randint(1, 3),
    )
    if site_fault(seed) == RackFailure.name:
        settings = {"replica.replacement.timeout.ms": "1500"}
        return replace(shape, nodes=r.choice((5, 6)), racks=("a", "b", "c"), settings=settings)
    return replace(shape, nodes=3) if site_fault(seed) and r.random() < 0.7 else shape


def draw_faults(seed: int, cluster: Cluster) -> list[Fault]:
    """The faults of a seed, ordered by time."""
    r = Random(f"{seed}-faults")
    names = sorted(
        name
        for name, kind in FAULTS.items()
        if not (kind.is_late or kind.is_latest or kind.is_of_site or kind.is_impairment)
        and not (kind.is_of_names or kind.is_of_journal)
    )
    chosen = r.sample(names, min(r.choice((1, 2, 3, 3, 5, 8)), len(names)))
    weights = [FAULTS[name].weight for name in chosen]
    count = r.choice((1, 3, 6, 10, 16))
    times = sorted(FAULTS_FROM + FAULTS_FOR * r.random() for _ in range(count))
    if r.random() < 0.3:  # close together: the second while the cluster is handling the first
        middle = FAULTS_FROM + FAULTS_FOR * r.random()
        times = sorted(middle + (at - FAULTS_FROM) * 0.15 for at in times)
    faults = []
    for at in times:
        kind = r.choices(chosen, weights)[0]
        faults.append(Fault(round(at, 3), kind, FAULTS[kind].draw(r, cluster)))
    faults += [*_draw_late(seed, cluster), *_draw_latest(seed, cluster)]
    faults += [*_draw_impairments(seed, cluster), *_draw_wrong_names(seed, cluster)]
    faults += _draw_power_cuts(seed, cluster)
    faults += draw_outages(seed, cluster, FAULTS_FROM, FAULTS_FOR)
    return sorted(_with_site_fault(seed, cluster, faults), key=lambda fault: fault.at)


def _with_site_fault(seed: int, cluster: Cluster, faults: list[Fault]) -> list[Fault]:
    name = site_fault(seed)
    if name is None:
        return faults
    if name == LostMajority.name:
        faults = [fault for fault in faults if fault.kind in LOSE_NOTHING]
    r = Random(f"{seed}-site-fault")
    at = round(FAULTS_FROM + FAULTS_FOR / 2 * r.random(), 3)
    return [*faults, Fault(at, name, FAULTS[name].draw(r, cluster))]


def _draw_late(seed: int, cluster: Cluster) -> list[Fault]:
    """For some seeds, a few faults of the kinds that were added later."""
    r = Random(f"{seed}-late-faults")
    if r.random() >= LATE_SHARE:
        return []
    late = sorted(name for name, kind in FAULTS.items() if kind.is_late)
    chosen = r.sample(late, r.randint(1, len(late)))
    faults = []
    for _ in range(r.choice((1, 2, 4))):
        kind = r.choice(chosen)
        at = round(FAULTS_FROM + FAULTS_FOR * r.random(), 3)
        faults.append(Fault(at, kind, FAULTS[kind].draw(r, cluster)))
    return faults


def _draw_latest(seed: int, cluster: Cluster) -> list[Fault]:
    r = Random(f"{seed}-latest-faults")
    if r.random() >= LATEST_SHARE:
        return []
    return [
        Fault(round(FAULTS_FROM + FAULTS_FOR / 2 * r.random(), 3), name, kind.draw(r, cluster))
        for name, kind in sorted(FAULTS.items())
        if kind.is_latest
    ]


def _draw_impairments(seed: int, cluster: Cluster) -> list[Fault]:
    r = Random(f"{seed}-impairments")
    names = [name for name in (NoMajority.name, SlowBroker.name) if r.random() < IMPAIRED_SHARE]
    times = [round(FAULTS_FROM + FAULTS_FOR / 2 * r.random(), 3) for _ in names]
    return [
        Fault(at, name, FAULTS[name].draw(r, cluster))
        for at, name in zip(times, names, strict=True)
    ]


def _draw_power_cuts(seed: int, cluster: Cluster) -> list[Fault]:
    r, name = Random(f"{seed}-power-cuts"), AimedPowerLoss.name
    if seed not in POWER_CUT_SEEDS and (
        cluster.shape.write_caching or r.random() >= POWER_CUT_SHARE
    ):
        return []
    return [
        Fault(round(FAULTS_FROM + FAULTS_FOR * r.random(), 3), name, FAULTS[name].draw(r, cluster))
        for _ in range(r.choice((2, 3, 5)))
    ]


def has_wrong_names(seed: int) -> bool:
    return seed % NAMES_PERIOD == NAMES_REMAINDER or seed >= WRONG_NAMES_FROM


def _draw_wrong_names(seed: int, cluster: Cluster) -> list[Fault]:
    if not has_wrong_names(seed):
        return []
    r = Random(f"{seed}-names")
    names = r.choices((StaleName.name, SwappedAddresses.name), (3, 1), k=r.choice((1, 2, 4)))
    return [
        Fault(round(FAULTS_FROM + FAULTS_FOR * r.random(), 3), name, FAULTS[name].draw(r, cluster))
        for name in names
    ]


def schedule(cluster: Cluster, faults: Sequence[Fault]) -> None:
    def apply(fault: Fault) -> None:
        cluster.note(f"FAULT {fault}")
        FAULTS[fault.kind].apply(cluster, fault.arguments)

    for fault in faults:
        later(cluster, fault.at - cluster.now, apply, fault)


def heal(cluster: Cluster) -> None:
    """End all faults: restore paths and disks, and start everything that is down."""
    cluster.healed = True
    cluster.heals += 1
    cluster.note("HEALED")
    network = cluster.network
    for path in list(network.cuts):
        network.cuts[path] = 1
        network.mend(*path)
    network.slow.clear()
    network.names.correct_all()
    for n, machine in cluster.nodes.items():
        if n in cluster.retired:
            continue
        machine.disk.crash_in, machine.disk.slow, machine.disk.failing = None, 0.0, False
        machine.disk.fault = None
        machine.disk.free()
        if machine.disk.may_be_damaged:
            machine.replace_log_disk()
            cluster.disks_replaced = True
        machine.down = 0
        if machine.paused:  # it has yet to notice which of its connections still work
            cluster.half_open_at = cluster.now
        machine.held = 1
        machine.resume()
        machine.start_if_wanted()


BREAKAGES = ("dead", "hung", "cut off", "deaf", "dumb", "disk hangs", "crashes again and again")


def break_for_ever(cluster: Cluster, n: int, way: str) -> None:
    """Break node ``n`` permanently; the others must continue without it."""
    cluster.note(f"BROKEN node {n}: {way}")
    machine = cluster.nodes[n]
    others = [m.name for m in cluster.nodes.values() if m is not machine]
    others += [f"work-{i}" for i in (1, 2)] + ["final"]

    def crash(_: None) -> None:
        machine.kill()
        cluster.scheduler.after(0.7, machine.start_if_wanted)
        cluster.scheduler.after(1.5, crash)

    if way == "dead":
        machine.down = 1
        machine.kill()
    elif way == "hung":
        machine.pause()
    elif way == "disk hangs":
        machine.disk.slow = HANGS
    elif way == "crashes again and again":
        crash(None)
    for other in others:
        if way in {"cut off", "deaf"}:
            cluster.network.cut(other, machine.name)
        if way in {"cut off", "dumb"}:
            cluster.network.cut(machine.name, other)
