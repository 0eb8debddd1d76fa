"""Measures the loads of applications with franz-go (the program in ``services``).

`pegel bench end-to-end` can make the same loads, but its Python clients would take most of the
cores that they share with the brokers.
"""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path

from dev.measure.figures.catalogue import Application
from pegel.errors import PegelError
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Bench
from pegel_bench.shared.processes import run_to_end, total_cpu_seconds
from pegel_bench.systems.targets import Target

_SOURCE = Path(__file__).with_name("services")
# Rounds are this much longer than others, so that they include commits, which come every 5 s.
_LONGER = 2


def applications(loads: Mapping[str, Application], bench: Bench, spec: ProduceLoad) -> None:
    """A row for each load. Raises PegelError."""
    with tempfile.TemporaryDirectory() as folder:
        program = f"{folder}/services"
        built = run_to_end(["go", "build", "-buildvcs=false", "-o", program, "."], _SOURCE)
        if built.returncode:
            raise PegelError(f"the load generator cannot be built: {built.stderr.strip()}")
        for target in bench.targets:
            bench.warm(target, ProduceLoad(bootstrap=target.bootstrap, partitions=3))
        for number, target, (name, load) in bench.turns([*loads.items()]):
            bench.watcher.update(f"{target.name}, {name}", "measure", [])
            row = Row(target=target.name, workload="application", case={"load": name}, round=number)
            row.figures = _measure(bench, target, program, load, _LONGER * spec.seconds)
            bench.add(row)


def _measure(
    bench: Bench, target: Target, program: str, load: Application, seconds: float
) -> dict[str, float]:
    os.sync()  # the previous load must not be written back during this one
    with bench.topic(target, load.partitions) as topic, bench.interrupt.at_once():
        options = {
            "bootstrap": target.bootstrap,
            "topic": topic,
            "duration": f"{seconds}s",
            "producers": load.producers,
            "groups": load.groups,
            "members": load.members,
            "rate": load.rate,
            "size": load.record_bytes,
            "linger": f"{load.linger_ms}ms",
            "sessions": load.has_fetch_sessions,
        }
        command = [program, *(f"-{name}={value}" for name, value in options.items())]
        output, cpu_seconds = _run(command, target)
    return figures_in(output, target.name) | {"cores": cpu_seconds / seconds}


def _run(command: list[str], target: Target) -> tuple[str, float]:
    """Return the result, and the brokers' processor time between "begin" and "end"."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            process.stdout.readline()
            before = total_cpu_seconds(target.pids().values())
            process.stdout.readline()
            used = total_cpu_seconds(target.pids().values()) - before
            return process.stdout.read(), used
        finally:
            process.kill()


def figures_in(output: str, system: str) -> dict[str, float]:
    """Raises PegelError: not every record was written and read."""
    if not output:
        raise PegelError(f"{system}: the load generator ended without a result")
    found = json.loads(output)
    if found["failed"] or found["missing"] > 0:
        raise PegelError(
            f"{system}: {found['failed']} writes failed, and {found['missing']} deliveries to "
            "groups are missing"
        )
    return {
        "p50_ms": found["ack p50"],
        "consumed_p50_ms": found["delivery p50"],
        "consumed_p99_ms": found["delivery p99"],
    }
