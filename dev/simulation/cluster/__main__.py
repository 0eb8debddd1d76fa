"""Simulate whole clusters with many seeds, or repeat one of them.

``--seeds 1000`` runs seeds 0 to 999 on all cores and prints one line of figures. For a seed that
fails, it prints which faults are needed and the command that repeats it. ``--seed 7`` runs one
seed. From 4000000000 on, seeds have the default settings and many power cuts. From 6000000000 on,
they only check that uneven sites recover. From 7000000000 on, they have asynchronous brokers. From
10000000000 on, every seed has wrong host names.
"""

from __future__ import annotations

import argparse
import logging
import os
import sys
from pathlib import Path

from dev.simulation.cluster.campaign import COMMAND, many
from dev.simulation.cluster.kernel import SimLoop, Trace
from dev.simulation.cluster.plan import draw_shape
from dev.simulation.cluster.recovery import RECOVERY_SEEDS, draw_site
from dev.simulation.cluster.simulate import _Run, simulate
from dev.support.command import count


def numbers(text: str) -> list[int]:
    """``0,3``, or ``none``. Raises ValueError."""
    return [] if text == "none" else [int(number) for number in text.split(",")]


def main() -> int:
    parser = argparse.ArgumentParser(prog=COMMAND, description=__doc__)
    parser.add_argument("--seeds", type=count, help="number of seeds to run")
    parser.add_argument("--first", type=int, default=0, help="first of these seeds")
    parser.add_argument("--processes", type=count, default=os.cpu_count() or 1)
    parser.add_argument("--seed", type=int, action="append", help="run this seed; may be repeated")
    parser.add_argument("--only", type=numbers, help="faults to keep, such as 0,3 (or none)")
    parser.add_argument("--trace", help="write every event of the seed to this file")
    parser.add_argument("--log", action="store_true", help="include the nodes' log lines")
    parser.add_argument("--digest", action="store_true", help="print only a hash of each trace")
    options = parser.parse_args()
    if options.seed:
        for seed in options.seed if options.only else ():
            there = len(_Run(seed, Trace(), None).faults)
            if not all(0 <= number < there for number in options.only):
                parser.error(f"--only: seed {seed} has the faults 0 to {there - 1}")
        return _some(options)
    if options.seeds is None:
        parser.error("give --seeds N or --seed N")
    return many(options.first, options.seeds, options.processes)


def _some(options: argparse.Namespace) -> int:
    only: list[int] | None = options.only
    _set_up_logging(with_trace=options.log)
    failed = 0
    for seed in options.seed:
        report = simulate(seed, only=only, digest=True, keep_trace=options.trace is not None)
        failed += bool(report.violations)
        if options.trace:
            Path(options.trace).write_text("".join(report.trace))
        if options.digest:
            print(report.digest)
        else:
            print(f"seed {seed}: {(draw_site if seed in RECOVERY_SEEDS else draw_shape)(seed)}")
            for number, fault in enumerate(report.faults):
                print(f"  fault {number if only is None else only[number]}: {fault}")
            for violation in report.violations:
                print(f"  VIOLATED {violation}")
            print(
                f"  {report.events} events, {report.acknowledged} acknowledged, {report.read} read"
                f", {report.simulated:.1f} s in {report.took:.2f} s, trace {report.digest}"
            )
    return 1 if failed else 0


class _TraceHandler(logging.Handler):
    """Adds log lines to the events."""

    def emit(self, record: logging.LogRecord) -> None:
        from asyncio import events

        loop = events._get_running_loop()
        if isinstance(loop, SimLoop):
            scheduler = loop._scheduler
            scheduler.trace.tell(f"{scheduler.now:.9f} LOG {loop.name} {record.getMessage()}\n")


def _set_up_logging(*, with_trace: bool) -> None:
    if with_trace:
        logging.getLogger().handlers[:] = [_TraceHandler()]
        logging.getLogger().setLevel(logging.DEBUG)
    else:
        logging.disable(logging.CRITICAL)


if __name__ == "__main__":
    sys.exit(main())
