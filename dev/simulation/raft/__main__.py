"""Simulate many histories of the Raft core; prints a line of figures, or how to repeat a failure.

``python -m dev.simulation.raft --seeds 10000 [--first 0] [--without lost,crash] [--digest]``
"""

from __future__ import annotations

import argparse
import multiprocessing
import sys
import time
from collections import Counter
from collections.abc import Sequence
from functools import partial

from dev.simulation.raft.faults import CHOICES, LOST_DISK
from dev.simulation.raft.simulator import run
from dev.support.command import Interruptible, count, ignore_interrupts

CHUNK = 10  # seeds that a process runs at a time, whose results are lost on an interrupt


def again(seed: int, without: Sequence[str] = ()) -> str:
    """The command that repeats one history."""
    taken_out = f" --without {','.join(without)}" if without else ""
    return f"python -m dev.simulation.raft --seeds 1 --first {seed}{taken_out}"


def fails(seed: int, without: Sequence[str]) -> str | None:
    try:
        run(seed, without=without)
    except Exception as error:
        return f"{type(error).__name__}: {error}"
    return None


def shrink(seed: int, without: Sequence[str]) -> list[str]:
    """Remove each fault without which the seed still fails; the remaining ones are necessary."""
    kept = list(without)
    for name in (*CHOICES, LOST_DISK):
        if name not in kept and fails(seed, [*kept, name]):
            kept.append(name)
    return kept


def chunk(seeds: Sequence[int], without: Sequence[str]) -> tuple[Counter[str], dict[int, str]]:
    figures: Counter[str] = Counter()
    failed: dict[int, str] = {}
    for seed in seeds:
        try:
            simulator = run(seed, without=without)
        except Exception as error:
            failed[seed] = f"{type(error).__name__}: {error}"
            continue
        figures.update(simulator.figures)
        figures["milliseconds"] += int(simulator.now * 1000)
    return figures, failed


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dev.simulation.raft", description=__doc__)
    parser.add_argument("--seeds", type=count, default=2_000)
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--without", default="", help="faults to leave out, separated by commas")
    parser.add_argument("--digest", action="store_true", help="print only a digest of each history")
    parser.add_argument("--processes", type=count, default=None)
    options = parser.parse_args()
    seeds = range(options.first, options.first + options.seeds)
    without = [name for name in options.without.split(",") if name]
    names = (*CHOICES, LOST_DISK)
    if unknown := sorted(set(without) - set(names)):
        parser.error(f"no such fault: {', '.join(unknown)}; there are {', '.join(names)}")
    if options.digest:
        print("\n".join(run(seed, trace=True, without=without).digest() for seed in seeds))
        return 0
    return many(seeds, without, options.processes)


def many(seeds: range, without: Sequence[str], processes: int | None) -> int:
    """Run the seeds, print the result, and return the exit code."""
    started, figures, failed, done = time.perf_counter(), Counter[str](), dict[int, str](), 0
    chunks = [seeds[at : at + CHUNK] for at in range(0, len(seeds), CHUNK)]
    with Interruptible() as work, multiprocessing.Pool(processes, ignore_interrupts) as pool:
        found = pool.imap(partial(chunk, without=without), chunks)
        for some, (part, bad) in zip(chunks, found, strict=True):
            figures.update(part)
            failed.update(bad)
            done += len(some)
    seconds, simulated = time.perf_counter() - started, figures.pop("milliseconds", 0) / 1000
    counts = ", ".join(f"{figures[name]:,} {name}" for name in sorted(figures))
    line = (
        f"{done:,} seeds, {len(failed)} violations: {counts}; "
        f"{simulated:,.0f} s simulated in {seconds:.1f} s"
    )
    print(work.told(line), flush=True)
    for seed, error in sorted(failed.items())[:10]:
        needless = without
        if not work.interrupted:
            with work:
                needless = shrink(seed, without)
        print(f"seed {seed}: {error}\n  repeat: {again(seed, needless)}", flush=True)
    return work.exit_code(failed)


if __name__ == "__main__":
    sys.exit(main())
