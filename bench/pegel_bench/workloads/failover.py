"""A leader fails under load: for how long is nothing acknowledged, and is anything lost?"""

from __future__ import annotations

import itertools
import time
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from pegel.testing import ClusterError, LocalCluster
from pegel_bench.demo.timeline import failover as logged_moments
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.spec import ProbeLoad
from pegel_bench.results.result import Row
from pegel_bench.results.rows import to_row
from pegel_bench.run.bench import Bench
from pegel_bench.run.fleet import run_together
from pegel_bench.systems.targets import Target, check_own
from pegel_bench.workloads.throughput import ACKS

_BEFORE = 1.5
_MARGIN = 0.5  # seconds that must be left at the end of the run, to see a gap end
_REPLICAS_WAIT = 60.0
_NAMES = {"raw": "prober", "pegel": "pegel", "librdkafka": "librdkafka"}


def failover(
    bench: Bench,
    spec: ProbeLoad,
    hows: Sequence[str],
    drivers: Sequence[str],
    whoms: Sequence[str] = ("any",),
    acks: Sequence[str] = ("all",),
) -> None:
    """A row for each kind of failure, victim, ack mode and observer; observers run together.

    Victims: ``any`` leader, or one that is also the active ``controller``.

    Raises:
        ClusterError: a target was not started here, so its brokers cannot be killed.
        PegelError.
    """
    check_own(bench.targets, "failover kills brokers")
    cases = [*itertools.product(hows, whoms, acks)]
    for number, target, (how, whom, mode) in bench.turns(cases, warm_up=False):
        observers = [driver for driver in drivers if mode != "0" or driver != "raw"]
        with bench.topic(target, 1, led_by_controller=whom == "controller") as topic:
            of_topic = replace(spec, topic=topic, acks=ACKS[mode])
            for row in _once(
                bench, target, of_topic, how=how, whom=whom, drivers=observers, number=number
            ):
                if list(acks) != ["all"]:  # the default keeps the label of saved results
                    row.case["acks"] = mode
                bench.add(row)


def _once(
    bench: Bench,
    target: Target,
    spec: ProbeLoad,
    how: str,
    whom: str,
    drivers: Sequence[str],
    number: int,
) -> list[Row]:
    cluster = target.cluster
    assert cluster is not None
    # Kafka's session timeout is 9 s, so it takes longer than that to replace a killed leader.
    seconds = spec.seconds if isinstance(cluster, LocalCluster) else max(spec.seconds, 20.0)
    specs = [
        replace(spec, bootstrap=target.bootstrap, driver=driver, worker=i, seconds=seconds)
        for i, driver in enumerate(drivers)
    ]
    leader = _leader(target, spec.topic)
    failure = Failure(target, leader, how)
    began = 0.0

    def watch(phase: str, figures: list[dict[str, Any]]) -> None:
        nonlocal began
        now = time.monotonic()
        if not began and any(f.get("acknowledged") for f in figures):
            began = now
        due = began and now - began >= _BEFORE
        if due and not failure.at and not bench.interrupt.asked:
            failure.happen()
        bench.watcher.update(f"{target.name}, {how} the leader", phase, figures)

    try:
        with bench.watched(specs):
            results = run_together(specs, bench.interrupt, watch)
    finally:
        if not bench.interrupt.asked:  # otherwise all brokers are about to be stopped
            failure.mend()
    rows = []
    # The same for all targets, even if some are observed for longer: three times the observation
    # time would mean three times the risk of a gap that has nothing to do with the failure.
    begins_until = failure.at + spec.seconds - _BEFORE - _MARGIN
    for driver, result in zip(drivers, results, strict=True):
        case = {"how": how, "leader": whom, "client": _NAMES[driver]}
        row = to_row(result, target, case, "failover", number)
        if result.lost and failure.at and spec.client_acks != "all":
            row.ok = not result.doubled
            row.notes.append(f"with acks={spec.acks}, such losses are expected; acks=all has none")
        row.client = driver
        if failure.at:
            end = max(result.watched_until, failure.at)
            gap = longest_gap(result.series, failure.at, end, begins_until)
            row.figures["gap_ms"] = (gap[1] - gap[0]) * 1000
            if gap[1] == end:
                row.lower_bounds.append("gap_ms")
                row.notes.append(
                    "writes had not resumed when the run ended: the gap is a lower bound"
                )
            row.series = [(round((t - failure.at) * 1000, 1), 1.0) for t, _ in result.series]
            row.events = failure.moments(spec.topic, gap[1], is_open=gap[1] == end)
        rows.append(row)
    if not bench.interrupt.asked:
        await_replicas(target, spec.topic)
    return rows


