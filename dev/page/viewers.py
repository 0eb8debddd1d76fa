"""Ten tabs and fifty viewers of one node, for as long as you like.

The node's memory and processor time have to stay flat, and every tab and viewer live.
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
from typing import NamedTuple

import psutil
from playwright.async_api import Browser, Page, async_playwright
from playwright.async_api import TimeoutError as SilenceError

from dev.support.browser import FLAGS, find_browser
from dev.support.processes import PATIENT
from pegel import AsyncClient
from pegel.testing import LocalCluster

TABS, VIEWERS = 10, 50
POLL_INTERVAL = 0.4
# Seconds between samples, and at the start, which do not count: caches fill.
SAMPLE, WARM_UP = 10.0, 60.0
# A viewer that has heard nothing for so long is not live. The page itself says so after 2 s.
SILENCE_MAX = 5.0
# How much more the last third of the time may take than the first.
MEMORY_GROWTH, CPU_GROWTH = 1.05, 1.25


class Sample(NamedTuple):
    """Of the node: processor time as a share of one core, and memory in MiB."""

    cpu: float
    memory: float


async def _poll(host: str, port: str, on_answer: Callable[[], None]) -> None:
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


async def _open_tabs(browser: Browser, address: str) -> list[Page]:
    """Of one window: they share the browser's connections to the node."""
    window = await browser.new_context(locale="en", reduced_motion="reduce")
    tabs = []
    for _ in range(TABS):
        tab = await window.new_page()
        await tab.goto(address)
        await tab.locator("#p-t-0 .level").wait_for()
        tabs.append(tab)
    return tabs


async def _moves(tab: Page) -> bool:
    """Whether it is live, and shows a record that is written from now on."""
    shown = "document.querySelector('#p-t-0 .level')?.textContent"
    before = await tab.evaluate(shown)
    changed = f"(before) => document.querySelector('.connection.live') && {shown} !== before"
    try:
        await tab.wait_for_function(changed, arg=before, timeout=1000 * SILENCE_MAX)
    except SilenceError:
        return False
    return True


async def _write(client: AsyncClient) -> None:
    """Slowly: a broker keeps the newest batches in memory, which is not to be measured."""
    while True:
        await client.send("t", b"x" * 100, partition=0)
        await asyncio.sleep(1.0)


def _growth(samples: list[float]) -> float:
    third = max(1, len(samples) // 3)
    return statistics.median(samples[-third:]) / statistics.median(samples[:third])


async def _measure(cluster: LocalCluster, minutes: float) -> list[str]:
    """What is wrong."""
    node = cluster.nodes[1]
    process = psutil.Process(node.pid)
    heard = [time.monotonic()] * VIEWERS

    def on_answer(viewer: int) -> None:
        heard[viewer] = time.monotonic()

    async with AsyncClient(cluster.bootstrap) as client, async_playwright() as playwright:
        await client.create_topic("t", partitions=3, replication=3)
        browser = await playwright.chromium.launch(executable_path=find_browser(), args=FLAGS)
        work = [asyncio.create_task(_write(client))]
        tabs = await _open_tabs(browser, f"http://{node.http}/")
        host, _, port = node.http.rpartition(":")
        work += [
            asyncio.create_task(_poll(host, port, lambda viewer=viewer: on_answer(viewer)))
            for viewer in range(VIEWERS)
        ]
        await asyncio.sleep(WARM_UP)
        samples: list[Sample] = []
        problems: list[str] = []
        ends = time.monotonic() + 60 * minutes
        while time.monotonic() < ends:
            before, began = sum(process.cpu_times()[:2]), time.monotonic()
            await asyncio.sleep(SAMPLE)
            spent = (sum(process.cpu_times()[:2]) - before) / (time.monotonic() - began)
            samples.append(Sample(spent, process.memory_info().rss / 2**20))
            still = (await asyncio.gather(*map(_moves, tabs))).count(False)
            silent = sum(time.monotonic() - at > SILENCE_MAX for at in heard)
            if still or silent:
                problems.append(f"{still} tabs and {silent} viewers stood still")
            sys.stdout.write(
                f"{60 * minutes + time.monotonic() - ends:5.0f} s: {100 * spent:4.1f} % of a core, "
                f"{samples[-1].memory:.1f} MiB, {TABS - still} tabs and {VIEWERS - silent} viewers "
                "live\n"
            )
            sys.stdout.flush()
        for task in work:
            task.cancel()
        await asyncio.gather(*work, return_exceptions=True)
        await browser.close()
    cpu, memory = (_growth(list(column)) for column in zip(*samples, strict=True))
    sys.stdout.write(f"last third to first: processor {cpu:.2f}, memory {memory:.3f}\n")
    if cpu > CPU_GROWTH or memory > MEMORY_GROWTH:
        problems.append("processor time or memory grew")
    return problems


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10.0)
    minutes = parser.parse_args().minutes
    with LocalCluster(settings=PATIENT) as cluster:
        problems = asyncio.run(_measure(cluster, minutes))
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
