"""Runs many seeds on several processes, and summarizes them in one line, even if interrupted."""

from __future__ import annotations

import logging
import multiprocessing
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from dev.simulation.cluster.simulate import Report, shrink, simulate
from dev.support.command import Interruptible, ignore_interrupts

COMMAND = "python -m dev.simulation.cluster"
SHRUNK_MAX = 5  # failed seeds that are repeated to find out which faults they need
# How often to report progress when the output is not a terminal.
SEEDS_PER_LINE = 500


def be_quiet() -> None:
    logging.disable(logging.CRITICAL)


def _begin_worker() -> None:
    be_quiet()
    ignore_interrupts()


def one(seed: int) -> Report:
    return simulate(seed)


def reports(first: int, count: int, processes: int) -> Iterator[Report]:
    """Yields reports in the order of the seeds."""
    context = multiprocessing.get_context("spawn")
    with context.Pool(processes, _begin_worker, maxtasksperchild=200) as pool:
        yield from pool.imap(one, range(first, first + count), chunksize=2)


@dataclass(slots=True)
class Tally:
    """Totals of the completed seeds."""

    first: int
    processes: int = 1
    began: float = field(default_factory=time.perf_counter)
    done: int = 0
    failed: list[Report] = field(default_factory=list)
    simulated: float = 0.0  # seconds
    took: float = 0.0  # processor seconds
    faults: int = 0
    events: int = 0
    acknowledged: int = 0
    read: int = 0

    def add(self, report: Report) -> None:
        self.done += 1
        self.simulated += report.simulated
        self.took += report.took
        self.acknowledged += report.acknowledged
        self.read += report.read
        self.faults += len(report.faults)
        self.events += report.events
        if report.violations:
            self.failed.append(report)

    def __str__(self) -> str:
        wall = max(time.perf_counter() - self.began, 1e-9)
        return (
            f"{self.done} seeds from {self.first} on, {len(self.failed)} failed: "
            f"{self.simulated / 3600:.2f} h simulated "
            f"{self.simulated / max(self.took, 1e-9):.0f} times faster than they last by the "
            f"processor time of one process, {self.simulated / wall:.0f} times by the clock on "
            f"{self.processes} {'process' if self.processes == 1 else 'processes'} ({wall:.0f} s), "
            f"{self.faults} faults, {self.events} messages, "
            f"{self.acknowledged} records acknowledged, {self.read} read"
        )


def many(first: int, count: int, processes: int) -> int:
    """Run the seeds, and return the exit code. Ctrl-C or SIGTERM ends it with partial results."""
    tally = Tally(first, processes)
    watched = sys.stderr.isatty()
    with Interruptible() as work:
        for report in reports(first, count, processes):
            tally.add(report)
            if report.violations:
                print(f"seed {report.seed} fails: {report.violations[0]}", flush=True)
            if watched:
                line = f"\r{tally.done}/{count} seeds, {len(tally.failed)} failed "
                print(line, end="", file=sys.stderr)
            elif tally.done % SEEDS_PER_LINE == 0 and tally.done < count:
                print(f"so far: {tally}", flush=True)
    if watched:
        print("\r", end="", file=sys.stderr)
    be_quiet()
    figures = str(tally)  # excludes the time for shrinking
    for report in tally.failed[:SHRUNK_MAX]:
        needed = None
        if not work.interrupted:
            with work:
                needed = shrink(report.seed, len(report.faults))
        _tell_what_is_needed(report, needed)
    print(work.told(figures))
    return work.exit_code(tally.failed)


def _tell_what_is_needed(report: Report, needed: Sequence[int] | None) -> None:
    """``needed``: numbers of faults; None if an interrupt came before they were known."""
    if needed is None:
        print(f"seed {report.seed} fails\n  repeat with: {COMMAND} --seed {report.seed}")
        return
    only = ",".join(map(str, needed)) or "none"
    print(f"seed {report.seed} fails with {len(needed)} of {len(report.faults)} faults: ")
    for number in needed:
        print(f"  {report.faults[number]}")
    print(f"  repeat with: {COMMAND} --seed {report.seed} --only {only}", flush=True)
