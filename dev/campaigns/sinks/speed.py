"""Compares how fast each loop drains a backlog into SQLite with each client."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from statistics import median

import pegel
from dev.campaigns.runner import Program, say
from dev.campaigns.sinks import loops
from dev.campaigns.sinks.table import PARTITIONS, tally
from pegel.protocol.build import BUILD
from pegel.testing import ClusterError, LocalCluster


def compare_speed(folder: Path, chosen: Sequence[str], records: int, rounds: int) -> list[str]:
    """The clients take turns. The verdict is about the median time from opening to the last row."""
    findings = []
    say(f"Pegel's client: {BUILD}; a ratio above 1 means that it is faster")
    say(f"{'':16}{'records':>8}{'pegel':>8}{'confluent':>11}{'ratio':>7}{'from 1st row':>14}")
    with LocalCluster(brokers=1) as cluster, pegel.Client(cluster.bootstrap) as client:
        for loop in chosen:
            count = records // 5 if loop == "each_record" else records  # a transaction for each
            values = [b"%0100d" % number for number in range(count)]
            client.create_topic(loop, partitions=PARTITIONS)
            client.send_many(loop, values)
            runs: dict[str, list[tuple[float, float]]] = {name: [] for name in loops.CLIENTS}
            for number in range(rounds):
                for name, times in runs.items():
                    path = folder / f"{name}-{loop}-{number}.db"
                    command = loops.command(name, loop, cluster.bootstrap, loop, path)
                    times.append(_drain(command, path, values))
            ours, theirs = (median(last for _, last in times) for times in runs.values())
            flows = [median(last - first for first, last in times) for times in runs.values()]
            ratios = f"{theirs / ours:7.2f}{flows[1] / flows[0]:14.2f}"
            say(f"{loop:16}{count:8}{ours:6.2f} s{theirs:9.2f} s{ratios}")
            if ours > theirs:
                findings.append(f"{loop} is slower with Pegel's client")
    return findings


def _drain(command: Sequence[str], path: Path, values: Sequence[bytes]) -> tuple[float, float]:
    """Return the seconds until the first and the last rows were stored."""
    with Program([*command, str(len(values))], path.with_suffix(".log")) as sink:
        if sink.wait() or tally(path, values).missing:
            raise ClusterError(f"{sink} did not store the backlog:\n{sink.output()[-4000:]}")
    path.unlink()
    first, last = map(float, sink.output().splitlines()[-1].split())
    return first, last
