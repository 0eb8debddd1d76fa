"""``pegel cluster features`` on a node."""

from __future__ import annotations

import asyncio
import json
import sys

import pytest

import pegel
from dev.support.node import running_node
from pegel.admin.types import Feature
from pegel_controller.metadata.features import SUPPORTED
from pegel_tools.dry_run.features import check_downgrade

NAME = "transaction.version"
HIGHEST = SUPPORTED[NAME].highest


@pytest.mark.process
async def test_feature_levels_are_shown_and_changed() -> None:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client

        async def features(*arguments: str) -> tuple[int, str]:
            process = await asyncio.create_subprocess_exec(
                sys.executable,
                "-m",
                "pegel",
                "cluster",
                "features",
                *arguments,
                "-b",
                f"{host}:{port}",
                "--timeout",
                "60",
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.STDOUT,
            )
            out, _ = await process.communicate()
            assert process.returncode is not None
            return process.returncode, out.decode()

        async with pegel.AsyncClient(f"{host}:{port}") as client:
            found = await client.admin.describe_features()
            assert Feature(NAME, HIGHEST, 0, HIGHEST) in found
            assert {one.name for one in found} >= SUPPORTED.keys()
            code, out = await features("--json")
            assert [one["feature"] for one in json.loads(out)["features"]] == [
                one.name for one in found
            ]

            await client.create_topic("orders")
            async with client.producer(transactional_id="t") as producer, producer.transaction():
                await producer.send("orders", b"x")
                code, out = await features("downgrade", NAME, "0")
                assert code == 1
                assert f"stays at level {HIGHEST}: 1 transaction open, including that of 't'" in out
            assert await features("downgrade", NAME, "0") == (0, f"{NAME} has level 0\n")
            assert Feature(NAME, 0, 0, HIGHEST) in await client.admin.describe_features()
            assert "0-2" in (await features())[1]
            code, out = await features("downgrade", NAME, "1")
            assert (code, "use `upgrade`" in out) == (1, True)
            assert await features("upgrade", NAME) == (0, f"{NAME} has level {HIGHEST}\n")
            code, out = await features("upgrade", NAME, "1")
            assert (code, "use `downgrade`" in out) == (1, True)
            code, out = await features("upgrade", "color.version")
            assert (code, "there is no feature 'color.version'" in out) == (1, True)
            code, out = await features("upgrade", "metadata.version", "99")
            assert (code, "only supports version" in out) == (1, True)


async def test_groups_that_need_a_feature() -> None:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            await client.create_topic("orders")
            await client.send("orders", b"x")
            for feature in ("group.version", "share.version"):
                assert await check_downgrade(client, feature, 60) == ""
            async with client.consumer(
                "orders", group="billing", group_protocol="consumer", offset_reset="earliest"
            ) as consumer:
                assert await consumer.next_batch(timeout=60)
                found = await check_downgrade(client, "group.version", 60)
                assert found.startswith("used by 1 group, 'billing' first")
                assert await check_downgrade(client, "share.version", 60) == ""
            assert await check_downgrade(client, "group.version", 60) == ""
