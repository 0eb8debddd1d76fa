"""Check that no job is lost, and none is given up without a reason: ``make jobs``."""

from __future__ import annotations

import argparse
import shutil
import sys
import tempfile
from collections import Counter
from functools import partial
from pathlib import Path

from dev.campaigns.jobs.campaign import play
from dev.campaigns.jobs.guide import survive_outage

_ORDERS = 50
_SHOWN = 20
say = partial(print, flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(prog="make jobs", description=__doc__)
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=4, help="how often each fault strikes")
    parser.add_argument("--long", type=float, default=150.0, help="seconds that long jobs take")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--outage", type=float, default=60.0, help="seconds; 0 leaves it out")
    given = parser.parse_args()
    folder = Path(tempfile.mkdtemp(prefix="pegel-jobs-"))
    say(f"the workers' logs are in {folder}, and stay there if something goes wrong")
    result = play(folder, given.jobs, given.rounds, given.long, given.seed, say)
    say(", ".join(f"{count} {name}" for name, count in result.faults.items()))
    if problems := result.problems:
        say("\n".join(f"WRONG: {problem}" for problem in problems[:_SHOWN]))
        return 1
    kinds = Counter(job.split()[0] for job in result.dead)
    again = sum(count > 1 for count in result.done.values())
    say(
        f"none of {len(result.jobs)} jobs is lost: {len(result.done)} are done "
        f"({again} more than once), and {len(result.dead)} are dead letters: "
        f"{dict(sorted(kinds.items()))}"
    )
    say(
        "no job ran twice at once in one worker, except for the last attempts at "
        f"{len(result.beside)} jobs whose threads hung; each long job ran once"
    )
    peaks = ", ".join(f"{name} {size // 1_000_000}" for name, size in result.peaks.items())
    say(f"the workers' memory at its peak, in MB: {peaks}")
    if given.outage:
        say(f"the mail service of docs/guides/celery.md is down for {given.outage:g} s …")
        failed = survive_outage(folder, _ORDERS, given.outage)
        say(f"all {_ORDERS} invoices are sent after {failed} failed attempts; no dead letter")
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
