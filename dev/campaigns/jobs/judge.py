"""Checks what became of each job, from the workers' journal and the dead letters."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator

from dev.campaigns.jobs.handlers import ATTEMPTS

# The kinds of jobs that can never be done.
HOPELESS = ("fails", "hangs", "crashes")


def problems(
    jobs: Collection[str], begun: Counter[str], done: Counter[str], dead: Counter[str]
) -> Iterator[str]:
    for job in jobs:
        if not done[job] and not dead[job]:
            yield f"{job!r} is lost: begun {begun[job]} times, and neither done nor a dead letter"
        elif dead[job] and job.split()[0] not in HOPELESS:
            yield f"{job!r} is a dead letter, although it can be done"
        elif dead[job] and begun[job] < (1 if job.startswith("crashes") else ATTEMPTS):
            yield f"{job!r} is a dead letter after {begun[job]} attempts of its own"
