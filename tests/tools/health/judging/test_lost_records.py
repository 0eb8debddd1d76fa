"""Tools report records that a group has lost, also after the group has skipped them."""

from __future__ import annotations

from contextlib import asynccontextmanager

import pytest

from dev.support.node import running_node
from pegel import AsyncClient
from pegel_broker.monitoring.metrics import group_lag, group_retention
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.requests import read_groups
from pegel_tools.health.judging.checks.groups import group_problems


async def test_health_names_a_group_that_has_lost_records():
    async def losses():
        problems = group_problems(await read_groups(client, (), 60, Gaps()))
        return [one.about for one in problems if one.kind == "group lost records"]

    async with running_node() as node:
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}") as client:
            await client.create_topic("t", partitions=1)
            await client.send_many("t", [b"x"] * 100)
            for group, offset in ("slow", 10), ("quick", 60):
                await client.admin.alter_group_offsets(group, {("t", 0): offset})
            await client.admin.delete_records({("t", 0): 60})
            for _ in range(3):  # before, while and after the coordinator counts them
                assert await losses() == [{"group": "slow", "records": 50}]
                await node.node.components().group_lag.look()
            await client.admin.alter_group_offsets("slow", {("t", 0): 100})
            assert await losses() == [{"group": "slow", "records": 50}]


@asynccontextmanager
async def watched_node():
    """Yield a client, and a function that returns the total of the metric for lost records."""

    async def lost():
        lag = node.node.components().group_lag
        for _ in range(2):  # the second look confirms a loss
            await lag.look()
        return sum(lag.lost.values())

    async with running_node() as node:
        host, port = node.node.addresses.client
        async with AsyncClient(f"{host}:{port}") as client:
            yield client, lost


async def test_a_topic_that_is_created_again_inherits_no_deletions():
    async with watched_node() as (client, lost):
        for records in 100, 20:
            await client.create_topic("t", partitions=1)
            await client.send_many("t", [b"x"] * records)
            await client.admin.alter_group_offsets("g", {("t", 0): records})
            await client.admin.delete_records({("t", 0): records - 10})
            assert await lost() == 0
            await client.admin.delete_topic("t")


async def test_a_loss_ends_when_its_offset_is_deleted():
    async with watched_node() as (client, lost):
        await client.create_topic("t", partitions=2)
        await client.send_many("t", [b"x"] * 100, partition=0)
        await client.admin.alter_group_offsets("g", {("t", 0): 10, ("t", 1): 0})
        await client.admin.delete_records({("t", 0): 60})
        assert await lost() == 50
        await client.admin.delete_group_offsets("g", [("t", 0)])
        assert await lost() == 0


@pytest.mark.parametrize(("limit", "expected"), [(10**9, 0), (120_000, 40)], ids=["small", "full"])
async def test_only_a_full_log_is_suspected_of_overtaking_a_group(monkeypatch, limit, expected):
    monkeypatch.setattr(group_retention, "_BEHIND_SECONDS", 0)
    monkeypatch.setattr(group_lag, "INTERVAL", 3_600)
    async with watched_node() as (client, lost):
        await client.create_topic("t", partitions=1, config={"retention.bytes": limit})
        await client.send_many("t", [b"x" * 1_000] * 100)
        await client.admin.alter_group_offsets("g", {("t", 0): 10})
        assert await lost() == 0
        await client.admin.alter_group_offsets("g", {("t", 0): 55})
        await client.admin.delete_records({("t", 0): 50})
        assert await lost() == expected
