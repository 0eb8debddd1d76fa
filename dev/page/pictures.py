"""Pictures of every view, to be looked at after a change of the page: ``make page-pictures``.

On a phone, a projector and a desk, in light and dark, with 40 topics, 600 partitions, names of 200
characters and a dead broker. Says which views are wider than the screen.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

from playwright.sync_api import Browser, Page, sync_playwright

from dev.support.browser import FLAGS, find_browser
from pegel import Client
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster

SCREENS = {"phone": (390, 844), "projector": (1280, 720), "desk": (1920, 1080)}
COLOURS = ("light", "dark")
LONG = "orders.".ljust(200, "x")
LONG_GROUP = "billing-".ljust(200, "y")
TOPICS, PARTITIONS = 40, 15
HEIGHT_MAX = 2_400


def _fill(client: Client) -> None:
    names = [LONG, f"{LONG[:-1]}2", "jobs", *(f"shop.topic-{n}" for n in range(TOPICS - 3))]
    for name in names:
        client.create_topic(name, partitions=PARTITIONS, replication=3, timeout=120)
    values = [
        b'{"customer":{"id":%d,"name":"%b"},"total":"%d.50"}' % (n, b"Ada " * (n % 90), n)
        for n in range(3_000)
    ]
    for name in names[:12]:
        client.send_many(name, values, keys=[b"customer-%d" % n for n in range(3_000)])
    for name, group in ((LONG, LONG_GROUP), ("shop.topic-1", "mail")):
        with client.consumer(name, group=group, offset_reset="earliest") as consumer:
            for _ in range(4):
                consumer.next_batch(timeout=60)
            consumer.commit()


def _views() -> Iterator[tuple[str, str]]:
    """Names, and addresses within the page."""
    topic = quote(LONG, safe="")
    yield "water", "#/picture"
    yield "why", f"#/picture?why={topic}-0"
    yield "topics", "#/topics"
    yield "topic", f"#/topics/{topic}"
    yield "search", f"#/topics/{topic}?key=customer-7&at=oldest"
    yield "groups", "#/groups"
    yield "group", f"#/groups/{quote(LONG_GROUP, safe='')}"
    yield "share-group", "#/groups/workers"
    yield "cluster", "#/cluster"
    yield "learn", "#/learn"


def _take(page: Page, name: str, target: Path) -> None:
    page.wait_for_load_state("networkidle", timeout=3_000)
    for details in page.locator("main details").all():
        details.evaluate("(it) => { it.open = true; }")
    time.sleep(0.7)
    size = page.viewport_size
    assert size is not None
    wide = page.evaluate("document.documentElement.scrollWidth")
    if wide > size["width"]:
        sys.stdout.write(f"{name} is {wide} px wide\n")
    high = min(HEIGHT_MAX, page.evaluate("document.documentElement.scrollHeight"))
    clip = {"x": 0, "y": 0, "width": size["width"], "height": max(high, size["height"])}
    page.screenshot(path=target / f"{name}.png", full_page=True, clip=clip)  # type: ignore[arg-type]


def _all(browser: Browser, address: str, target: Path, only: str) -> None:
    for screen, (width, height) in SCREENS.items():
        for colour in COLOURS:
            window = browser.new_context(
                viewport={"width": width, "height": height},
                color_scheme=colour,
                locale="en",
                reduced_motion="reduce",
            )
            page = window.new_page()
            page.goto(address)
            page.locator(".headline").wait_for()
            for view, place in _views():
                if only in f"{screen}-{colour}-{view}":
                    page.goto(f"{address}{place}")
                    _take(page, f"{screen}-{colour}-{view}", target)
            window.close()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("target", type=Path)
    parser.add_argument("--only", default="", help="part of a picture's name")
    given = parser.parse_args()
    given.target.mkdir(parents=True, exist_ok=True)
    patient = {"broker.session.timeout.ms": "30000", "replica.lag.time.max.ms": "60000"}
    with LocalCluster(settings=patient) as cluster, Client(cluster.bootstrap) as client:
        _fill(client)
        first = {"share.auto.offset.reset": "earliest"}
        client.admin.alter_config(ConfigResourceType.GROUP, "workers", first)
        client.create_topic("failed-jobs", partitions=1)
        queue = client.queue("jobs", group="workers", dead_letters="failed-jobs")
        with queue, sync_playwright() as playwright:
            next(queue).reject("HTTPStatusError: 422 for https://mail.example.com/send?order=17")
            next(queue)
            cluster.kill(3)
            browser = playwright.chromium.launch(executable_path=find_browser(), args=FLAGS)
            _all(browser, cluster.page, given.target, given.only)
            browser.close()
    sys.stdout.write(f"wrote {given.target}\n")


if __name__ == "__main__":
    main()
