"""In a real browser: the page's lists, figures and forms agree with the cluster."""

import json
import random
import time
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from dev.support.browser import open_page
from dev.support.node import running_node
from pegel import AsyncClient

pytestmark = pytest.mark.browser


@asynccontextmanager
async def cluster_and_page():
    """Yield a client, a browser's page, and a function that opens a view."""
    async with (
        running_node(pages=True) as node,
        AsyncClient("{}:{}".format(*node.node.addresses.client)) as client,
        open_page("about:blank", locale="en") as page,
    ):

        async def go(view):
            await page.goto("http://{}:{}/#/".format(*node.node.addresses.http) + view)

        yield client, page, go


async def press(page, name):
    await page.get_by_role("button", name=name, exact=True).click()


async def listed(page, count):
    """Wait until the list has that many records, and return their places."""
    await page.locator(".records" + f":has(li:nth-child({count}):last-child)").wait_for()
    return await page.locator(".records .place").all_inner_texts()


async def test_all_records_are_listed_and_saved_whatever_their_timestamps():
    rng, now = random.Random(0), int(time.time() * 1000)
    async with cluster_and_page() as (client, page, go):
        await client.create_topic("t", partitions=3)
        for partition in range(3):
            times = [now - rng.randrange(30_000) for _ in range(50)]
            await client.send_many("t", [b"x"] * 50, partition=partition, timestamps=times)
        await go("topics/t")
        await page.locator(".records li").first.wait_for()
        await page.get_by_label("Start at").select_option("oldest")  # without pressing Show
        more = page.get_by_role("button", name="More")
        while count := await more.count() and await page.locator(".records li").count():
            await more.click()
            await page.locator(".records li").nth(count).wait_for()
        async with page.expect_download() as saving:
            await press(page, "Save to a file")
        saved = map(json.loads, Path(await (await saving.value).path()).read_text().splitlines())
        places = sorted((r["partition"], r["offset"]) for r in saved)
        assert places == [(p, offset) for p in range(3) for offset in range(50)]


async def test_the_list_keeps_matching_the_log():
    async with cluster_and_page() as (client, page, go):
        await client.create_topic("t", partitions=1)
        await client.send_many("t", [b"x"] * 3)
        await go("topics/t")
        await listed(page, 3)
        await page.get_by_text("Delete its records or the topic").click()
        await press(page, "Delete all records …")
        await press(page, "Delete all records")
        await page.get_by_text("No records here.").wait_for()
        await page.get_by_text("Write a record").click()
        await press(page, "Write")
        assert await listed(page, 1) == ["0:3"]
        await client.send("t", b"before following")
        await page.get_by_text("were not there when this list was read").wait_for()
        await page.get_by_label("follow new records").check()
        await listed(page, 2)
        await client.send("t", b"while following")
        assert await listed(page, 3) == ["0:5", "0:4", "0:3"]
        await client.admin.delete_records({("t", 0): 5})
        assert await listed(page, 1) == ["0:5"]
        # Records that make room for newer ones can be read again.
        for end in (205, 405, 605):
            await client.send_many("t", [b"x"] * 200)
            await page.get_by_text(f"0:{end}", exact=True).wait_for()
        await page.get_by_label("follow new records").uncheck()
        await press(page, "More")
        assert await listed(page, 550) == [f"0:{offset}" for offset in range(605, 55, -1)]


