"""A program that has a lock, reads "jobs" and writes results, and ends during the third job.

``python ending.py BOOTSTRAP WAY…`` runs it once for each way to end, each in a process of its own.
Its lock, its group and the topic of its results are named after the way.
"""

from __future__ import annotations

import asyncio
import gc
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress

import pegel

LAST = 2
NEVER_MS = 600_000


def jobs(bootstrap: str, way: str) -> Iterator[None]:
    """Yields in the middle of the last job."""
    with (
        pegel.Client(bootstrap) as client,
        client.lock(way, ttl=300),
        client.consumer("jobs", group=way, offset_reset="earliest") as consumer,
    ):
        producer = client.producer(linger_ms=NEVER_MS)
        for record in consumer:
            if record.offset == LAST:
                yield
                break
            producer.send_soon(way, record.value)


def raising(error: Callable[[], object]) -> Callable[[str, str], None]:
    def run(bootstrap: str, way: str) -> None:
        program = jobs(bootstrap, way)
        next(program)
        try:
            error()
        except BaseException as raised:
            with suppress(type(raised)):
                program.throw(raised)

    return run


def breaking(bootstrap: str, way: str) -> None:
    list(jobs(bootstrap, way))


def collected(bootstrap: str, way: str) -> None:
    cycle: list[object] = [program := jobs(bootstrap, way)]
    cycle.append(cycle)
    next(program)
    del program, cycle
    gc.collect()


def in_a_thread(bootstrap: str, way: str) -> None:
    thread = threading.Thread(target=raising(sys.exit), args=(bootstrap, way))
    thread.start()
    thread.join()


def forking(bootstrap: str, way: str) -> None:
    """Only the child leaves the blocks, which are not its own."""
    program = jobs(bootstrap, way)
    next(program)
    if not os.fork():
        list(program)
        sys.exit()
    os.wait()
    os._exit(0)


def cancelled(bootstrap: str, way: str) -> None:
    async def work() -> None:
        async with (
            pegel.AsyncClient(bootstrap) as client,
            client.lock(way, ttl=300),
            client.consumer("jobs", group=way, offset_reset="earliest") as consumer,
        ):
            producer = client.producer(linger_ms=NEVER_MS)
            async for record in consumer:
                if record.offset == LAST:
                    signal.raise_signal(signal.SIGINT)  # asyncio cancels the task for it
                    await asyncio.Event().wait()
                await producer.send_soon(way, record.value)

    with suppress(KeyboardInterrupt):
        asyncio.run(work())


ORDERLY = {
    "exception": raising(lambda: 1 / 0),
    "ctrl-c": raising(lambda: signal.raise_signal(signal.SIGINT)),
    "break": breaking,
    "collected": collected,
    "thread": in_a_thread,
    "cancelled": cancelled,
}
ABRUPT = {"os-exit": raising(lambda: os._exit(0)), "fork": forking}

if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for name in sys.argv[2:]:
        if not os.fork():
            (ORDERLY | ABRUPT)[name](sys.argv[1], name)
            sys.exit()
    statuses = [os.wait()[1] for _ in sys.argv[2:]]
    sys.exit(any(statuses))
