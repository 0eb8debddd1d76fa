"""Effects on clients and administrators when other programs write and sync on the same disk."""

from __future__ import annotations

import contextlib
import secrets
import statistics
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import replace

from pegel.runtime.processes.own_programs import module_command
from pegel_bench.load.spec import TOPIC_PREFIX, ProduceLoad
from pegel_bench.load.topic_churn import TopicChurn
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Bench
from pegel_bench.shared.processes import signals_held
from pegel_bench.systems.targets import Target


def pressure(bench: Bench, spec: ProduceLoad, programs: Sequence[int], folder: str | None) -> None:
    """A row for each number of other programs; the load is an open loop with acks=all.

    They write to ``folder``, by default to the data directory of a cluster that was started here.

    Raises:
        PegelError.
    """
    for target in bench.targets:
        bench.warm(target, replace(spec, driver="raw", acks=-1, bootstrap=target.bootstrap))
    for number, target, count in bench.turns(programs):
        with bench.topic(target, spec.partitions) as topic:
            one = replace(spec, bootstrap=target.bootstrap, topic=topic, acks=-1, driver="raw")
            bench.add(_measure(bench, target, one, count, folder, number))


def _measure(
    bench: Bench, target: Target, spec: ProduceLoad, programs: int, folder: str | None, number: int
) -> Row:
    where = folder or (str(target.cluster.data_dir) if target.cluster else tempfile.gettempdir())
    prefix = f"{TOPIC_PREFIX}changed-{secrets.token_hex(6)}"
    changes = TopicChurn(target.bootstrap, prefix)
    try:
        with pressed(where, programs), changes:
            row = bench.measure(target, spec, {"other programs": programs}, "pressure", number)
    finally:
        if target.cluster is None:
            for topic in changes.doubtful:
                bench.remove(target, topic, is_created=False)
    row.figures |= {
        "changes": len(changes.seconds),
        "changes_failed": sum(changes.failed.values()),
    }
    if changes.seconds:
        row.figures["change_p50_ms"] = statistics.median(changes.seconds) * 1000
        row.figures["change_max_ms"] = max(changes.seconds) * 1000
    if changes.elections >= 0:
        row.figures["controller_elections"] = changes.elections
    row.notes += [f"topic changes failed {n} times: {why}" for why, n in changes.failed.items()]
    return row


@contextlib.contextmanager
def pressed(folder: str, programs: int) -> Iterator[None]:
    """Run this many programs that write and sync in ``folder``, for the duration of the block."""
    running: list[subprocess.Popen[bytes]] = []
    try:
        for _ in range(programs):
            with signals_held():
                process = subprocess.Popen(
                    module_command("pegel_bench.load.disk_pressure", folder),
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    start_new_session=True,
                )
                running.append(process)
        for process in running:
            assert process.stdout is not None
            process.stdout.readline()
        yield
    finally:
        for process in running:
            assert process.stdin is not None
            assert process.stdout is not None
            process.stdin.close()
            process.wait()
            process.stdout.close()