async def test_a_topic_shows_its_own_lag_and_a_reset_moves_once():
    async with cluster_and_page() as (client, page, go):
        for name in ("events", "orders"):
            await client.create_topic(name, partitions=1)
            await client.send_many(name, [b"x"] * 70)
        await client.admin.alter_group_offsets("g", {("events", 0): 10, ("orders", 0): 70})
        await go("topics/orders")
        readers = page.get_by_role("region", name="Groups that read it")
        assert await readers.locator("td").last.inner_text() == "0"
        await go("groups/g")
        await page.get_by_role("combobox").first.select_option("shift")
        await page.get_by_role("spinbutton").fill("10")
        await press(page, "Show what would change")

        async def send_twice(route):
            await route.fetch()
            await route.continue_()

        await page.get_by_role("button", name="Reset", exact=True).wait_for()
        await page.route("**/api/reset", send_twice)
        await page.get_by_role("button", name="Reset", exact=True).dblclick()
        await page.get_by_text("The group continues from there").wait_for()
        assert (await client.admin.group_offsets("g"))["events", 0].offset == 20


async def test_forms_read_settings_as_they_are_typed_and_change_nothing_untouched():
    async with cluster_and_page() as (_, page, go):
        await go("topics")
        await page.get_by_text("No topics yet.").wait_for()
        await page.locator("summary", has_text="Create a topic").click()
        await page.get_by_placeholder("topic", exact=True).fill("t")
        await page.get_by_placeholder("retention.ms").fill("retention.ms=86400000.0")
        await press(page, "Create a topic …")
        assert (await page.get_by_role("alert").inner_text()).endswith("write 86400000")
        await page.get_by_placeholder("retention.ms").fill("retention.ms = 1000, flush.ms=5")
        await press(page, "Create a topic …")
        await press(page, "Create a topic")
        await page.get_by_role("link", name="t", exact=True).click()
        await page.locator("summary", has_text="Settings").click()
        await press(page, "Change a setting …")
        await page.get_by_text("No change.").wait_for()
        await page.get_by_placeholder("empty: the default").fill("")
        await press(page, "Change a setting …")
        preview = page.get_by_role("region", name="Change a setting").locator("td")
        await preview.first.wait_for()
        assert await preview.all_inner_texts() == ["flush.ms", "5", f"{2**63 - 1} (default)"]


async def test_a_change_of_the_language_translates_everything_and_keeps_what_was_typed():
    async with cluster_and_page() as (client, page, go):
        await client.create_topic("t", partitions=1)
        await go("topics/t")
        await page.get_by_text("Write a record").click()
        await page.get_by_role("textbox", name="value").fill("half")
        await press(page, "Chinese")
        assert await page.get_by_role("textbox", name="值").input_value() == "half"
        await go("topics")
        await press(page, "English")
        await page.locator("summary", has_text="Create a topic").click()
        await press(page, "Chinese")
        await page.get_by_placeholder("主題", exact=True).fill("t")
        await press(page, "建立主題 …")
        await page.get_by_text("已經有同名的主題").wait_for()
        await page.get_by_placeholder("主題", exact=True).fill("u")
        await press(page, "建立主題 …")
        await page.get_by_role("row", name="副本 – 1（預設值）").wait_for()
        await go("picture?why=t-0")
        await page.get_by_text("broker 1 領導 t-0").wait_for()
        assert "leads" not in await page.locator(".why").inner_text()


async def test_a_rate_does_not_depend_on_how_updates_arrive():
    def update(second):
        row = [0, 1, 0, [1], [1], 0, 121 * second, [121 * second], 0]
        return {"changes": {"topics": {"t": [row]}}, "seen_at": second}

    polls = iter(range(0, 10**6, 2))

    async def two_at_once(route):
        first = next(polls)
        await route.fulfill(json={"last": first, "updates": [update(first), update(first + 1)]})

    async with cluster_and_page() as (_, page, go):
        await page.route("**/api/updates*", two_at_once)
        await go("picture")
        await page.locator(".gauge .rate", has_text="121/s").wait_for()


async def test_a_lost_login_and_a_silent_server_are_explained():
    async with cluster_and_page() as (client, page, go):
        await client.create_topic("t", partitions=1)
        await go("topics/t")
        await page.get_by_text("No records here.").wait_for()
        await page.route("**/api/records*", lambda route: route.abort())
        await press(page, "Show")
        await page.get_by_text("Check that the cluster is running").wait_for()
        await page.route("**/api/updates*", lambda route: route.fulfill(status=401))
        await page.get_by_text("log in with the current password").wait_for()


