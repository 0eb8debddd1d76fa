"""Kill and pause ten copies of a program like cron at random: two must never run at once."""

from __future__ import annotations

import argparse
import sys
from functools import partial
from pathlib import Path
from random import Random

from dev.campaigns.one_of_many.copies import running_copies
from dev.campaigns.one_of_many.journal import judge
from dev.campaigns.one_of_many.worker import TTL
from dev.campaigns.runner import Fault, Program, conduct, disturb, say
from pegel.testing import LocalCluster


def campaign(options: argparse.Namespace, folder: Path) -> list[str]:
    rng = Random(options.seed)
    faults = [
        Fault("kill", Program.kill, Program.start, lambda: 0.0),
        # A pause is often longer than the copy's session.
        Fault("pause", Program.pause, Program.resume, partial(rng.uniform, 0.2 * TTL, 3 * TTL)),
    ]
    with (
        LocalCluster(brokers=3) as cluster,
        running_copies(cluster, options.copies, folder) as copies,
    ):

        def choose_victim() -> Program:
            """Every other fault hits the owner."""
            copies.check_running()
            owner = copies.owner() if rng.random() < 0.5 else None
            return owner or rng.choice(copies.programs)

        disturb(faults, choose_victim, options.seconds, rng, calm=1.0, overlap=True)
        acknowledged = copies.acknowledged()  # first, because the copies are still writing
        written = copies.written()
    if lost := sorted(set(acknowledged) - set(written)):
        return [f"{len(lost)} acknowledged records are lost, the first is {lost[0]}"]
    try:
        verdict = judge(written)
    except AssertionError as error:
        return [str(error)]
    if not verdict.runs:
        return ["no copy has completed a run"]
    if not acknowledged:
        return ["no copy has reported an acknowledgement"]
    say(
        f"{verdict.runs} runs by {verdict.owners} owners, never two at once; {verdict.taken_up} "
        f"were cut short and taken up by another; {copies.count('refused')} late writes refused"
    )
    return []


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="python -m dev one-of-many", description=__doc__)
    parser.add_argument("--seconds", type=float, default=600.0)
    parser.add_argument("--copies", type=int, default=10)
    parser.add_argument("--seed", type=int, default=0)
    sys.exit(conduct(partial(campaign, parser.parse_args())))
