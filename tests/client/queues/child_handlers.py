"""Handlers that child processes import. The job's value says what to do."""

from __future__ import annotations

import asyncio
import ctypes
import logging
import os
import signal
import subprocess
import sys

LOOPS = set()


class Unpicklable(BaseException):
    def __init__(self, first, second):
        super().__init__(f"{first} {second}")


async def remember_loop():
    LOOPS.add(asyncio.get_running_loop())
    assert len(LOOPS) == 1


async def exit_in_a_task():
    async def step():
        sys.exit(3)

    await asyncio.gather(step())


async def never_runs(job):
    raise AssertionError(job)


def handle(job):
    match job.value.decode():
        case "raises":
            raise Unpicklable("too", "long")
        case "exits":
            os._exit(0)
        case "is killed":
            os.kill(os.getpid(), signal.SIGKILL)
        case "rejects":
            job.reject("no such customer")
        case "awaits":
            return remember_loop()
        case "exits in a task":
            return exit_in_a_task()
        case "forgets":
            never_runs(job)
        case "is signalled":
            assert signal.SIGTERM not in signal.pthread_sigmask(signal.SIG_BLOCK, ())
            signal.raise_signal(signal.SIGTERM)
        case "forks":
            if child := os.fork():
                os.waitpid(child, 0)
                raise KeyError("only the fork has returned")
        case "logs":
            logging.getLogger("shop").info("order %d", 17, extra={"lock": sys.stdout})
            logging.getLogger("shop").debug("hidden")
        case "prints":
            print("order", 17, end=" ")
            os.write(1, b"a line of another child\n")
            print("is done")
            os._exit(1)
        case "hangs":
            helper = subprocess.Popen(["sleep", "600"], start_new_session=True)
            logging.getLogger("shop").warning("%d %d", os.getpid(), helper.pid)
            ctypes.PyDLL(None).sleep(600)  # holds the GIL
    return None
