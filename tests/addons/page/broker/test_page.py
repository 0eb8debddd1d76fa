"""A node's live page, as a browser requests it."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import urljoin

import pytest

from dev.support.node import NodeUnderTest, produce, records, running_node
from pegel_addons.page.site import live
from pegel_broker.node.http_part import HttpPart
from pegel_controller.metadata import MetadataImage
from tests.broker.monitoring.http.page_requests import OWN, ask


class Watcher:
    """A browser's event stream, merged as the page does."""

    def __init__(self, reader: asyncio.StreamReader) -> None:
        self._reader = reader
        self._rest = b""

    async def next(self, wanted: str) -> Any:
        """The next event that has ``wanted``."""
        async with asyncio.timeout(120):
            while True:
                line = await self._reader.readuntil(b"\n")
                if line.startswith(b"data: "):
                    told = json.loads(line[6:])
                    if wanted in told:
                        return told[wanted]


@asynccontextmanager
async def watching(node: NodeUnderTest) -> AsyncIterator[Watcher]:
    assert node.node.addresses.http is not None
    reader, writer = await asyncio.open_connection(*node.node.addresses.http)
    writer.write(b"GET /page/api/live HTTP/1.0\r\nhost: localhost\r\n\r\n")
    try:
        yield Watcher(reader)
    finally:
        writer.close()


def _has_risen(changes: Any) -> bool:
    """Whether the two records of the topic ``t`` are committed, not only appended."""
    partitions = changes.get("topics", {}).get("t")
    return bool(partitions) and partitions[0][5:8] == [0, 2, [2]]


async def test_browsers_get_the_page_and_programs_get_json() -> None:
    async with running_node(pages=True) as node:
        head, page = await ask(node, "/", "accept: text/html,*/*\r\n")
        assert b"<!doctype html>" in page
        assert "default-src 'none'" in head
        # Its links are relative: the page may be behind a proxy with a path prefix.
        for path in ("/", "/page/"):
            _, page = await ask(node, path, "accept: text/html,*/*\r\n")
            assert b'="/' not in page
            script = page.partition(b'src="')[2].partition(b'"')[0].decode()
            head, source = await ask(node, urljoin(path, script))
            assert "immutable" in head
            assert b"import" in source
        assert json.loads((await ask(node, "/"))[1])["node_id"] == 1
        head, _ = await ask(node, "/page/../../secret")
        assert " 404 " in head.splitlines()[0] + " "


async def test_all_visitors_see_the_water_rise_and_nothing_is_read_without_visitors() -> None:
    async with running_node(pages=True) as node:
        await node.create("t")
        page = node.node.part(HttpPart).page
        assert page is not None
        async with watching(node) as one, watching(node) as other:
            for watcher in (one, other):
                view = await watcher.next("view")
                assert view["topics"]["t"][0][5:8] == [0, 0, [0]]
            client = await node.connect()
            await produce(client, "t", records(b"x", b"y"))
            for watcher in (one, other):
                while not _has_risen(await watcher.next("changes")):
                    pass
            await node.create("new")
            while "new" not in (await one.next("changes")).get("topics", {}):
                pass
        async with asyncio.timeout(120):
            while page.loaded.live.viewers or page.loaded.live.is_looking:
                await asyncio.sleep(0.01)


async def test_all_tabs_share_one_source_of_events(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(live, "_KEPT_SECONDS", 600.0)  # no tab is too late for the changes
    async with running_node(pages=True) as node:
        await node.create("t")
        page = node.node.part(HttpPart).page
        assert page is not None

        async def poll(after: int) -> Any:
            head, body = await ask(node, f"/page/api/updates?after={after}")
            assert " 200" in head
            return json.loads(body)

        async def poll_for(last: int, is_wanted: Callable[[Any], bool]) -> int:
            async with asyncio.timeout(120):
                while True:
                    told = await poll(last)
                    last = told["last"]
                    if any(is_wanted(update) for update in told["updates"]):
                        return last
                    await asyncio.sleep(0.05)

        tabs = [await poll_for(-1, lambda update: "view" in update) for _ in range(20)]
        client = await node.connect()
        await produce(client, "t", records(b"x", b"y"))
        for last in tabs:
            await poll_for(last, lambda update: _has_risen(update.get("changes", {})))
        assert "view" in (await poll(1))["updates"][0], "that was too long ago"
        assert page.loaded.live.is_watched


async def test_groups_are_visible_to_authorized_users() -> None:
    async with running_node(pages=True, page_access="look") as node:
        head, told = await ask(node, "/v1/groups")
        assert " 403" in head
        assert "page.access" in json.loads(told)["error"]


async def test_permissions_of_visitors() -> None:
    async with running_node(pages=True) as node:
        await node.create("t")
        head, told = await ask(node, "/page/api/explain?topic=t&partition=0")
        assert "broker 1 leads t-0" in json.loads(told)["why"]
        for path, words in {
            "/page/api/explain?topic=t&partition=x": "not a number",
            "/page/api/explain?topic=t": "missing",
            "/page/api/explain?topic=none&partition=0": "no topic",
            f"/page/api/explain?topic=t&partition={2**31}": "from 0 to",
            # This timestamp would make the node search for records and nothing else for 5 s.
            "/page/api/records?topic=t&limit=0": "from 1 to",
            # With one digit less it is a time in nanoseconds.
            f"/page/api/records?topic=t&at=time&value={2**64}": "may be seconds or milliseconds",
        }.items():
            assert words in json.loads((await ask(node, path))[1])["error"]
        for headers in ("host: evil.example\r\n", "origin: http://evil.example\r\n"):
            head, _ = await ask(node, "/page/api/about", headers)
            assert " 403" in head
        head, _ = await ask(node, "/page/api/about", OWN + "content-length: 3000000\r\n")
        assert " 413" in head


async def test_without_access_there_is_no_page() -> None:
    async with running_node(pages=True, page_access="none") as node:
        assert json.loads((await ask(node, "/", "accept: text/html\r\n"))[1])["node_id"] == 1
        assert " 404" in (await ask(node, "/page/"))[0]


async def test_a_node_without_known_brokers_shows_no_other_cluster(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """It must not connect to whatever listens on localhost:9092."""
    async with running_node(pages=True) as node:
        monkeypatch.setattr("pegel_addons.page.broker.routes._image", lambda _: MetadataImage())
        head, told = await ask(node, "/page/api/health")
        assert " 502" in head
        assert "does not know any broker yet" in json.loads(told)["error"]


@pytest.mark.ci
@pytest.mark.process
def test_a_node_does_not_import_the_page_or_the_client_at_its_start() -> None:
    """They would take a tenth of an idle broker's memory."""
    program = "import sys, pegel_broker.node.run; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert "pegel_addons.page.broker.on_demand" in loaded
    assert not {"pegel.client", "pegel.admin", "pegel_addons.page.site.site"} & set(loaded)
