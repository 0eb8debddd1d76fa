"""Checks what became of each job, from the workers' journal and the dead letters."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from dev.campaigns.jobs.handlers import ATTEMPTS

# The kinds of jobs that can never be done, and how often each is called at least.
HOPELESS = {"fails": ATTEMPTS, "escapes": ATTEMPTS, "hangs": ATTEMPTS, "crashes": 1, "exits": 1}
# Each of these has a queue with a single worker, which knows that it runs or has done the job.
ONCE = ("long", "holds-gil")
# A worker starts with 45 MB, and holds up to 64 MiB of failed jobs.
MEMORY_MAX = 200_000_000


def problems(
    jobs: Collection[str],
    begun: Counter[str],
    done: Counter[str],
    dead: Counter[str],
    on_threads: Collection[str] = (),
) -> Iterator[str]:
    """``on_threads``: jobs that have run on a thread. If one hangs there, it gets no other call."""
    for job in jobs:
        kind = job.split()[0]
        if not done[job] and not dead[job]:
            yield f"{job!r} is lost: begun {begun[job]} times, and neither done nor a dead letter"
        elif kind.startswith("hangs") and job in on_threads:
            continue
        elif dead[job] and kind not in HOPELESS:
            yield f"{job!r} is a dead letter, although it can be done"
        elif dead[job] and begun[job] < HOPELESS[kind]:
            yield f"{job!r} is a dead letter after {begun[job]} attempts of its own"
        elif kind in ONCE and begun[job] > 1:
            yield f"{job!r} was begun {begun[job]} times by its only worker"


def overlaps(beside: Counter[tuple[str, str]]) -> Iterator[str]:
    """``beside`` counts, by worker and job, the calls that began while another was running."""
    for worker, job in beside:
        yield f"{job!r} ran beside itself in the worker {worker}"


def memory_problems(peaks: Mapping[str, int]) -> Iterator[str]:
    """``peaks``: the most bytes that each kind of worker has had."""
    for worker, size in peaks.items():
        if size > MEMORY_MAX:
            yield f"the worker {worker} has grown to {size // 1_000_000} MB"
