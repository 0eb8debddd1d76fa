"""Runs ``pegel soak --churn`` on three nodes, each under a memory limit that the kernel enforces.

No node is restarted, so growth shows in all three.
"""

from __future__ import annotations

import argparse
import math
import os
import sys
import time
from contextlib import ExitStack

from dev.campaigns.small_site.host import MB, capped_cluster, peak_memory
from dev.support.command import count
from pegel_bench.soak import report
from pegel_bench.soak.run import Options, Soak

STATUS_EVERY = 30.0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--memory", type=count, default=256, help="limit of each node, in MB")
    parser.add_argument("--partitions", type=count, default=100_000, help="how many to delete")
    parser.add_argument("--minutes", type=count, default=25, help="the least time to take")
    chosen = parser.parse_args()
    if sys.platform != "linux" or os.geteuid():
        parser.error("run this as root on Linux: it creates cgroups")
    told_at = -math.inf
    peaks: dict[int, int] = {}

    def status(text: str) -> None:
        nonlocal told_at
        peaks.update({life.node_id: peak_memory(life.pid) // MB for life in soak.outcome.lives})
        if time.monotonic() - told_at > STATUS_EVERY:
            told_at = time.monotonic()
            print(text, flush=True)

    options = Options(chosen.minutes * 60, restart_every=math.inf, churn=chosen.partitions)
    soak = Soak(options, print, status)
    with ExitStack() as caps:
        outcome = soak.run(capped_cluster(caps, chosen.memory * MB))
    for row in (report.COLUMNS, *report.rows(outcome)):
        print("".join(f"{cell:16}" for cell in row))
    print(f"MB of memory at most, by node: {peaks}")
    print(*outcome.findings, report.summary(outcome), sep="\n")
    return 1 if outcome.findings else 0


if __name__ == "__main__":
    sys.exit(main())
