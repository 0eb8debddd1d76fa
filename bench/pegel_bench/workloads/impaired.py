"""Latencies with acks=all while one broker is slow, or the controllers have no majority."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import replace

import pegel
from pegel.testing import LocalCluster
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.run.bench import Bench
from pegel_bench.systems.stutter import stuttering
from pegel_bench.systems.targets import Target, administer, check_own

NOTHING, NO_MAJORITY, SLOW_BROKER = FAULTS = ("nothing", "no-majority", "slow-broker")
# Seconds of load beside a slow broker before the measurement begins.
SLOW_WARM_UP = 5.0
# Seconds between two checks whether a slow broker has returned.
_RECOVERY_PAUSE = 0.5


def impaired(bench: Bench, spec: ProduceLoad, faults: Sequence[str]) -> None:
    """A row for each fault; the load is an open loop. Raises PegelError, ClusterError.

    The targets need controllers that are not brokers (``Plan.separate_roles``).
    """
    check_own(bench.targets, "this command stops processes")
    spec = replace(spec, driver="raw", acks=-1)
    for target in bench.targets:
        bench.warm(target, replace(spec, bootstrap=target.bootstrap))
    for fault in faults:  # one after another, because a cluster needs time to recover from each
        warm_up = {NO_MAJORITY: 0.0, SLOW_BROKER: SLOW_WARM_UP}.get(fault, spec.warm_up)
        for number, target, _ in bench.turns([fault]):
            _wait_until_none_is_slow(bench, target)
            with bench.topic(target, spec.partitions) as topic, _injected(fault, target, number):
                one = replace(spec, bootstrap=target.bootstrap, topic=topic, warm_up=warm_up)
                bench.add(bench.measure(target, one, {"fault": fault}, "impaired", number))


@contextlib.contextmanager
def _injected(fault: str, target: Target, round_number: int) -> Iterator[None]:
    cluster = target.cluster
    assert cluster is not None
    brokers = [node_id for node_id in sorted(cluster.nodes) if cluster.nodes[node_id].client]
    with contextlib.ExitStack() as stack:
        if fault == SLOW_BROKER:
            stack.enter_context(stuttering(cluster, brokers[-round_number % len(brokers)]))
        elif fault == NO_MAJORITY:
            for controller in sorted(cluster.nodes.keys() - brokers):
                cluster.pause(controller)
                stack.callback(cluster.resume, controller)
        yield


def _wait_until_none_is_slow(bench: Bench, target: Target) -> None:
    """Each round has to find its slow broker itself."""

    async def wait(client: pegel.AsyncClient) -> None:
        while not bench.interrupt.asked:
            if not any(node.slow for node in await client.admin.describe_nodes()):
                return
            await asyncio.sleep(_RECOVERY_PAUSE)

    if isinstance(target.cluster, LocalCluster):
        administer(target, wait)
