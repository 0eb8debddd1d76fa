"""Viewers who poll the live page as browsers do, and what they cost its process."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from contextlib import suppress

import psutil

POLL_INTERVAL = 0.4


async def watch(host: str, port: str, on_answer: Callable[[], None] = lambda: None) -> None:
    """One browser; a server with many connections closes idle ones."""
    last = -1
    while True:
        reader, writer = await asyncio.open_connection(host, port)
        with suppress(OSError, asyncio.IncompleteReadError):
            while True:
                path = f"/page/api/updates?after={last}"
                writer.write(f"GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n".encode())
                head = (await reader.readuntil(b"\r\n\r\n")).lower()
                length = int(head.partition(b"content-length: ")[2].partition(b"\r\n")[0])
                last = json.loads(await reader.readexactly(length))["last"]
                on_answer()
                await asyncio.sleep(POLL_INTERVAL)
        writer.close()


def used(process: psutil.Process) -> float:
    times = process.cpu_times()
    return float(times.user + times.system)
