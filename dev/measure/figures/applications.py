"""Measures the loads of applications with franz-go (the program in ``services``).

`pegel bench end-to-end` can make the same loads, but its Python clients would take most of the
cores that they share with the brokers.
"""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from functools import partial
from pathlib import Path

from dev.measure.figures.catalogue import APPLICATIONS, Application
from pegel.errors import PegelError
from pegel_bench.bench import Bench
from pegel_bench.kafka import KafkaCluster
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.processes import run_to_end, total_cpu_seconds
from pegel_bench.result import Row
from pegel_bench.targets import Target
from pegel_bench.warming import STEP_SECONDS, warm_until_steady

_SOURCE = Path(__file__).with_name("services")
_WARMING_LOAD = APPLICATIONS["services"]
# Rounds are this much longer than others, so that they include commits, which come every 5 s.
_LONGER = 2


def applications(bench: Bench, spec: ProduceLoad) -> None:
    """A row for each load. Raises PegelError."""
    with tempfile.TemporaryDirectory() as folder:
        program = f"{folder}/services"
        built = run_to_end(["go", "build", "-buildvcs=false", "-o", program, "."], _SOURCE)
        if built.returncode:
            raise PegelError(f"the load generator cannot be built: {built.stderr.strip()}")
        for target in bench.targets:
            if bench.setup["first_warm_up"]:
                _warm(bench, target, program)
        for name, load in APPLICATIONS.items():
            for number, target in bench.turns():
                bench.watcher.update(f"{target.name}, {name}", "measure", [])
                row = Row(
                    target=target.name, workload="application", case={"load": name}, round=number
                )
                row.figures = _measure(bench, target, program, load, _LONGER * spec.seconds)
                bench.add(row)


def _warm(bench: Bench, target: Target, program: str) -> None:
    """These loads have fixed rates, so what rises is the rate for each core of the brokers."""
    bench.warm(target, ProduceLoad(bootstrap=target.bootstrap, topic="", partitions=3))
    bench.watcher.say(f"{target.name}: warm-up with producers and groups")
    measure = partial(_measure, bench, target, program, _WARMING_LOAD, STEP_SECONDS)
    if isinstance(target.cluster, KafkaCluster):
        for load in APPLICATIONS.values():  # each runs other code, which the JVMs have to compile
            _measure(bench, target, program, load, _LONGER * STEP_SECONDS)
        target.is_steady &= warm_until_steady(lambda: _WARMING_LOAD.rate / measure()["cores"])
    else:
        measure()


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
    return {"consumed_p50_ms": found["delivery p50"], "consumed_p99_ms": found["delivery p99"]}