async def test_a_preview_names_the_default_and_its_confirmation_keeps_to_it():
    async with cluster_and_page() as (client, page, go):
        await client.create_topic("t", partitions=1, config={"retention.ms": -1})
        await client.send_many("t", [b"old"] * 7, timestamps=[1_700_000_000_000] * 7)
        await go("topics/t")
        await page.locator("summary", has_text="Settings").click()
        await page.get_by_role("combobox", name="setting").select_option("retention.ms")
        await page.get_by_placeholder("empty: the default").fill("")
        await press(page, "Change a setting …")
        for text in "604800000 (default)", "up to 7 records":
            await page.get_by_role("cell", name=text).wait_for()
        await page.get_by_role("combobox", name="setting").select_option("min.insync.replicas")
        await page.get_by_placeholder("empty: the default").fill("5")
        await press(page, "Change a setting …")
        await page.get_by_text("the topic has only 1 replica").wait_for()
        await page.get_by_text("Delete its records or the topic").click()
        await press(page, "Delete all records …")
        await page.get_by_role("cell", name="counted as offsets").wait_for()
        await client.send_many("t", [b"new"] * 2)
        await press(page, "Delete all records")
        assert await listed(page, 2) == ["0:8", "0:7"]


@pytest.mark.parametrize(
    ("label", "wanted"),
    [
        ("contains text", "Müller"),
        ("contains text", "王小明"),
        ("contains text", "ärger"),
        ("JSON: customer.id=42", "a.b=1"),
        ("JSON: customer.id=42", "$.customer.id=42"),
    ],
)
async def test_a_search_finds_what_json_has_escaped_or_nested(label, wanted):
    async with cluster_and_page() as (client, page, go):
        await client.create_topic("t", partitions=1)
        value = {"names": "Müller 王小明 Ärger", "a.b": 1, "customer": {"id": 42}}
        await client.send_many("t", [json.dumps(value).encode(), b'{"names": "Muller"}'])
        await go("topics/t")
        await listed(page, 2)
        await page.get_by_label(label).fill(wanted)
        await press(page, "Show")
        assert await listed(page, 1) == ["0:0"]


async def test_the_forms_of_a_group_follow_what_is_left_of_it():
    async with cluster_and_page() as (client, page, go):
        for name in "pay", "ship":
            await client.create_topic(name, partitions=1)
        await client.admin.alter_group_offsets("g", {("pay", 0): 0, ("ship", 0): 0})
        await go("groups/g")
        await press(page, "Delete the offsets of a topic …")
        await press(page, "Delete the offsets of a topic")
        await page.get_by_role("link", name="pay").wait_for(state="detached")
        await press(page, "Delete the offsets of a topic …")
        await page.get_by_role("cell", name="ship-0").wait_for()
        assert await page.locator(".change select").input_value() == "ship"
        await client.admin.delete_group("g")
        await page.get_by_text("there is no group").wait_for()
        assert await page.locator("main table, main form").count() == 0
        await go("cluster")
        await page.get_by_text("These brokers have no authorizer").wait_for()


async def test_names_keep_their_case_and_a_response_that_is_cut_off_is_no_status():
    async with cluster_and_page() as (_, page, go):
        await page.route("**/api/groups*", lambda route: route.fulfill(status=200, body='{"gr'))
        await go("groups")
        await page.get_by_text("does not respond").wait_for()
        said = await page.evaluate(
            """async () => {
              const words = new URL("words.js", document.querySelector("script[type=module]").src);
              const { sentence } = await import(words);
              return ["solo has one", "all have one"].map((s) => sentence(s, new Set(["solo"])));
            }"""
        )
        assert said == ["solo has one", "All have one"]
