"""The live page shows the subjects of a schema registry, and what changed between versions."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Iterator

import pytest

from dev.support.browser import open_page
from dev.support.node import running_node
from dev.support.schema_registry import SchemaRegistry, schema_registry
from pegel import AsyncClient, Plain
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from tests.broker.monitoring.http.page_requests import get

ID = {"name": "id", "type": "long"}
NOTE = {"name": "note", "type": "string", "default": "<b>none</b>"}


@pytest.fixture
def registry(monkeypatch: pytest.MonkeyPatch) -> Iterator[SchemaRegistry]:
    monkeypatch.setattr("pegel.schemas.registry.TIMEOUT", 120.0)
    with schema_registry() as running:
        running.register("shop/money.proto", {"schema": '"int"'})
        money = [{"name": "Money", "subject": "shop/money.proto", "version": 1}]
        for fields, references in (([ID], []), ([ID, NOTE], money)):
            text = json.dumps({"type": "record", "name": "Order", "fields": fields})
            running.register("orders-value", {"schema": text, "references": references})
        yield running


async def test_subjects_and_their_changes(registry: SchemaRegistry) -> None:
    async with running_node(pages=True, schema_registry_url=registry.url) as node:
        await node.create("orders")
        assert (await get(node, "subjects"))["subjects"] == [
            {"subject": "orders-value", "topic": "orders"},
            {"subject": "shop/money.proto", "topic": None},
        ]
        assert len((await get(node, "subjects", text="MONEY"))["subjects"]) == 1
        found = await get(node, "subject", subject="orders-value")
        assert [found[each] for each in ("version", "base", "id", "level")] == [2, 1, 3, "BACKWARD"]
        changed = [line for line in found["lines"] if line[0] != "same"]
        assert changed == [["added", f"    {json.dumps(NOTE)}"]]
        assert found["references"] == [["added", "Money", "shop/money.proto", 1]]
        back = await get(node, "subject", subject="orders-value", version=1, base=2)
        assert {change for change, _ in back["lines"]} == {"same", "removed"}
        assert "no such schema" in (await get(node, "subject", subject="none"))["error"]
        registry.is_away = True
        assert "503" in (await get(node, "subjects"))["error"]


@pytest.mark.ci
async def test_viewers_see_the_subjects_of_topics_that_they_may_describe(
    registry: SchemaRegistry,
) -> None:
    async with running_node(
        users="admin:s\nalice:s",
        http_authentication="basic",
        super_users="User:admin",
        authorizer_class_name=STANDARD_AUTHORIZER,
        schema_registry_url=registry.url,
    ) as node:
        alice = f"authorization: Basic {b64encode(b'alice:s').decode()}\r\n"
        host, port = node.node.addresses.client or ("", 0)
        async with AsyncClient(f"{host}:{port}", credentials=Plain("admin", "s")) as admin:
            await admin.admin.allow("alice", "describe", cluster=True)
            assert (await get(node, "subjects", alice))["subjects"] == []
            refused = await get(node, "subject", alice, subject="orders-value")
            assert "the right to describe the topic orders" in refused["error"]
            await admin.admin.allow("alice", "describe", topic="orders")
            (shown,) = (await get(node, "subjects", alice))["subjects"]
            assert (await get(node, "subject", alice, subject=shown["subject"]))["version"] == 2


@pytest.mark.browser
async def test_changes_in_a_browser(registry: SchemaRegistry) -> None:
    async with running_node(pages=True, schema_registry_url=registry.url) as node:
        host, port = node.node.addresses.http or ("", 0)
        async with open_page(f"http://{host}:{port}/", locale="en") as page:
            await page.get_by_role("link", name="Schemas").click()
            await page.get_by_role("link", name="orders-value").click()
            await page.locator("ins").get_by_text("<b>none</b>").wait_for()
            await page.get_by_role("button", name="Chinese").click()
            await page.get_by_text("新增 1 行，移除 0 行").wait_for()
            await page.get_by_role("link", name="shop/money.proto，版本 1").click()
            await page.get_by_role("heading", name="shop/money.proto").wait_for()
