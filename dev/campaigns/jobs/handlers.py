"""What the workers of the campaign call. A job is ``KIND NUMBER``; its kind says what happens."""

from __future__ import annotations

import asyncio
import os
import signal
import time

import pegel

JOURNAL = "PEGEL_TEST_JOURNAL"
ATTEMPTS = 3
TIMEOUT = 2.0
# Seconds, so that jobs overlap with each other and with faults.
_WORK = 0.005
_HANG = 3600.0


def _note(what: str, job: pegel.Job) -> None:
    with open(os.environ[JOURNAL], "a") as journal:
        journal.write(f"{what} {(job.value or b'').decode()}\n")


def _begin(job: pegel.Job) -> float:
    """Returns how many seconds the job takes."""
    _note("begun", job)
    kind, is_first = (job.value or b"").split()[0].decode(), job.deliveries == 1
    if kind == "crashes" or (kind == "crashes-once" and is_first):
        os.kill(os.getpid(), signal.SIGKILL)
    if kind == "fails" or (kind == "fails-once" and is_first):
        raise ConnectionError("the database is away")
    return _HANG if kind == "hangs" or (kind == "hangs-once" and is_first) else _WORK


def in_a_thread(job: pegel.Job) -> None:
    time.sleep(_begin(job))
    _note("done", job)


async def in_a_task(job: pegel.Job) -> None:
    await asyncio.sleep(_begin(job))
    _note("done", job)
