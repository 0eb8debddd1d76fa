"""In a real browser: while a broker is down, the page passes no part off as the whole."""

import pytest

from dev.support.browser import open_page
from pegel import AsyncClient
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.browser]


@pytest.fixture
def cluster():
    settings = {"broker.session.timeout.ms": "8000", "auto.leader.rebalance.enable": "false"}
    with LocalCluster(settings=settings) as found:
        yield found


async def press(within, name):
    await within.get_by_role("button", name=name, exact=True).click()


async def order(cluster, page, **what):
    """Press a node's button, as in another tab."""
    address, headers = f"{cluster.page}page/api/order", {"x-pegel-page": "1"}
    assert (await page.request.post(address, data=what, headers=headers)).ok


async def test_a_partition_without_a_leader_is_named_or_the_change_is_refused(cluster):
    async with AsyncClient(cluster.bootstrap) as client, open_page("about:blank") as page:
        await client.admin.create_topic("t", partitions=3, replication=1)
        for partition in range(3):
            await client.send_many("t", [b"x"] * 20, partition=partition)
        offsets = {("t", partition): 10 for partition in range(3)}
        await client.admin.alter_group_offsets("g", offsets)
        victim = (await client.admin.describe_topic("t")).partitions[1].leader
        await page.goto(f"{cluster.page}#/learn")
        await press(page.locator(".node", has_text=f"Broker {victim}"), "Kill")
        await page.goto(f"{cluster.page}#/topics/t?key=missing")
        while not await page.get_by_text("partition 1 are left out").count():
            await press(page, "Show")  # until every broker knows
        await page.get_by_text("40 records searched", exact=True).wait_for()
        await page.get_by_role("cell", name="at least 20").wait_for()
        await page.get_by_text("Delete its records or the topic").click()
        await press(page, "Delete all records …")
        await page.get_by_role("alert").get_by_text("t-1 has no leader").wait_for()
        await page.goto(f"{cluster.page}#/groups/g")
        await page.get_by_text("at least 20 records behind").wait_for()
        await page.get_by_text("The lag in t-1 is unknown").wait_for()
        await press(page, "Show what would change")
        await page.get_by_role("alert").get_by_text("t-1 has no leader").wait_for()
        await page.goto(f"{cluster.page}#/topics/t?at=oldest")
        await page.locator(".records li").nth(39).wait_for()
        await order(cluster, page, act="start", node=victim)
        await press(page, "Read it again")
        while await page.get_by_text("partition 1 are left out").count():
            await press(page, "Show")
        await press(page, "More")
        await page.locator(".records li").nth(59).wait_for()


async def test_a_failure_outdates_the_count_and_shows_no_election_of_other_topics(cluster):
    async with AsyncClient(cluster.bootstrap) as client, open_page("about:blank") as page:
        await client.admin.create_topic("try-it", partitions=1, replication=3)
        await client.admin.create_topic("others", partitions=60, replication=3)
        await page.goto(f"{cluster.page}#/learn")
        await press(page, "Is anything lost?")
        await page.get_by_text("There is nothing to check").wait_for()
        await press(page, "▶ Start the load")
        await page.locator(".level", has_not_text="safe 0").wait_for()
        await page.get_by_text("There is nothing to check").wait_for(state="detached")
        await press(page, "Is anything lost?")
        await page.get_by_text("Nothing was lost").wait_for()
        follower = (await client.admin.describe_topic("try-it")).partitions[0].replicas[1]
        await order(cluster, page, act="kill", node=follower)
        await page.locator(".story li.fenced").wait_for()
        assert await page.locator(".story li.elected, .story [role=status]").count() == 0
