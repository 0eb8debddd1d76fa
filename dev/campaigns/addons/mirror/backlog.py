"""Memory and speed while a backlog is copied: ``python -m dev.campaigns.addons.mirror.backlog``.

Each backlog is copied between two new clusters of one broker. The mirror's peak memory must not
grow with it. Speeds leave out the start, up to the first record. Needs Linux.
"""

from __future__ import annotations

import argparse
import random
import re
import sys
import time
from functools import partial
from pathlib import Path
from typing import NamedTuple

import psutil

import pegel
from dev.campaigns.addons.mirror import topics
from dev.campaigns.runner import PEGEL, Program, conduct, say
from dev.support.processes import PATIENT
from pegel.testing import ClusterError, LocalCluster

TOPIC, PARTITIONS = "backlog", 6
SETTINGS = topics.SETTINGS | PATIENT
GROWTH_MAX = 1.25


class Figures(NamedTuple):
    """Of the mirror, for one backlog."""

    megabytes_per_second: float
    processor_seconds: float
    peak_megabytes: float

    def __str__(self) -> str:
        return "{:.0f} MB/s, {:.1f} s of processor time, {:.0f} MB of memory".format(*self)


def fill(bootstrap: str, records: int, size: int) -> None:
    values = [random.Random(1).randbytes(size)] * max(1, 4_000_000 // size)
    with pegel.Client(bootstrap) as client:
        client.create_topic(TOPIC, partitions=PARTITIONS)
        for number, done in enumerate(range(0, records, len(values))):
            client.send_many(TOPIC, values[: records - done], partition=number % PARTITIONS)


def arrived(client: pegel.Client) -> int:
    """Offsets in the copy; the markers among them are a small error."""
    if TOPIC not in [topic.name for topic in client.admin.list_topics()]:
        return 0
    partitions = client.admin.describe_topic(TOPIC, offsets=True).partitions
    return sum(partition.end_offset or 0 for partition in partitions)


def measure(program: Program, destination: str, records: int, size: int) -> Figures:
    process = psutil.Process(program.process.pid)
    first = None
    with pegel.Client(destination) as client:
        while (count := arrived(client)) < records:
            program.check_running()
            if count and first is None:
                first = count, time.monotonic(), sum(process.cpu_times()[:2])
            time.sleep(0.1)
    if first is None:
        raise ClusterError("the backlog is too small to be measured")
    status = Path(f"/proc/{process.pid}/status").read_text()
    return Figures(
        (count - first[0]) * size / 1e6 / (time.monotonic() - first[1]),
        sum(process.cpu_times()[:2]) - first[2],
        int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) * 1024 / 1e6,
    )


def campaign(options: argparse.Namespace, folder: Path) -> list[str]:
    size, peaks = options.record_bytes, []
    for megabytes in options.megabytes:
        records = megabytes * 1_000_000 // size
        with LocalCluster(1, settings=SETTINGS) as old, LocalCluster(1, settings=SETTINGS) as new:
            fill(old.bootstrap, records, size)
            route = [f"old={old.bootstrap}", f"new={new.bootstrap}", "--same-names"]
            with Program([*PEGEL, "mirror", "run", *route], folder / "mirror.log") as mirror:
                figures = measure(mirror, new.bootstrap, records, size)
        say(f"{megabytes:,} MB: {figures}")
        peaks.append(figures.peak_megabytes)
    return ["memory grows with the backlog"] if max(peaks) > GROWTH_MAX * peaks[0] else []


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, nargs="+", default=[500, 5000])
    parser.add_argument("--record-bytes", type=int, default=100_000)
    sys.exit(conduct(partial(campaign, parser.parse_args())))