def _leader(target: Target, topic: str) -> int:
    client = BlockingClient(target.bootstrap)
    address = "{}:{}".format(*client.leaders(topic, 1)[0])
    client.close()
    assert target.cluster is not None
    for node_id, node in target.cluster.nodes.items():
        if node.client == address:
            return node_id
    raise ClusterError(f"{address} leads {topic}-0, but is not a node that this command started")


class Failure:
    """The failure of the leader. ``at`` is monotonic time, ``wall_ms`` wall-clock time."""

    def __init__(self, target: Target, node_id: int, how: str) -> None:
        self.target, self.node_id, self.how = target, node_id, how
        self.at = 0.0
        self.wall_ms = 0

    def happen(self) -> None:
        cluster = self.target.cluster
        assert cluster is not None
        self.at, self.wall_ms = time.monotonic(), time.time_ns() // 1_000_000
        if self.how == "kill":
            cluster.kill(self.node_id)
        elif self.how == "stop":
            cluster.pause(self.node_id)
        else:
            cluster.terminate(self.node_id)

    def mend(self) -> None:
        """Bring the broker back."""
        if not self.at or self.target.cluster is None:
            return
        if self.how == "stop":
            self.target.cluster.resume(self.node_id)
        else:
            self.target.cluster.restart(self.node_id)

    def moments(self, topic: str, gap_end: float, *, is_open: bool) -> list[tuple[float, str]]:
        """Events in milliseconds since the failure; taken from the logs if they have them.

        ``is_open``: the run ended at ``gap_end``, but the gap did not.
        """
        found = [(0.0, {"kill": "SIGKILL", "stop": "SIGSTOP", "terminate": "SIGTERM"}[self.how])]
        cluster = self.target.cluster
        if isinstance(cluster, LocalCluster):
            logs = [cluster.log_of(node_id) for node_id in cluster.nodes]
            moments = logged_moments(
                logs,
                topic=topic,
                partition=0,
                broker=self.node_id,
                killed_ms=self.wall_ms,
                acknowledged_ms=None,
            )
            found += [
                (float(m.at_ms - self.wall_ms), m.name) for m in moments[1:4] if m.at_ms is not None
            ]
        what = "nothing up to the end" if is_open else "longest gap ends"
        found.append((round((gap_end - self.at) * 1000, 1), what))
        return found


def longest_gap(
    series: Sequence[tuple[float, float]], at: float, end: float, begins_until: float
) -> tuple[float, float]:
    """Start and end of the longest time without an acknowledgement, around or after ``at``.

    A gap counts in full if it starts before ``begins_until``. If an observer received nothing more,
    its gap counts up to ``end``, when it stopped asking.
    """
    times = sorted(t for t, _ in series) or [at]
    if times[0] > at:  # the observer's first acknowledgement came after the failure
        times.insert(0, at)
    if times[-1] < end:
        times.append(end)
    gaps = [(a, b) for a, b in itertools.pairwise(times) if b >= at and a <= begins_until]
    return max(gaps, key=lambda gap: gap[1] - gap[0], default=(at, at))


def await_replicas(target: Target, topic: str, within: float = _REPLICAS_WAIT) -> None:
    """Wait until the restarted broker is in sync again."""
    client = BlockingClient(target.bootstrap)
    deadline = time.monotonic() + within
    while not client.in_sync(topic) and time.monotonic() < deadline:
        time.sleep(0.1)
    client.close()
