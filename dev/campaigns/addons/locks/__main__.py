"""Kill, pause and restart nodes while programs use shared state.

With ``--hosts``, each node has a host of its own, whose cables are cut and whose clock jumps.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
from functools import partial
from pathlib import Path

from dev.campaigns.addons.locks.run import play
from dev.campaigns.runner import conduct, say
from dev.support.linearizability import NEVER
from dev.support.shared_values import judge
from pegel.testing import LocalCluster
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.lan import why_not


def campaign(options: argparse.Namespace, _folder: Path) -> list[str]:
    with (HostsCluster if options.hosts else LocalCluster)(brokers=3) as cluster:
        programs, _ = asyncio.run(play(cluster, options.seconds, options.seed))
    say(f"{len(programs.history):,} reads and writes, {len(programs.tokens)} owners of one lock")
    findings = list(programs.mistakes)
    verdict = judge(programs.history)
    if not verdict.linearizable:
        after = f", after {verdict.order[-1]}" if verdict.order else ""
        findings.insert(0, f"not linearizable: {verdict.stuck[0]}{after}")
    if not any(one.input is not None and one.returned < NEVER for one in programs.history):
        findings.append("no write was acknowledged")
    if not programs.tokens:
        findings.append("no program has acquired the lock")
    return findings


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m dev shared-state", description=__doc__)
    parser.add_argument("--seconds", type=float, default=600.0)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--hosts", action="store_true", help="needs root on Linux")
    given = parser.parse_args()
    if given.hosts and (reason := why_not()):
        parser.error(f"--hosts {reason}")
    sys.exit(conduct(partial(campaign, given)))
