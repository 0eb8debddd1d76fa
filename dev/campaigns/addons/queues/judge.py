"""Checks what became of each job, from the workers' journal and the dead letters."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from dev.campaigns.addons.queues.handlers import ATTEMPTS

# The kinds of jobs that can never be done, and how often each is called at least.
HOPELESS = {"fails": ATTEMPTS, "escapes": ATTEMPTS, "hangs": ATTEMPTS, "crashes": 1, "exits": 1}
# Each of these has a queue with a single worker, which knows that it runs or has done the job.
ONCE = ("long", "holds-gil")
# Part of the error of an attempt that was not made, because the last call still runs.
STILL_RUNNING = "has exceeded its timeout and has not returned"
# A worker starts with 45 MB, and holds up to 64 MiB of failed jobs.
MEMORY_MAX = 200_000_000


def problems(
    jobs: Collection[str],
    begun: Counter[str],
    done: Counter[str],
    dead: Mapping[str, Collection[str]],
    hung_on_threads: Collection[str] = (),
) -> Iterator[str]:
    """``dead`` has the error in each dead letter of a job.

    While a call hangs on a thread, the job's other attempts fail without a call. Only then may a
    job be given up early, and its letter has to say why.
    """
    for job in jobs:
        kind = job.split()[0]
        if not done[job] and not dead.get(job):
            yield f"{job!r} is lost: begun {begun[job]} times, and neither done nor a dead letter"
        if kind in ONCE and begun[job] > 1:
            yield f"{job!r} was begun {begun[job]} times by its only worker"
        for error in dead.get(job, ()):
            if STILL_RUNNING in error:
                if job not in hung_on_threads:
                    yield f"{job!r} did not hang on a thread, but its dead letter says: {error}"
            elif kind not in HOPELESS:
                yield f"{job!r} is a dead letter, although it can be done: {error}"
            elif begun[job] < HOPELESS[kind]:
                yield f"{job!r} is a dead letter after {begun[job]} attempts of its own: {error}"


def overlaps(beside: Counter[tuple[str, str]]) -> Iterator[str]:
    """``beside`` counts, by worker and job, the calls that began while another was running."""
    for worker, job in beside:
        yield f"{job!r} ran beside itself in the worker {worker}"


def memory_problems(peaks: Mapping[str, int]) -> Iterator[str]:
    """``peaks``: the most bytes that each kind of worker has had."""
    for worker, size in peaks.items():
        if size > MEMORY_MAX:
            yield f"the worker {worker} has grown to {size // 1_000_000} MB"
