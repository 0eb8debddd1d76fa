"""Measures the bytes that reach the device of a node with little to do. Needs root on Linux.

Each case has one node, on ext4 on a loop device of its own. The cases run at the same time.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import cycle
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import pegel
from dev.campaigns.small_site.host import MB, small_disk
from dev.support.command import count
from pegel.testing import LocalCluster

RECORD_BYTES = 100
WARM_UP_SECONDS = 60
# Linux writes changed pages back after this long by default. This machine may wait longer.
WRITEBACK_SECONDS = 30
_SECTOR_BYTES = 512


class Case(NamedTuple):
    records_per_second: int
    partitions: int
    syncs: bool


CASES = [
    Case(rate, partitions, syncs)
    for rate, partitions in ((0, 10), (1, 1), (1, 10), (10, 10))
    for syncs in (False, True)
]


def _written_bytes(path: Path) -> int:
    device = path.stat().st_dev
    fields = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text().split()
    return int(fields[6]) * _SECTOR_BYTES


def _trickle(client: pegel.Client, case: Case, disk: Path, seconds: int) -> None:
    began, partitions = time.monotonic(), cycle(range(case.partitions))
    for second in range(1, seconds + 1):
        for _ in range(case.records_per_second):
            client.send("readings", os.urandom(RECORD_BYTES), partition=next(partitions))
        if second % WRITEBACK_SECONDS == 0:
            subprocess.run(["sync", "--file-system", disk], check=True)
        time.sleep(max(0.0, began + second - time.monotonic()))


def megabytes_per_hour(seconds: int, case: Case) -> float:
    settings = {} if case.syncs else {"write.caching": "true"}
    with (
        TemporaryDirectory() as home,
        small_disk(Path(home), 2000 * MB) as disk,
        LocalCluster(brokers=1, data_dir=disk / "data", settings=settings) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        # Otherwise ext4 would fill the new file system's inode tables during the measurement.
        subprocess.run(["mount", "-o", "remount,noinit_itable", disk], check=True)
        client.create_topic("readings", partitions=case.partitions)
        _trickle(client, case, disk, WARM_UP_SECONDS)
        before, began = _written_bytes(disk), time.monotonic()
        _trickle(client, case, disk, seconds)
        return (_written_bytes(disk) - before) / MB * 3600 / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=count, default=10)
    chosen = parser.parse_args()
    if sys.platform != "linux" or os.geteuid():
        parser.error("run this as root on Linux: it mounts file systems")
    with ThreadPoolExecutor(len(CASES)) as threads:
        found = threads.map(partial(megabytes_per_hour, chosen.minutes * 60), CASES)
        for case, megabytes in zip(CASES, found, strict=True):
            print(f"{case}: {megabytes:,.1f} MB an hour", flush=True)


if __name__ == "__main__":
    main()
