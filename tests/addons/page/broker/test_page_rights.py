"""The live page follows its viewer's rights, also after it has been opened."""

from __future__ import annotations

import asyncio
from base64 import b64encode
from contextlib import asynccontextmanager, closing

import pytest

from dev.support.node import running_node
from pegel import AsyncClient, Plain
from pegel.metrics import http
from pegel_addons.page.broker.routes import _hosts
from pegel_broker.config.node_config import NodeConfig
from pegel_controller.config.broker_keys import STANDARD_AUTHORIZER
from tests.broker.monitoring.http.page_requests import get

ALICE = f"authorization: Basic {b64encode(b'alice:s').decode()}\r\n"


@asynccontextmanager
async def secured():
    async with running_node(
        users="admin:s\nalice:s",
        http_authentication="basic",
        super_users="User:admin",
        authorizer_class_name=STANDARD_AUTHORIZER,
    ) as node:
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}", credentials=Plain("admin", "s")) as client:
            await client.admin.allow("alice", "describe", cluster=True)
            yield node, client


@pytest.mark.parametrize("loss", ["user", "right"])
async def test_an_open_stream_ends_when_its_user_may_no_longer_look(monkeypatch, loss):
    monkeypatch.setattr(http, "RECHECK_INTERVAL", 0.01)
    async with secured() as (node, client), asyncio.timeout(120):
        reader, writer = await asyncio.open_connection(*node.node.addresses.http)
        with closing(writer):
            writer.write(f"GET /page/api/live HTTP/1.1\r\nhost: localhost\r\n{ALICE}\r\n".encode())
            assert b" 200" in await reader.readline()
            await asyncio.sleep(3 * http.RECHECK_INTERVAL)
            await client.create_topic("still-shown", partitions=1)
            await reader.readuntil(b"still-shown")
            if loss == "user":
                await client.admin.delete_user("alice")
            else:
                await client.admin.deny("alice", "describe", cluster=True)
            await reader.read()
            assert reader.at_eof()


async def test_the_settings_of_a_topic_need_the_right_to_describe_them():
    async with secured() as (node, client):
        await client.create_topic("t", partitions=1)
        await client.admin.allow("alice", "describe", topic="t")
        assert set(await get(node, "settings", ALICE, topic="t")) == {"error", "kinds"}
        await client.admin.allow("alice", "describe-configs", topic="t")
        assert (await get(node, "settings", ALICE, topic="t"))["settings"]


def test_the_page_goes_by_the_names_of_its_own_node():
    controllers = {1: ("inner-1", 9093), 2: ("inner-2", 9093)}
    config = NodeConfig(
        1, "/data", controllers, advertise=("Broker-1", 9092), settings={"page.hosts": "proxy"}
    )
    assert _hosts(config) == {"broker-1", "inner-1", "proxy"}


async def test_events_name_a_changed_setting_but_not_its_value():
    async with secured() as (node, client), asyncio.timeout(120):
        await client.create_topic("t", partitions=1, config={"retention.ms": 987_654_321})
        reader, writer = await asyncio.open_connection(*node.node.addresses.http)
        with closing(writer):
            writer.write(f"GET /page/api/live HTTP/1.1\r\nhost: localhost\r\n{ALICE}\r\n".encode())
            shown = await reader.readuntil(b"retention.ms") + await reader.readline()
        assert "987654321" not in shown.decode()
        assert "987654321" not in str(await get(node, "explain", ALICE, topic="t", partition=0))
