"""What the live page costs the broker that shows it.

``python -m dev.measure.page_cost``

Turns with nobody, one viewer and fifty, who poll as browsers do, and with the same writes in each.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import statistics
import sys
import time
from collections.abc import Callable
from contextlib import suppress

import psutil

from dev.support.processes import PATIENT
from pegel import AsyncClient
from pegel.testing import LocalCluster

VIEWERS, TURNS, SECONDS = (0, 1, 50), 3, 10.0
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


async def _turn(client: AsyncClient, process: psutil.Process, http: str, viewers: int) -> None:
    host, _, port = http.rpartition(":")
    watching = [asyncio.create_task(watch(host, port)) for _ in range(viewers)]
    await asyncio.sleep(3)
    before, began, waits = used(process), time.monotonic(), []
    while time.monotonic() < began + SECONDS:
        sent = time.perf_counter()
        await client.send("t", b"x" * 100)
        waits.append(1000 * (time.perf_counter() - sent))
        await asyncio.sleep(0.02)
    share = 100 * (used(process) - before) / (time.monotonic() - began)
    for task in watching:
        task.cancel()
    await asyncio.gather(*watching, return_exceptions=True)
    sys.stdout.write(
        f"{viewers:2} viewers: {share:.1f} % of a core, {process.memory_info().rss >> 20} MiB, "
        f"a write takes {statistics.median(waits):.2f} ms\n"
    )
    sys.stdout.flush()


async def _measure(cluster: LocalCluster, partitions: int) -> None:
    node = cluster.nodes[1]
    async with AsyncClient(cluster.bootstrap) as client:
        await client.create_topic("t", partitions=partitions, replication=3, timeout=120)
        for _ in range(TURNS):
            for viewers in VIEWERS:
                await _turn(client, psutil.Process(node.pid), node.http, viewers)
                await asyncio.sleep(7)  # until the node has noticed that nobody looks any more


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--partitions", type=int, default=3)
    partitions = parser.parse_args().partitions
    with LocalCluster(settings=PATIENT) as cluster:
        asyncio.run(_measure(cluster, partitions))


if __name__ == "__main__":
    main()
