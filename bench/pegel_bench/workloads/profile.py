"""Where a produce request costs processor time, on its leader and on its followers."""

from __future__ import annotations

import os
import signal
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pegel
from pegel.errors import PegelError
from pegel.testing import LocalCluster
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.load.values import Values
from pegel_bench.load.wire import prepare
from pegel_bench.probes.profiles import Profile
from pegel_bench.probes.sampled import FILE, THREADS
from pegel_bench.run.fleet import Interrupt, run_workers
from pegel_bench.shared.processes import total_cpu_seconds
from pegel_bench.workloads.bare import bare
from pegel_bench.workloads.throughput import ACKS

_WARM_UP = 1.0
# Reusing memory that a deleted file has freed is cheaper than getting new memory: this makes it
# available in each mode.
_REMOVED_AFTER = {"file.delete.delay.ms": "100"}
_REMOVAL_WAIT = 1.0
_TELL_TIMEOUT = 30.0
Stacks = Counter[tuple[str, ...]]


class SampledCluster(LocalCluster):
    """Its nodes count their stacks after they have been restarted."""

    _node_module = "pegel_bench.probes.sampled"


def profile(acks: Sequence[str], load: ProduceLoad, say: Callable[[str], None]) -> list[Profile]:
    """Run ``load`` on a new cluster of three brokers.

    Raises:
        ClusterError, PegelError.
    """
    found: list[Profile] = []
    with Interrupt() as interrupt:
        with interrupt.at_once():
            say("starting three brokers")
            cluster = SampledCluster()
            cluster.skips_syncs = False
        with cluster:
            for node_id in cluster.nodes:
                cluster.terminate(node_id)
                cluster.restart(node_id)
            say("the bytes alone")
            least = dict(zip(("leader", "followers"), _least(load, cluster), strict=True))
            for mode in acks:
                say(f"acks={mode}")
                topic = f"profile-{mode}"
                with pegel.Client(cluster.bootstrap) as client:
                    client.admin.create_topic(
                        topic, partitions=1, replication=3, config=_REMOVED_AFTER
                    )
                leader = cluster.leader_of(topic, 0)
                spec = replace(
                    load,
                    bootstrap=cluster.bootstrap,
                    topic=topic,
                    acks=ACKS[mode],
                    warm_up=0.0,
                    seconds=_WARM_UP,
                    verify=False,
                )
                run_workers(spec, 1, interrupt, lambda *_: None)
                _collect_stacks(cluster)
                pids = {n: node.pid for n, node in cluster.nodes.items()}
                before = {n: total_cpu_seconds([pid]) for n, pid in pids.items()}
                spec.seconds = load.seconds
                requests = run_workers(spec, 1, interrupt, lambda *_: None).requests
                spent = {n: total_cpu_seconds([pid]) - before[n] for n, pid in pids.items()}
                stacks = _collect_stacks(cluster)
                with pegel.Client(cluster.bootstrap) as client:
                    client.admin.delete_topic(topic)
                time.sleep(_REMOVAL_WAIT)
                for role in ("leader", "followers"):
                    costs: Counter[tuple[str, ...]] = Counter()
                    for n in pids:
                        if (n == leader) == (role == "leader"):
                            share = spent[n] * 1e6 / max(1, requests * stacks[n].total())
                            for stack, count in stacks[n].items():
                                costs[stack] += count * share  # type: ignore[assignment]
                    found.append(Profile(mode, role, dict(costs), least[role]))
    return found


def _least(load: ProduceLoad, cluster: LocalCluster) -> tuple[float, float]:
    request = prepare(replace(load, topic="profile", acks=-1), 0, Values(load))[0]
    return bare(sum(map(len, request.frame(0))), str(cluster.data_dir))


def _collect_stacks(cluster: LocalCluster) -> dict[int, Stacks]:
    """What each node has counted since the previous call."""
    taken: dict[int, Stacks] = {}
    for n, node in cluster.nodes.items():
        path = node.data_dir / FILE
        path.unlink(missing_ok=True)
        os.kill(node.pid, signal.SIGUSR2)
        deadline = time.monotonic() + _TELL_TIMEOUT
        while not path.exists():
            if time.monotonic() > deadline:
                raise PegelError(f"node {n} did not write its stacks within {_TELL_TIMEOUT:g} s")
            time.sleep(0.01)
        taken[n] = read_stacks(path)
    return taken


def read_stacks(path: Path) -> Stacks:
    """Excludes the frames below the event loop, which are the same in all stacks."""
    stacks: Stacks = Counter()
    for line in path.read_text().splitlines():
        names, _, count = line.rpartition(" ")
        stacks[tuple(names.split(";"))] += int(count)
    threads = stacks.pop((THREADS,), 0)
    common = 0
    if len(stacks) > 1:
        for names_at in zip(*stacks, strict=False):
            if len(set(names_at)) > 1:
                break
            common += 1
    found = Counter({stack[common:]: count for stack, count in stacks.items()})
    if threads:
        found[THREADS,] = threads
    return found
