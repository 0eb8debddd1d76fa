"""A process that uses shared state as heavily as it can, in one of several ways.

It stands for programs on other hosts, so it takes only the processor time that the nodes leave.
"""

from __future__ import annotations

import asyncio
import os
import sys
from asyncio.subprocess import PIPE
from collections.abc import AsyncGenerator, Coroutine
from contextlib import asynccontextmanager, suppress
from itertools import cycle, islice
from typing import Any

import pegel
from pegel.config import parse_bootstrap
from pegel.errors import PegelError
from pegel.protocol.codec import encode_request
from pegel.protocol.messages.state_transaction import StateOperation, StateTransactionRequest
from pegel.protocol.shared_state import EVERYTHING, OperationKind

KEYS = 9_600
WRITERS, READERS, WATCHERS = 64, 30, 300
LOADS = {
    "none": "none",
    "writers": f"{WRITERS} writers",
    "readers": f"{READERS} programs that read {KEYS:,} keys again and again",
    "watchers": f"{WATCHERS} programs that watch a key, and one that keeps writing it",
}
_VALUE = b"x" * 100
_AT_ONCE = 100


async def fill(bootstrap: str) -> None:
    """Nearly as many keys as a cluster can have. Raises PegelError."""
    async with pegel.AsyncClient(bootstrap) as client:
        for first in range(0, KEYS, _AT_ONCE):
            keys = [f"bench/read/{number}" for number in range(first, first + _AT_ONCE)]
            await client.state.transaction(put=dict.fromkeys(keys, _VALUE))


@asynccontextmanager
async def running(bootstrap: str, load: str) -> AsyncGenerator[None]:
    """Raises PegelError: it does not start."""
    command = [sys.executable, "-m", __name__, bootstrap, load]
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE)
    try:
        assert process.stdout is not None
        if not await process.stdout.readline():
            raise PegelError(f"the {load} have ended by themselves")
        yield
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()


async def _write(bootstrap: str, key: str) -> None:
    async with pegel.AsyncClient(bootstrap) as client:
        while True:
            with suppress(PegelError):
                await client.state.put(key, _VALUE)


async def _watch(bootstrap: str, key: str) -> None:
    async with pegel.AsyncClient(bootstrap) as client:
        while True:
            with suppress(PegelError):
                async for _ in client.state.watch(key):
                    pass


async def _read(host: str, port: int) -> None:
    """Does not decode the responses: that would take longer than a broker needs for them."""
    everything = StateOperation(kind=OperationKind.GET, key="", range_end=EVERYTHING)
    request = encode_request(StateTransactionRequest(success=[everything]), 0, 1, "bench")
    with suppress(OSError, asyncio.IncompleteReadError):  # its broker may be the one that is killed
        reader, writer = await asyncio.open_connection(host, port)
        while True:
            writer.writelines(request)
            await reader.readexactly(int.from_bytes(await reader.readexactly(4)))


def _programs(bootstrap: str, load: str) -> list[Coroutine[Any, Any, None]]:
    match load:
        case "writers":
            return [_write(bootstrap, f"bench/{number}") for number in range(WRITERS)]
        case "readers":
            return [_read(*at) for at in islice(cycle(parse_bootstrap(bootstrap)), READERS)]
        case "watchers":
            key = "bench/watched"
            return [_write(bootstrap, key), *(_watch(bootstrap, key) for _ in range(WATCHERS))]
    return []


async def _run(bootstrap: str, load: str) -> None:
    """Ends with its standard input, so that it does not outlive the benchmark."""
    os.nice(19)
    tasks = [asyncio.create_task(program) for program in _programs(bootstrap, load)]
    print("running", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    for task in tasks:
        task.cancel()


if __name__ == "__main__":
    asyncio.run(_run(*sys.argv[1:]))
