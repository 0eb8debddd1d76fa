"""``python -m dev.campaigns.aged``: is a cluster with a long history as good as a new one?"""

from __future__ import annotations

import contextlib
import logging
import shutil
import sys
import tempfile
import time
from collections.abc import Callable

import click
from rich.console import Console

from dev.campaigns.aged import report
from dev.campaigns.aged.building import Cluster, create_topics, write_history
from dev.campaigns.aged.gauges import CompactionGauge, reads_of
from dev.campaigns.aged.history import History
from dev.campaigns.aged.trial import Result, Trial
from pegel.errors import PegelError
from pegel.protocol.build import BUILD
from pegel.runtime.version import NUMBER
from pegel.testing import ClusterError, LocalCluster
from pegel_bench.systems.kafka import KafkaCluster, missing_tools
from pegel_tools.cli.shared.value_types import Directory

# For the full scale: all replicas, and the table once more while it is compacted.
_DISK_BYTES = 14 * 10**9


@click.command()
@click.option(
    "--scale",
    type=click.FloatRange(0.03, 1),
    default=1.0,
    show_default=True,
    help="The size of the history, as a share of the full one.",
)
@click.option("--kafka", is_flag=True, help="Also run Apache Kafka, on the same files.")
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="KEY=VALUE",
    help="A setting for Pegel's brokers; may be repeated.",
)
@click.option(
    "--data-dir",
    type=Directory(),
    help="Keep the data and logs of Pegel's brokers here (must be new or empty).",
)
def aged(scale: float, kafka: bool, settings: tuple[str, ...], data_dir: str | None) -> None:
    """Give three brokers a long history, then kill them under load.

    The history has three nearly full segments of one-record batches, a table of 10 million keys,
    100,000 aborted transactions, a million producer ids, 500,000 offsets and 100 MB of commits.
    The exit code is 1 if anything is lost, duplicated or out of order, if a healthy broker is
    fenced, or if too many bytes are read or written. Times depend on the machine, so they are only
    reported.
    """
    console, began = Console(highlight=False), time.monotonic()

    def say(text: str) -> None:
        console.print(f"{time.monotonic() - began:4.0f} s  {text}", markup=False)

    if any("=" not in setting for setting in settings):
        raise click.BadParameter("write each setting as KEY=VALUE", param_hint="--set")
    if problem := _why_not(scale, kafka):
        raise click.ClickException(problem)
    logging.getLogger("pegel").setLevel(logging.ERROR)  # clients warn about each killed broker
    history = History(scale, int(time.time() * 1000))
    try:
        say(f"Pegel {NUMBER} ({BUILD})")
        own = dict(setting.split("=", 1) for setting in settings)
        results = {report.PEGEL: run(LocalCluster(3, data_dir, own), history, say)}
        if kafka:
            say("Apache Kafka:")
            try:
                results[report.KAFKA] = run(KafkaCluster(3), history, say)
            except (ClusterError, OSError, PegelError) as error:
                say(f"Apache Kafka is left out: {error}")
    except (ClusterError, OSError, PegelError) as error:
        raise click.ClickException(str(error)) from None
    console.print()
    report.show(console, results)
    for finding in results[report.KAFKA].findings if report.KAFKA in results else ():
        console.print(f"Apache Kafka: {finding}", markup=False)
    failures = report.failures(results[report.PEGEL])
    console.print()
    for line in failures or ["nothing lost, duplicated or reordered; no healthy broker fenced"]:
        console.print(line, markup=False)
    sys.exit(1 if failures or (kafka and report.KAFKA not in results) else 0)


def _why_not(scale: float, kafka: bool) -> str:
    if sys.platform != "linux":
        return "this needs Linux, because it finds out from /proc how much the brokers read"
    if kafka and (missing := missing_tools()):
        return f"Apache Kafka needs {' and '.join(missing)}: install that first"
    folder, needed = tempfile.gettempdir(), scale * _DISK_BYTES
    if shutil.disk_usage(folder).free < needed:
        return f"{folder} needs {needed / 1e9:.1f} GB of free space: set TMPDIR, or a lower --scale"
    return ""


def run(cluster: Cluster, history: History, say: Callable[[str], None]) -> Result:
    """Start, age, test and stop a cluster. Raises ClusterError, OSError, PegelError."""
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.stop)
        say("starting three brokers")
        cluster.start()
        stack.callback(cluster.kill_all)  # a clean shutdown would take long
        cluster.kill_all()
        cluster.restart(*cluster.nodes)
        empty_start = min(reads_of(node.pid) for node in cluster.nodes.values())
        create_topics(cluster)
        cluster.kill_all()
        say("writing their history")
        built = write_history(cluster, history)
        say(f"the brokers open it: {built.history_bytes / 1e6:,.0f} MB each, and the table")
        compaction = CompactionGauge(built.table_folder, history.keys + history.updates)
        stack.callback(compaction.stop)
        cluster.restart(*cluster.nodes)
        return Trial(cluster, history, built, compaction, empty_start, say).run()


if __name__ == "__main__":
    aged()
