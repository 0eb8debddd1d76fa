"""The live page of ``pegel up`` in a real browser, while its own buttons break the cluster."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from dev.support.browser import open_page
from pegel import Client
from pegel.testing import LocalCluster

if TYPE_CHECKING:
    from playwright.async_api import Page, Route

pytestmark = [pytest.mark.process, pytest.mark.browser]

MARKUP = "<img src=x onerror=document.title='broken'><b>bold</b>"


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    # Nobody is fenced because the machine is busy, but for those who are cut off or paused; and who
    # leads does so until the test breaks it.
    settings = {
        "broker.session.timeout.ms": "8000",
        "replica.lag.time.max.ms": "30000",
        "auto.leader.rebalance.enable": "false",
    }
    with LocalCluster(settings=settings) as found:
        yield found


async def _leader(page: Page, other_than: str = "") -> str:
    """The name of the leader, once it is another one: the timeline is updated before the page's
    marker."""
    nodes = page.locator(".node", has=page.locator(".flag"))
    if other_than:
        nodes = nodes.filter(has_not_text=other_than)
    return (await nodes.get_by_role("heading").inner_text()).split("⚑")[0].strip()


async def _written_again(page: Page, name: str, what: str) -> None:
    """Waits until another broker accepts writes after this one was killed, paused or cut off."""
    story = page.locator(".story", has_text=f"{name} was {what}")
    await story.locator("li.elected").wait_for()
    await story.locator("li.written").wait_for()


async def _broken_and_mended(page: Page, act: str, what: str, way_back: str) -> None:
    """Presses a button of the leader under load, waits for the recovery, and repairs the node."""
    name = await _leader(page)
    leader = page.locator(".node", has=page.get_by_text(name))
    await leader.get_by_role("button", name=act, exact=True).click()
    await _written_again(page, name, what)
    await _leader(page, other_than=name)
    await leader.get_by_role("button", name=way_back, exact=True).click()
    await leader.get_by_text("● running").wait_for()
    await page.locator(".gauge .tank.gone, .gauge .tank.behind").first.wait_for(state="detached")


@pytest.mark.nightly
def test_hidden_topics_are_not_counted(cluster: LocalCluster) -> None:
    with Client(cluster.bootstrap) as client:
        client.create_topic("seen")
        client.send("seen", b"1")
        with client.consumer("seen", group="g", offset_reset="earliest") as consumer:
            assert (
                consumer.next_batch(timeout=300) is not None
            )  # the group's topic has 50 partitions

    async def main() -> None:
        async with open_page(f"{cluster.page}#/picture", locale="en") as page:
            await page.locator(".gauge").first.wait_for()
            assert await page.locator(".map").count() == 0
            await page.get_by_label("internal topics").check()
            await page.locator(".map").first.wait_for()

    asyncio.run(main())


@pytest.mark.nightly
async def test_no_button_that_breaks_the_leader_loses_records(cluster: LocalCluster) -> None:
    async with open_page(f"{cluster.page}#/learn", locale="en") as page:
        await page.get_by_role("button", name="Start the load").click()
        await page.locator(".flag").wait_for()
        await _broken_and_mended(page, "Kill", "killed", "Start")
        await _broken_and_mended(page, "Pause", "paused", "Resume")
        await _broken_and_mended(page, "Disconnect", "disconnected", "Reconnect")
        await page.get_by_role("button", name="Stop the load").click()
        await page.get_by_role("button", name="Is anything lost?").click()
        await page.get_by_text("Nothing was lost").wait_for()
        await page.goto(f"{cluster.page}#/picture")
        await page.locator(".news").get_by_text("its process had exited").first.wait_for()


async def _press(page: Page, name: str, button: str) -> None:
    node = page.locator(".node", has=page.get_by_text(name))
    await node.get_by_role("button", name=button, exact=True).click()


async def _elected_after(page: Page, what: str) -> None:
    await page.locator(".story", has_text=what).locator(".elected").wait_for()


async def _begin(page: Page, acks: str) -> None:
    """Starts a load, with all nodes in sync."""
    await page.get_by_label("Acknowledged by").select_option(acks)
    await page.get_by_role("button", name="Start the load").click()
    await page.locator(".flag").wait_for()
    await page.locator(".tank.follower").nth(1).wait_for()


async def _counted(page: Page) -> str:
    """The final count, once the load has ended and all nodes are back."""
    await page.locator(".node", has_text="● running").nth(2).wait_for()
    await page.locator(".tank.follower").nth(1).wait_for()
    await page.get_by_role("button", name="Stop the load").click()
    await page.get_by_role("button", name="Is anything lost?").click()
    return await page.locator(".story [role=status]").inner_text()


@pytest.mark.nightly
async def test_the_tour_loses_records_without_acknowledgements(cluster: LocalCluster) -> None:
    async with open_page(f"{cluster.page}#/learn/acks", locale="en") as page:
        await _begin(page, "0")
        leader = await _leader(page)
        await _press(page, leader, "Pause")
        await _elected_after(page, f"{leader} was paused")
        await _press(page, leader, "Resume")
        assert "are gone" in await _counted(page)


@pytest.mark.nightly
async def test_the_tour_loses_records_that_only_the_leader_acknowledged(
    cluster: LocalCluster,
) -> None:
    async with open_page(f"{cluster.page}#/learn/acks", locale="en") as page:
        await _begin(page, "1")
        leader = await _leader(page)
        first, second = (name for name in ("Broker 1", "Broker 2", "Broker 3") if name != leader)
        # This follower may be the active controller. Until its successor renews the leader's
        # lease, writes wait for the ISR, so none of them could be lost.
        await _press(page, first, "Pause")
        await page.locator(".tank.gone").wait_for()
        # The first records after a pause still reach the follower's socket. The lease lasts longer.
        await _press(page, second, "Pause")
        await page.get_by_text("The controllers have lost their majority").wait_for()
        await _press(page, leader, "Kill")
        for follower in (first, second):
            await _press(page, follower, "Resume")
        await _elected_after(page, f"{leader} was killed")
        await _press(page, leader, "Start")
        assert "are gone" in await _counted(page)


@pytest.mark.nightly
async def test_the_tour_isolates_two_brokers_and_loses_nothing(cluster: LocalCluster) -> None:
    async with open_page(f"{cluster.page}#/learn/split", locale="en") as page:
        await _begin(page, "all")
        first = await _leader(page)
        await _press(page, first, "Disconnect")
        await _written_again(page, first, "disconnected")
        second = await _leader(page, other_than=first)
        await _press(page, second, "Disconnect")
        await page.get_by_text("The controllers have lost their majority").wait_for()
        for name in (first, second):
            await _press(page, name, "Reconnect")
        assert "Nothing was lost" in await _counted(page)


@pytest.mark.nightly
async def test_without_a_majority_of_controllers_the_page_says_that_writes_are_impossible(
    cluster: LocalCluster,
) -> None:
    async with open_page(f"{cluster.page}#/learn", locale="en") as page:
        await _begin(page, "1")
        leader = await _leader(page)
        others = [name for name in ("Broker 1", "Broker 2", "Broker 3") if name != leader]
        for name in others:
            await _press(page, name, "Kill")
        await page.get_by_text("The controllers have lost their majority").wait_for()
        await page.get_by_role("link", name="Water level").click()
        headline = page.locator(".headline.bad")
        await headline.get_by_text("nothing can be written: no controller leads").wait_for()
        assert await page.locator(".broker .badge").count() == 0
        await page.get_by_role("link", name="Cluster").click()
        await page.locator(".health.bad", has_text="no controller leads").wait_for()
        await page.get_by_role("link", name="Learn and try").click()
        for name in others:
            await _press(page, name, "Start")
        await page.get_by_role("link", name="Water level").click()
        await page.locator(".broker .badge").wait_for()


@pytest.mark.nightly
async def test_losing_one_of_two_voters_is_not_shown_as_a_failure_of_writes() -> None:
    with LocalCluster(brokers=2, observers=2) as cluster:
        async with open_page(f"{cluster.page}#/learn", locale="en") as page:
            await _begin(page, "1")
            leader = await _leader(page)
            await _press(page, "Broker 2" if leader == "Broker 1" else "Broker 1", "Kill")
            await page.get_by_text("The controllers have lost their majority").wait_for()
            assert await page.get_by_text("writes continue without an election").count() == 0


def test_user_input_is_escaped(cluster: LocalCluster) -> None:
    with Client(cluster.bootstrap) as client:
        client.create_topic("typed", replication=3)
        client.send("typed", MARKUP.encode(), key=MARKUP.encode(), headers=[(MARKUP, b"<i>x</i>")])
        client.admin.alter_group_offsets(MARKUP, {("typed", 0): 1})  # type: ignore[dict-item]

    async def main() -> None:
        async with open_page(f"{cluster.page}#/topics/typed", locale="en") as page:
            record = page.locator(".records li")
            await record.get_by_role("button").click()
            assert MARKUP in await record.locator("dl").inner_text()
            await page.goto(f"{cluster.page}#/groups")
            await page.get_by_role("link", name=MARKUP).click()
            await page.get_by_role("heading", name=MARKUP).wait_for()
            await page.get_by_role("button", name="Show what would change").click()
            await page.get_by_role("button", name="Reset", exact=True).click()
            await page.get_by_text("Done. The group continues from there.").wait_for()
            assert await page.locator("img, main b b, i").count() == 0
            assert "broken" not in await page.title()

    asyncio.run(main())


@pytest.mark.nightly
def test_records_are_shown_in_whatever_order_the_page_gets_its_data(cluster: LocalCluster) -> None:
    with Client(cluster.bootstrap) as client:
        client.create_topic("late", replication=3)
        client.send("late", b"x")

    async def main() -> None:
        is_live = asyncio.Event()

        async def answer_late(route: Route) -> None:
            await is_live.wait()
            await route.continue_()

        async with open_page(f"{cluster.page}#/topics/late", locale="en") as page:
            await page.route("**/api/about", answer_late)
            await page.reload()
            await page.locator(".connection.live").wait_for()
            is_live.set()
            await page.locator(".records li").wait_for()

    asyncio.run(main())


def test_a_produced_record_appears_at_once(cluster: LocalCluster) -> None:
    large = 12345678901234567890  # more than numbers of JavaScript hold
    with Client(cluster.bootstrap) as client:
        client.create_topic("written", replication=3)

    async def main() -> None:
        async with open_page(f"{cluster.page}#/topics/written", locale="en") as page:
            async with page.expect_response("**/api/records?*at=oldest*"):  # from here on
                await page.get_by_label("follow new records").check()
            await page.get_by_text("Write a record").click()
            await page.get_by_role("textbox", name="value").fill(f'{{"a":{large}}}')
            await page.get_by_role("button", name="Write", exact=True).click()
            await page.get_by_text("Written: partition 0, offset 0.").wait_for()
            record = page.locator(".records li")
            await record.get_by_role("button").click()
            assert f'{{\n  "a": {large}\n}}' in await record.locator("dl").inner_text()
            await page.goto(f"{cluster.page}#/cluster")
            await page.get_by_text("Healthy").wait_for()

    asyncio.run(main())


@pytest.mark.nightly
async def test_a_mistyped_address_still_shows_a_page(cluster: LocalCluster) -> None:
    async with open_page(f"{cluster.page}#/topics/100%", locale="en") as page:
        await page.get_by_role("heading", name="100%").wait_for()
        await page.keyboard.press("Tab")
        await page.keyboard.press("Enter")  # skips to the content, and stays where it is
        assert await page.evaluate("document.activeElement.id") == "content"
        await page.get_by_role("heading", name="100%").wait_for()
        await page.goto(f"{cluster.page}#/toString")
        await page.locator(".summary").wait_for()


@pytest.mark.nightly
def test_thousands_of_partitions_can_be_searched_and_selected(cluster: LocalCluster) -> None:
    with Client(cluster.bootstrap) as client:
        for number in range(10):
            client.create_topic(f"many-{number}", partitions=300, replication=1, timeout=120)

    async def main() -> None:
        async with open_page(cluster.page, width=390, height=844, locale="en") as page:
            await page.locator(".band").nth(9).wait_for()
            assert await page.locator(".gauge").count() < 20
            await page.get_by_role("searchbox").fill("many-7-299")
            await page.locator("#p-many-7-299").wait_for()
            assert await page.locator(".gauge").count() == 1
            wide = await page.evaluate("document.documentElement.scrollWidth")
            assert wide <= 390

    asyncio.run(main())


@pytest.mark.nightly
async def test_a_page_that_loses_its_node_says_so_and_reconnects(cluster: LocalCluster) -> None:
    node = cluster.nodes[2]  # another test's buttons may have restarted it
    node.pid = int((node.data_dir / "node.lock").read_text())

    async with open_page(f"http://{cluster.nodes[2].http}/", locale="en") as page:
        await page.locator(".connection.live").wait_for()
        await asyncio.to_thread(cluster.kill, 2)
        await page.get_by_role("alert").get_by_text("No response from this node").wait_for()
        await asyncio.to_thread(cluster.restart, 2)
        await page.locator(".connection.live").wait_for()
        assert await page.get_by_role("alert").count() == 0
