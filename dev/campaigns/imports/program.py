"""An import: ``python -m dev.campaigns.imports.program BOOTSTRAP CLIENT WAY RECORDS TIMEOUT``.

It writes most of its records, prints READY, and waits for a line of input. Then it queues the other
records, prints ENDING, and ends in the given way. Its topic and client id are CLIENT-WAY.
"""

from __future__ import annotations

import asyncio
import signal
import sys
from contextlib import AsyncExitStack, ExitStack
from typing import NamedTuple

import pegel

READY, ENDING = "ready for the last records", "ending"
VALUE_BYTES = 50
CLIENTS = ("sync", "async")
CLOSED = ("producer-block", "client-block", "producer-close", "client-close", "dropped", "exit-0")
UNCLOSED = "unclosed"
HURRIED = ("exception", "ctrl-c", "timeout")
WAYS = (*CLOSED, UNCLOSED, *HURRIED)
_IN_CLIENT_BLOCK = {*WAYS} - {"producer-close", "client-close", UNCLOSED}
_IN_PRODUCER_BLOCK = {"producer-block", "exit-0", "exception"}


class Import(NamedTuple):
    bootstrap: str
    client: str
    way: str
    records: int
    delivery_timeout: float

    @property
    def name(self) -> str:
        return f"{self.client}-{self.way}"

    @property
    def last_records(self) -> int:
        """How many records are queued after the trouble has begun."""
        return self.records // 5

    @property
    def command(self) -> list[str]:
        return [sys.executable, "-m", "dev.campaigns.imports.program", *map(str, self)]


def _value(number: int) -> bytes:
    return b"%0*d" % (VALUE_BYTES, number)


def _wait_for_trouble() -> None:
    print(READY, flush=True)
    sys.stdin.readline()


def _end(way: str) -> None:
    print(ENDING, flush=True)
    if way == "exit-0":
        sys.exit(0)
    if way == "exception":
        raise LookupError("a bug of the program")
    if way == "ctrl-c":
        signal.raise_signal(signal.SIGINT)


def run_sync(job: Import) -> None:
    client = pegel.Client(job.bootstrap, options=pegel.ClientOptions(client_id=job.name))
    with ExitStack() as blocks:
        if job.way in _IN_CLIENT_BLOCK:
            blocks.enter_context(client)
        producer: pegel.Producer = client.producer(delivery_timeout=job.delivery_timeout)
        if job.way in _IN_PRODUCER_BLOCK:
            blocks.enter_context(producer)
        for number in range(job.records):
            if number == job.records - job.last_records:
                producer.flush()
                _wait_for_trouble()
            producer.send_soon(job.name, _value(number))
        _end(job.way)
        if job.way in {"producer-close", "timeout"}:
            producer.close(1.0 if job.way == "timeout" else None)
        elif job.way == "client-close":
            client.close()
        elif job.way == "dropped":
            del producer


async def run_async(job: Import) -> None:
    client = pegel.AsyncClient(job.bootstrap, options=pegel.ClientOptions(client_id=job.name))
    async with AsyncExitStack() as blocks:
        if job.way in _IN_CLIENT_BLOCK:
            await blocks.enter_async_context(client)
        producer: pegel.AsyncProducer = client.producer(delivery_timeout=job.delivery_timeout)
        if job.way in _IN_PRODUCER_BLOCK:
            await blocks.enter_async_context(producer)
        for number in range(job.records):
            if number == job.records - job.last_records:
                await producer.flush()
                await asyncio.to_thread(_wait_for_trouble)
            await producer.send_soon(job.name, _value(number))
        _end(job.way)
        if job.way in {"producer-close", "timeout"}:
            await producer.close(1.0 if job.way == "timeout" else None)
        elif job.way == "client-close":
            await client.close()
        elif job.way == "dropped":
            del producer
        elif job.way == "ctrl-c":
            await asyncio.Event().wait()  # asyncio cancels the task for the signal


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.default_int_handler)
    _bootstrap, _client, _way, _records, _timeout = sys.argv[1:]
    _job = Import(_bootstrap, _client, _way, int(_records), float(_timeout))
    if _client == "sync":
        run_sync(_job)
    else:
        asyncio.run(run_async(_job))
