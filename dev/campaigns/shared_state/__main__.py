"""Kill, pause and restart nodes while programs use shared state: ``make shared-state``.

With ``--hosts``, each node has a host of its own, whose cables are cut and whose clock jumps.
"""

from __future__ import annotations

import argparse
import asyncio
import sys

from dev.campaigns.shared_state.history import judge
from dev.campaigns.shared_state.run import play
from pegel.testing import LocalCluster
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.lan import why_not


def main() -> int:
    parser = argparse.ArgumentParser(prog="make shared-state", description=__doc__)
    parser.add_argument("--seconds", type=float, default=600.0)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--hosts", action="store_true", help="needs root on Linux")
    given = parser.parse_args()
    if given.hosts and (reason := why_not()):
        parser.error(f"--hosts {reason}")
    with (HostsCluster if given.hosts else LocalCluster)(brokers=3) as cluster:
        programs, faults = asyncio.run(play(cluster, given.seconds, given.seed))
    verdict = judge(programs.history)
    print(
        f"{len(faults)} faults, {len(programs.history):,} reads and writes, {len(programs.tokens)} "
        "owners of one lock"
    )
    for mistake in programs.mistakes:
        print(f"WRONG: {mistake}")
    if not verdict.linearizable:
        print(f"WRONG: not linearizable: {verdict.stuck[0]}, after {verdict.order[-1]}")
    return 0 if verdict.linearizable and not programs.mistakes else 1


if __name__ == "__main__":
    sys.exit(main())
