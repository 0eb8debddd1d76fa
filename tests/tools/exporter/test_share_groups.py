"""``pegel exporter`` with a share group, on a real node."""

from __future__ import annotations

import re
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

import pegel
from dev.support.node import running_node
from pegel.admin.group_kinds import GroupPosition
from pegel.cluster.cluster import Cluster
from pegel.queues import admin
from pegel.queues.admin import ShareGroups
from pegel.queues.offsets import all_share_positions
from pegel_tools.exporter.collect import ClusterWatch
from pegel_tools.exporter.readings import readings

Positions = dict[pegel.TopicPartition, GroupPosition]


def _watch(client: pegel.AsyncClient) -> ClusterWatch:
    cluster, everything = client._cluster, re.compile(".*")
    kinds = [ShareGroups(cluster)]
    return ClusterWatch(
        cluster, topics=everything, groups=everything, timeout=60.0, group_kinds=kinds
    )


@asynccontextmanager
async def connected() -> AsyncIterator[pegel.AsyncClient]:
    async with running_node() as node:
        assert node.node.addresses.client is not None
        host, port = node.node.addresses.client
        async with pegel.AsyncClient(f"{host}:{port}") as client:
            yield client


async def test_a_share_group_has_lag_and_progress() -> None:
    async with connected() as client:
        await client.create_topic("jobs", partitions=1)
        beginning = {"share.auto.offset.reset": "earliest"}
        await client.admin.alter_config("group", "workers", beginning)
        await client.send_many("jobs", [b"%d" % i for i in range(10)])
        watch = _watch(client)
        async with client.queue("jobs", group="workers") as queue:
            (await anext(queue)).reject()
            await anext(queue)
            await anext(queue)
            page = {metric.name: dict(points) for metric, points in readings(await watch.look())}
        labels = ("workers", "jobs", "0")
        assert page["kafka_consumergroup_members"] == {("workers",): 1}
        assert page["kafka_consumergroup_current_offset"] == {labels: 2}
        assert page["kafka_consumergroup_lag"] == {labels: 8}
        assert page["kafka_consumergroup_lag_seconds"][labels] > 0
        assert page["kafka_sharegroup_in_flight_records"] == {labels: 1}
        assert page["kafka_sharegroup_rejected_records_total"] == {labels: 1}
        assert page["kafka_sharegroup_redelivered_records_total"] == {labels: 0}
        assert page["kafka_sharegroup_given_up_records_total"] == {labels: 0}
        assert watch.errors == 0


async def test_jobs_written_during_a_collection_do_not_look_old(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with connected() as client:
        await client.create_topic("jobs", partitions=1)
        beginning = {"share.auto.offset.reset": "earliest"}
        await client.admin.alter_config("group", "workers", beginning)
        hour_ago = int(1000 * (time.time() - 3600))
        await client.send_many("jobs", [b"old"] * 5, timestamps=hour_ago)
        async with client.queue("jobs", group="workers") as queue:
            for _ in range(5):
                (await anext(queue)).accept()

        async def late(cluster: Cluster, group: str, timeout: float) -> Positions:
            await client.send_many("jobs", [b"new"] * 3)
            return await all_share_positions(cluster, group, timeout)

        monkeypatch.setattr(admin, "all_share_positions", late)
        watch = _watch(client)
        page = {metric.name: dict(points) for metric, points in readings(await watch.look())}
        assert page["kafka_consumergroup_lag_seconds"]["workers", "jobs", "0"] < 3600
