"""The live page in a real browser."""

from __future__ import annotations

import json
from pathlib import Path
from typing import TYPE_CHECKING
from unittest.mock import Mock

import pytest

from dev.support.browser import open_page
from dev.support.node import produce, records, running_node
from pegel.admin.types import LogDir
from pegel_tools.health.judging.verdict import ClusterFacts, judge, verdict_document
from tests.tools.health.descriptions import cluster, topic

if TYPE_CHECKING:
    from playwright.async_api import Route

pytestmark = pytest.mark.browser


async def test_the_water_rises_in_a_browser() -> None:
    async with running_node(pages=True) as node:
        assert node.node.addresses.http is not None
        host, port = node.node.addresses.http
        await node.create("orders")
        client = await node.connect()
        async with open_page(f"http://{host}:{port}/", locale="en") as page:
            gauge = page.locator("#p-orders-0")
            await gauge.get_by_text("safe 0").wait_for()
            await produce(client, "orders", records(*[b"x"] * 1234))
            await gauge.get_by_text("safe 1,234").wait_for()
            await gauge.get_by_role("button", name="Why?").click()
            await gauge.get_by_text("broker 1 leads orders-0 in epoch 0").wait_for()
            shown = await page.locator("body").inner_text()
            assert not [c for c in shown if c >= "\u2e80"], "a plain Linux has no Chinese font"
            await page.get_by_role("button", name="Chinese").click()
            await gauge.get_by_text("安全 1,234").wait_for()


async def test_records_are_saved_as_they_are_shown() -> None:
    async with running_node(pages=True) as node:
        assert node.node.addresses.http is not None
        host, port = node.node.addresses.http
        await node.create("orders")
        await produce(await node.connect(), "orders", records(b"1", b"{}", b"x" * 40_000))
        async with open_page(f"http://{host}:{port}/#/topics/orders", locale="en") as page:
            async with page.expect_download() as saving:
                await page.get_by_role("button", name="Save to a file").click()
            saved = await saving.value
            assert saved.suggested_filename == "orders.jsonl"
            lines = Path(await saved.path()).read_text().splitlines()
            told = [json.loads(line) for line in lines]
            assert [(r["offset"], r["value"]) for r in told[1:]] == [(1, "{}"), (0, "1")]
            assert len(told[0]["value"]) < 40_000
            assert [r.get("cut") for r in told] == [True, None, None]


async def test_a_phone_shows_what_became_of_a_share_groups_jobs() -> None:
    partition = {"topic": "jobs", "lag": 6, "seconds": 5, "committed": 0, "end": 20}
    partition |= {"waiting": 1, "taken": 2, "retrying": 3, "given_up": 1, "rejected": 3}
    partitions = [partition | {"partition": n, "dead_letter_topic": "failed"} for n in range(2)]
    group = {"type": "share", "state": "Stable", "members": [], "partitions": partitions}

    async def told(route: Route) -> None:
        await route.fulfill(json=group)

    async with running_node(pages=True) as node:
        assert node.node.addresses.http is not None
        host, port = node.node.addresses.http
        async with open_page("about:blank", width=390, height=664, locale="en") as page:
            await page.route("**/api/group?*", told)
            await page.goto(f"http://{host}:{port}/#/groups/workers")
            await page.get_by_role("link", name="failed").wait_for()
            totals = page.locator(".totals dd")
            assert await totals.all_inner_texts() == ["2", "4", "6", "8"]
            for total in await totals.all():
                box = await total.bounding_box()
                assert box is not None
                assert box["x"] + box["width"] <= 390


async def test_four_causes_and_their_next_steps_fit_on_the_first_screen_of_a_phone() -> None:
    """``test_verdict.py`` of the simulation looks for the cause in that many lines."""
    width, height = 390, 664  # what the bars of a phone's browser leave
    topics = [topic(1, (1,), name=f"{n}" * 249) for n in range(3)]
    disk = LogDir(1, "/var/lib/pegel/data/log", "", 1 << 40, 0, ())
    facts = ClusterFacts(
        cluster(2, 3), topics, {one.name: 2 for one in topics}, log_dirs=[disk], reserved={1: -1}
    )
    verdict = verdict_document(judge(facts))
    assert len(verdict["problems"]) == 4  # type: ignore[arg-type]

    async def told(route: Route) -> None:
        await route.fulfill(json={"last": 1, "updates": [{"verdict": verdict}]})

    async with running_node(pages=True) as node:
        assert node.node.addresses.http is not None
        host, port = node.node.addresses.http
        async with open_page("about:blank", width=width, height=height, locale="en") as page:
            await page.route("**/api/updates*", told)
            await page.goto(f"http://{host}:{port}/")
            last = page.locator(".problems .remedy").nth(2)  # the fourth problem is an effect
            await last.wait_for()
            box = await last.bounding_box()
            assert box is not None
            assert box["y"] + box["height"] <= height, json.dumps(verdict)
            assert await page.evaluate("document.documentElement.scrollWidth") <= width


async def test_a_dead_broker_is_one_warning_with_unbroken_commands_and_unchanged_names() -> None:
    start = "pegel server --config pegel-data/node-3/server.properties"
    here = Mock(way_back=lambda _node: start)
    facts = ClusterFacts(cluster(3), [topic(1, (1, 2), name="orders")], here=here)
    verdict = verdict_document(judge(facts))

    async def told(route: Route) -> None:
        await route.fulfill(json={"last": 1, "updates": [{"verdict": verdict}]})

    async with running_node(pages=True) as node:
        host, port = node.node.addresses.http
        async with open_page("about:blank", width=390, height=664, locale="en") as page:
            await page.route("**/api/updates*", told)
            await page.goto(f"http://{host}:{port}/")
            await page.locator(".problems").get_by_text("no spare broker").wait_for()
            assert await page.locator(".problems > li").count() == 1
            assert "\norders-0 " in await page.locator(".problems").inner_text()
            command = page.locator(".problems code")
            assert await command.all_inner_texts() == [start]
            assert await command.evaluate("one => one.clientHeight < 25")
            assert await page.evaluate("document.documentElement.scrollWidth") <= 390
