"""Check that no job is lost, and none is given up without a reason: ``make tool NAME=jobs``."""

from __future__ import annotations

import argparse
import sys
from collections import Counter
from functools import partial
from pathlib import Path

from dev.campaigns.addons.queues.campaign import play
from dev.campaigns.addons.queues.guide import survive_outage
from dev.campaigns.runner import conduct, say

_ORDERS = 50


def campaign(options: argparse.Namespace, folder: Path) -> list[str]:
    result = play(folder, options.jobs, options.rounds, options.long, options.seed)
    say(", ".join(f"{count} {name}" for name, count in result.faults.items()))
    if problems := result.problems:
        return problems
    kinds = Counter(job.split()[0] for job in result.dead)
    again = sum(count > 1 for count in result.done.values())
    say(
        f"none of {len(result.jobs)} jobs is lost: {len(result.done)} are done "
        f"({again} more than once), and {len(result.dead)} are dead letters: "
        f"{dict(sorted(kinds.items()))}"
    )
    say("no job ran twice at once in one worker, and each long job ran once")
    peaks = ", ".join(f"{name} {size // 1_000_000}" for name, size in result.peaks.items())
    say(f"the workers' memory at its peak, in MB: {peaks}")
    if options.outage:
        say(f"the mail service of docs/guides/celery.md is down for {options.outage:g} s …")
        failed = survive_outage(folder, _ORDERS, options.outage)
        say(f"all {_ORDERS} invoices are sent after {failed} failed attempts; no dead letter")
    return []


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="make tool NAME=jobs", description=__doc__)
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=4, help="how often each fault strikes")
    parser.add_argument("--long", type=float, default=150.0, help="seconds that long jobs take")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--outage", type=float, default=60.0, help="seconds; 0 leaves it out")
    sys.exit(conduct(partial(campaign, parser.parse_args())))
