"""Kill and pause ten copies of a program like cron at random: ``make one-of-many``."""

from __future__ import annotations

import argparse
import random
import sys
import time

from dev.campaigns.one_of_many.copies import Copies
from dev.campaigns.one_of_many.journal import judge
from dev.campaigns.one_of_many.worker import TTL
from pegel.testing import LocalCluster

# Seconds between two faults, and how long a copy is paused: often longer than its session lasts.
_CALM = 1.0
_PAUSE = (0.2 * TTL, 3 * TTL)


def play(copies: Copies, seconds: float, rng: random.Random) -> tuple[int, int]:
    """Every other fault hits the owner. Returns how many copies were killed and paused."""
    ends = time.monotonic() + seconds
    paused: dict[int, float] = {}
    killed = pauses = 0
    while time.monotonic() < ends or paused:
        for pid in [pid for pid, until in paused.items() if until <= time.monotonic()]:
            copies.resume(pid)
            del paused[pid]
        time.sleep(rng.uniform(0, 2 * _CALM))
        copies.check_running()
        owner = copies.owner() if rng.random() < 0.5 else None
        pid = owner or rng.choice(sorted(copies.running))
        if pid in paused or time.monotonic() >= ends:
            continue
        if rng.random() < 0.5:
            copies.kill(pid)
            killed += 1
        else:
            copies.pause(pid)
            paused[pid] = time.monotonic() + rng.uniform(*_PAUSE)
            pauses += 1
    return killed, pauses


def main() -> int:
    parser = argparse.ArgumentParser(prog="make one-of-many", description=__doc__)
    parser.add_argument("--seconds", type=float, default=600.0)
    parser.add_argument("--copies", type=int, default=10)
    parser.add_argument("--seed", type=int, default=0)
    given = parser.parse_args()
    with LocalCluster(brokers=3) as cluster, Copies(cluster, given.copies) as copies:
        killed, paused = play(copies, given.seconds, random.Random(given.seed))
        written = copies.written()
        late = copies.count(b"refused")
    print(f"{killed} copies killed, {paused} paused")
    try:
        verdict = judge(written)
    except AssertionError as error:
        print(f"WRONG: {error}")
        return 1
    print(
        f"{verdict.runs} runs by {verdict.owners} owners, never two at once; {verdict.taken_up} "
        f"were cut short and taken up by another; {late} late writes, all refused"
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
