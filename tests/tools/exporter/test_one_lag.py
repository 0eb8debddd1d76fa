"""The broker, the exporter and the admin client (for commands and the page) agree about lag."""

from __future__ import annotations

import re
from contextlib import asynccontextmanager

import pytest

import pegel
from dev.support.node import running_node
from dev.support.waiting import until
from pegel_broker.monitoring.metrics import group_lag
from pegel_broker.monitoring.metrics.group_lag import GroupLag
from pegel_tools.exporter.collect import ClusterWatch

KEY = ("billing", "orders")


class Views:
    def __init__(self, node, client):
        self.node, self.client = node, client
        everything = re.compile(".*")
        self.exporter = ClusterWatch(
            client._cluster, topics=everything, groups=everything, timeout=60.0
        )
        self.broker = GroupLag(node.world, node.replicas, node.coordinators)

    async def lag(self):
        for _ in range(2):  # the second collection sees that the group stands still
            await self.broker.look()
            exported = await self.exporter.look()
        listed = {
            one.partition: one.records for one in await self.client.admin.group_lag("billing")
        }
        assert exported.unread[KEY] == listed
        assert self.broker.lags[KEY].records == sum(listed.values())
        return sum(listed.values())

    async def commit(self, offset):
        await self.client.admin.alter_group_offsets("billing", {("orders", 0): offset})


@asynccontextmanager
async def watched():
    few = {"offsets_topic_num_partitions": 1, "transaction_state_log_num_partitions": 1}
    async with running_node(**few) as running:
        host, port = running.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            await client.create_topic("orders", partitions=2)
            yield client, Views(running.node, client)


async def test_markers_and_aborted_records_at_the_end_are_no_lag():
    async with watched() as (client, views), client.producer(transactional_id="shop") as producer:
        core = views.node.replicas.replica("orders", 0).core

        async def write(count):
            await producer.begin_transaction()
            await producer.send_many("orders", [b"x"] * count, partition=0)

        await write(10)
        await producer.commit_transaction()
        await until(lambda: core.high_watermark == 11)
        await views.commit(10)
        assert await views.lag() == 0
        await write(50)
        assert await views.lag() == 51, "an open transaction may yet be committed"
        await producer.abort_transaction()
        await until(lambda: core.high_watermark == 62)
        assert await views.lag() == 0
        await write(1)
        await producer.commit_transaction()
        await until(lambda: core.high_watermark == 64)
        assert await views.lag() == 54


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.ci
async def test_a_partition_without_a_commit_has_lag_but_only_new_records_alert(protocol):
    async with watched() as (client, views):
        async with client.consumer("orders", group="billing", group_protocol=protocol) as member:
            await member.wait_for_assignment(60)
        await views.commit(0)
        await client.admin.delete_group_offsets("billing", [("orders", 1)])
        await client.send_many("orders", [b"old"] * 5, partition=1)
        assert await views.lag() == 5
        assert views.broker.waiting[KEY].records == 0
        await client.send_many("orders", [b"new"] * 1000, partition=1)
        assert await views.lag() == 1005
        assert views.broker.waiting[KEY].records == 1000
        errors = [dict(api.errors) for api in views.node.listener.accounting.all()]
        await views.exporter.look()
        assert [api.errors for api in views.node.listener.accounting.all()] == errors


async def test_a_program_that_chooses_its_partitions_has_no_lag_in_the_others():
    async with watched() as (client, views):
        await client.send("orders", b"x", partition=1)
        await views.commit(0)
        assert await views.lag() == 0


async def test_a_subscriber_to_many_topics_displaces_no_group_with_offsets(monkeypatch):
    monkeypatch.setattr(group_lag, "MAX_SERIES", 2)
    async with watched() as (client, views):
        await client.create_topic("refunds", partitions=1)
        await views.commit(0)
        async with client.consumer(
            "orders", "refunds", group="audit", commit="manual", offset_reset="earliest"
        ) as member:
            await member.wait_for_assignment(60)
            await views.broker.look()
        assert set(views.broker.lags) == {KEY, ("audit", "orders")}
        assert views.broker.dropped == 1
