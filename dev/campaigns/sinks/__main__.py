"""Fills SQLite from a topic, under faults and from a backlog.

The part "recipe" runs the manual's database sink through faults. "events" does so with five loops,
each with Pegel's client and with confluent-kafka. "speed" lets those loops drain a backlog.
"""

from __future__ import annotations

import argparse
import sys
from functools import partial
from pathlib import Path

from dev.campaigns.runner import conduct
from dev.campaigns.sinks.events import check_recipe, compare_losses
from dev.campaigns.sinks.loops import LOOPS
from dev.campaigns.sinks.speed import compare_speed


def campaign(options: argparse.Namespace, folder: Path) -> list[str]:
    findings: list[str] = []
    chosen = options.loop or LOOPS
    if options.only in {None, "recipe"}:
        findings += check_recipe(folder, "database") + check_recipe(folder, "group")
    if options.only in {None, "events"}:
        for loop in chosen:
            findings += compare_losses(folder, loop)
    if options.only in {None, "speed"}:
        findings += compare_speed(folder, chosen, options.records, options.rounds)
    return findings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=["recipe", "events", "speed"], help="run one part")
    parser.add_argument("--loop", choices=LOOPS, action="append", help="default: all")
    parser.add_argument("--records", type=int, default=200_000, help="the size of the backlog")
    parser.add_argument("--rounds", type=int, default=3, help="how often each backlog is drained")
    options = parser.parse_args()
    if options.records < 10_000 or options.rounds < 1:
        parser.error("--records must be at least 10000, and --rounds at least 1")
    return conduct(partial(campaign, options))


if __name__ == "__main__":
    sys.exit(main())
