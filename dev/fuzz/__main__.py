"""Send malformed frames for a while; prints a line of figures, or how to repeat a failure.

``python -m dev.fuzz --seconds 60 [--target broker] [--seed 0]``: each seed is one life of a
target. If Atheris is installed and there are at least 60 seconds, half of them are for
coverage-guided inputs. Without a target, the C kernel is then fuzzed for a quarter of that time.
"""

from __future__ import annotations

import argparse
import itertools
import os
import sys
import time

from dev.fuzz import guided, kernel
from dev.fuzz.campaign import FRAMES_OF_A_LIFE, Figures
from dev.fuzz.lives import Turn, lives
from dev.fuzz.targets import TARGETS
from dev.support.command import Interruptible, count

# How often each target is chosen.
TURNS = ("broker", "controller", "broker", "client", "broker", "http", "controller", "client")


def frames_of(text: str) -> range:
    """``FIRST-LAST``. Raises ValueError."""
    first, _, last = text.partition("-")
    return range(int(first), int(last or first) + 1)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dev.fuzz", description=__doc__)
    parser.add_argument("--seconds", type=float, default=60.0)
    parser.add_argument("--lives", type=count, help="maximum number of lives; turns guidance off")
    parser.add_argument("--target", choices=sorted(TARGETS), default=None)
    parser.add_argument("--seed", type=int, default=0, help="first seed")
    parser.add_argument(
        "--frames", type=frames_of, metavar="FIRST-LAST", help="send only these frames"
    )
    parser.add_argument("--processes", type=count, default=os.cpu_count() or 1)
    parser.add_argument("--unguided", action="store_true", help="do not use Atheris")
    options = parser.parse_args()
    targets = tuple(t for t in guided.TARGETS if options.target in {None, t})
    seconds, share = options.seconds, 0.0
    if targets and options.lives is None and not options.unguided and guided.is_there():
        share = seconds / 2 if seconds / 2 >= guided.SECONDS_MIN else 0.0
        if not share:
            print(
                f"not guided by coverage, which needs at least --seconds {2 * guided.SECONDS_MIN:g}"
            )
    work = Interruptible()
    failed = unguided(options, seconds - share, work)
    if share and not work.interrupted:
        with work:
            for figures in guided.run_some(targets, share):
                failed += bool(figures.failure)
                print(figures, flush=True)
    if options.target is None and options.lives is None and not work.interrupted:
        with work:
            failed += bool(kernel.run_sanitized(seconds / 4, options.seed))
    return work.exit_code(failed)


def unguided(options: argparse.Namespace, seconds: float, work: Interruptible) -> int:
    """Runs lives until the time is up, one fails, or Ctrl-C; returns the number of failures."""
    total, failed, started = Figures(), 0, time.perf_counter()
    names = itertools.cycle((options.target,) if options.target else TURNS)
    turns = itertools.islice(
        (Turn(name, options.seed + n, options.frames) for n, name in enumerate(names)),
        options.lives,
    )

    def goes_on(_turn: Turn) -> bool:
        return not failed and time.perf_counter() - started < seconds

    with work:
        for lived in lives(itertools.takewhile(goes_on, turns), options.processes):
            if lived.figures is None:
                failed += 1
                print(f"{lived.turn.target} {lived.turn.seed}: {lived.failure}", flush=True)
            else:
                total.add(lived.figures)
    took = time.perf_counter() - started
    line = f"{failed} failures: {total}; {took:.0f} s, {FRAMES_OF_A_LIFE:,} frames a life"
    print(work.told(line), flush=True)
    return failed


if __name__ == "__main__":
    sys.exit(main())
