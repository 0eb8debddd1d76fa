"""Compare jobs of Celery with Redis and of Pegel's queues: ``make compare-celery``.

Both have the same number of worker processes, and jobs that do nothing. Celery's are acknowledged
when they have ended, like Pegel's. Redis is a single process with its default settings, which keeps
jobs in memory and saves them from time to time; each job of Pegel is on three brokers.
"""

from __future__ import annotations

import argparse
import contextlib
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import median
from typing import NamedTuple

from dev.measure.celery.measured import NOTE
from dev.measure.celery.sides import Side, celery_side, pegel_side
from dev.measure.healing import point
from pegel.errors import PegelError
from pegel.testing import ClusterError

_TIMEOUT = 300.0
_LOOK = 0.05


class Note(NamedTuple):
    """A job that was done: when it should have been sent, when it began, and by which process."""

    sent: float
    began: float
    worker: int


Figures = dict[str, float]


def await_notes(path: Path, count: int) -> list[Note]:
    """What the workers have written, once all jobs are done. Raises ClusterError."""
    deadline = time.monotonic() + _TIMEOUT
    while not path.exists() or path.stat().st_size < count * NOTE.size:
        if time.monotonic() > deadline:
            raise ClusterError(f"the workers have not done {count:,} jobs in {_TIMEOUT:g} s")
        time.sleep(_LOOK)
    return [Note(*fields) for fields in NOTE.iter_unpack(path.read_bytes())]


def rate(notes: Sequence[Note]) -> float:
    """Jobs per second, from when every worker has begun."""
    firsts: dict[int, float] = {}
    for note in notes:
        firsts[note.worker] = min(note.began, firsts.get(note.worker, note.began))
    start, end = max(firsts.values()), max(note.began for note in notes)
    return sum(note.began > start for note in notes) / max(end - start, 1e-9)


def measure(side: Side, folder: Path, jobs: int, per_second: float, seconds: float) -> Figures:
    """How fast a backlog is done, and how long a single job waits. Raises ClusterError."""
    notes = folder / "notes"
    notes.unlink(missing_ok=True)
    side.send_jobs(0, jobs)
    with side.working(notes):
        done = await_notes(notes, jobs)
        count = int(per_second * seconds)
        side.send_jobs(per_second, count)
        single = await_notes(notes, jobs + count)[jobs:]
    waits = sorted(1000 * (note.began - note.sent) for note in single)
    return {
        "jobs a second": rate(done),
        "until a job begins, median, ms": point(waits, 0.5),
        "99th percentile, ms": point(waits, 0.99),
    }


def table(results: Sequence[dict[str, Figures]]) -> str:
    """Markdown: medians of all rounds, and of the ratios within them."""
    names = list(results[0])
    lines = [f"| | {' | '.join(names)} | {names[0]} / {names[1]} |", "|---|---|---|---|"]
    for figure in results[0][names[0]]:
        taken = [[each[name][figure] for name in names] for each in results]
        cells = [f"{median(values):,.3g}" for values in zip(*taken, strict=True)]
        ratio = median(first / second for first, second in taken)
        lines.append(f"| {figure} | {' | '.join(cells)} | {ratio:.2f} |")
    return "\n".join(lines)


def run_rounds(
    sides: Sequence[Side], rounds: int, take: Callable[[Side], Figures]
) -> list[dict[str, Figures]]:
    """The figures of each side in each round; the sides take turns at being first."""
    results = []
    for number in range(rounds):
        order = sides if number % 2 == 0 else tuple(reversed(sides))
        found = {side.name: take(side) for side in order}
        results.append({side.name: found[side.name] for side in sides})
        print(f"round {number + 1}: {results[-1]}", file=sys.stderr, flush=True)
    return results


def main() -> int:
    """Exit code 1: something is not installed, or does not work."""
    parser = argparse.ArgumentParser(prog="make compare-celery", description=__doc__)
    parser.add_argument("--workers", type=int, default=4)
    parser.add_argument("--jobs", type=int, default=20_000, help="that wait for the workers")
    parser.add_argument("--rate", type=float, default=50.0, help="of single jobs, per second")
    parser.add_argument("--seconds", type=float, default=20.0, help="of single jobs")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument(
        "--celery",
        default=sys.executable,
        metavar="PYTHON",
        help="a Python that has the packages celery and redis",
    )
    parser.add_argument("--redis", default="redis-server", metavar="PROGRAM")
    given = parser.parse_args()
    try:
        with contextlib.ExitStack() as stack:
            celery = stack.enter_context(celery_side(given.workers, given.celery, given.redis))
            own = stack.enter_context(pegel_side(given.workers))
            folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            results = run_rounds(
                (own, celery),
                given.rounds,
                lambda side: measure(side, folder, given.jobs, given.rate, given.seconds),
            )
    except (ClusterError, PegelError) as error:
        print(error, file=sys.stderr)
        return 1
    print(table(results))
    return 0


if __name__ == "__main__":
    sys.exit(main())
