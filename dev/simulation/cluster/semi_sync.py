"""Clusters with ``async.brokers``: which seeds have them, what operators do, and what must hold.

The usual invariants cover safety, because they hold for every replica that may be elected.
"""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from random import Random

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.faults import FAULTS, Fault, PowerLoss, RollingRestart
from dev.simulation.cluster.workload import FAST, MAIN, PARTITIONS
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel.types import TopicPartition
from pegel_controller.config import async_brokers_of, topic_value
from pegel_controller.config.topic_keys import ASYNC_BROKERS

# All of these seeds have asynchronous brokers, a power cut and a rolling restart.
SEMI_SYNC_SEEDS = range(7 * 10**9, 8 * 10**9)
# Of the ordinary seeds, those with this remainder do. No seed that once found a bug has it.
_ORDINARY, _PERIOD, _REMAINDER = range(100, 4 * 10**9), 19, 7


@dataclass(frozen=True, slots=True)
class SemiSync:
    """The asynchronous brokers of a seed.

    ``distance`` and ``flush`` are their extra delays in seconds. ``is_default``: the nodes' files
    name these brokers for all topics; otherwise an operator does for some topics.
    """

    brokers: tuple[int, ...]
    distance: float
    flush: float
    is_default: bool

    @property
    def setting(self) -> dict[str, str]:
        return {ASYNC_BROKERS: ",".join(map(str, self.brokers))}


def draw_semi_sync(seed: int, nodes: int) -> SemiSync | None:
    if seed not in SEMI_SYNC_SEEDS and (seed not in _ORDINARY or seed % _PERIOD != _REMAINDER):
        return None
    r = Random(f"{seed}-semi-sync")
    brokers = sorted(r.sample(range(1, nodes + 1), r.choice((1, 1, 1, 2))))
    distance, flush = r.choice(((0.015, 0.0), (0.015, 0.0), (0.0, 0.02), (0.03, 0.005), (0.0, 0.0)))
    return SemiSync(tuple(brokers), distance, flush, is_default=r.random() < 0.6)


def slow_down(cluster: Cluster, semi_sync: SemiSync) -> None:
    for machine in (cluster.nodes[n] for n in semi_sync.brokers):
        cluster.network.distances[machine.name] = semi_sync.distance
        machine.disk.flush_seconds = semi_sync.flush


def draw_outages(seed: int, cluster: Cluster, first: float, seconds: float) -> list[Fault]:
    """A power cut and a rolling restart within these seconds, for the ``SEMI_SYNC_SEEDS``."""
    r = Random(f"{seed}-semi-sync-faults")
    return [
        Fault(round(first + seconds * r.random(), 3), name, FAULTS[name].draw(r, cluster))
        for name in (PowerLoss.name, RollingRestart.name)
        if seed in SEMI_SYNC_SEEDS
    ]


async def operate(
    cluster: Cluster, client: pegel.AsyncClient, semi_sync: SemiSync, r: Random
) -> None:
    """Give topics the setting, move replicas, and now and then name another broker or none."""
    admin, topic = client.admin, ConfigResourceType.TOPIC
    unset = [] if semi_sync.is_default else [FAST, MAIN]
    while not cluster.healed:
        try:
            if unset:
                await admin.alter_config(topic, unset[-1], semi_sync.setting, timeout=5.0)
                unset.pop()
                continue
            await asyncio.sleep(5.0 * r.random())
            if r.random() < 0.25:
                other = r.choice(("", *map(str, cluster.nodes)))
                await admin.alter_config(topic, MAIN, {ASYNC_BROKERS: other}, timeout=5.0)
                await asyncio.sleep(r.random())
                unset.append(MAIN)
            else:
                place = TopicPartition(MAIN, r.randrange(PARTITIONS))
                replicas = r.sample(list(cluster.nodes), 3)
                await admin.alter_reassignments({place: replicas}, timeout=5.0)
        except (PegelError, TimeoutError) as error:
            cluster.note(f"the operator of asynchronous brokers: {type(error).__name__}")
            await asyncio.sleep(0.2)


def still_awaited(cluster: Cluster) -> list[str]:
    """Describe each partition in which an asynchronous replica leads or is awaited needlessly."""
    image, settings, found = cluster.image(), cluster.shape.settings, []
    for name, topic in sorted(image.topics_by_name.items()):
        async_brokers = async_brokers_of(image, name, settings)
        minimum = topic_value(image, name, "min.insync.replicas", settings)
        assert isinstance(minimum, int)
        for number, state in enumerate(topic.partitions if async_brokers else ()):
            others = set(state.isr) - async_brokers
            if others and state.leader in async_brokers:
                found.append(f"node {state.leader} leads {name}-{number} instead of {others}")
            elif minimum > 1 and len(state.isr) > max(minimum, len(others)):
                found.append(f"{name}-{number} has the ISR {state.isr}")
    return found
