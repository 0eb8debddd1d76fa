"""A process that takes a lock, writes a line, and keeps the lock until it is killed."""

from __future__ import annotations

import asyncio
import sys

from dev.measure.etcd.programs import JsonProgram, PegelProgram


async def own(kind: str, address: str, lock: str, ttl: str) -> None:
    """Ends with its standard input, so that it does not outlive the benchmark."""
    program = PegelProgram(address) if kind == "pegel" else JsonProgram(address)
    await program.lock(lock, int(ttl))
    print("owner", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    await program.close()


if __name__ == "__main__":
    asyncio.run(own(*sys.argv[1:]))
