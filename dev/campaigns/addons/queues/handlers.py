"""What the workers of the campaign call. A job is ``KIND NUMBER``; its kind says what happens."""

from __future__ import annotations

import asyncio
import ctypes
import fcntl
import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pegel

# Variables with the campaign's folder, and with a name for one run of one worker.
FOLDER, WORKER = "PEGEL_TEST_FOLDER", "PEGEL_TEST_WORKER"
# A file in that folder; it appears when long jobs may end, and large ones succeed.
ALL_CLEAR = "all-clear"
ATTEMPTS = 3
TIMEOUT = 2.0
LOCK_SECONDS = 3
# Seconds, so that jobs overlap with each other and with faults.
_WORK = 0.005
_HANG = 3600.0


class TookTooLong(BaseException):
    """Like the exceptions of some libraries for timeouts."""


def job_name(value: bytes | None) -> str:
    """A large job has its padding after a line break."""
    return (value or b"").partition(b"\n")[0].decode()


def _file(name: str) -> Path:
    return Path(os.environ[FOLDER], name)


def _note(what: str, job: pegel.Job) -> None:
    with _file("journal").open("a") as journal:
        journal.write(f"{what} {os.environ[WORKER]} {job_name(job.value)}\n")


@contextmanager
def _noted(job: pegel.Job) -> Iterator[str]:
    """Note the call in the journal, and yield the job's kind.

    A file lock shows whether the job is running in this worker or its children already. The system
    releases that lock however the call ends.
    """
    with _file(f"running/{os.environ[WORKER]} {job_name(job.value)}").open("w") as running:
        try:
            fcntl.flock(running, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            _note("beside", job)
        _note("begun", job)
        yield job_name(job.value).split()[0]
        _note("done", job)


def _misbehave(kind: str, job: pegel.Job) -> float:
    """Returns how many seconds the job takes."""
    match kind.removesuffix("-once") if job.deliveries == 1 else kind:
        case "crashes":
            os.kill(os.getpid(), signal.SIGKILL)
        case "exits":
            os._exit(0)
        case "fails":
            raise ConnectionError("the database is away")
        case "escapes":
            raise TookTooLong
        case "hangs":
            _note("hung", job)
            return _HANG
        case "holds-gil":
            ctypes.PyDLL(None).sleep(LOCK_SECONDS + 1)
        case "large" if not _file(ALL_CLEAR).exists():
            raise ConnectionError("the archive is down")
        case "long":
            while not _file(ALL_CLEAR).exists():
                time.sleep(0.2)
    return _WORK


def plain(job: pegel.Job) -> None:
    with _noted(job) as kind:
        time.sleep(_misbehave(kind, job))


async def in_a_task(job: pegel.Job) -> None:
    with _noted(job) as kind:
        await asyncio.sleep(_misbehave(kind, job))
