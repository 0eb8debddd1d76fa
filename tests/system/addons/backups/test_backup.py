"""A backup under load, the loss of all hosts, and a new cluster restored to a time between two
backups."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

import pytest

import pegel
from dev.support.load import Load
from dev.support.processes import PATIENT
from pegel.testing import LocalCluster
from tests.system.process.command import pegel_command

pytestmark = [pytest.mark.process, pytest.mark.ci]


def run(cluster: LocalCluster, *arguments: str) -> str:
    code, out, err = pegel_command(cluster, "backup", *arguments, "--timeout", "60")
    assert code == 0, err
    return out


def test_all_records_acknowledged_by_then_are_restored(tmp_path: Path) -> None:
    place = str(tmp_path / "backup")
    acknowledged: list[int] = []

    async def lose(cluster: LocalCluster) -> int:
        """Returns the time when ``acknowledged`` was complete."""
        async with pegel.AsyncClient(cluster.bootstrap) as client:
            await client.create_topic("orders", partitions=3, replication=3)
            async with Load(client, "orders", 3) as load:
                await load.more(100)
                await asyncio.to_thread(run, cluster, "create", place)
                await load.more(100)
                acknowledged[:] = load.sent
                chosen = time.time_ns() // 1_000_000
                await load.more(100)
                await asyncio.to_thread(run, cluster, "create", place)
        for node_id in cluster.nodes:
            cluster.kill(node_id)
        return chosen

    async def check(bootstrap: str, chosen: int) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            topic = await client.admin.describe_topic("orders", offsets=True)
            for p, sent in zip(topic.partitions, acknowledged, strict=True):
                assert p.end_offset is not None
                tp = pegel.TopicPartition("orders", p.partition)
                found: list[pegel.ConsumerRecord] = []
                async with client.consumer(partitions=[tp], offset_reset="earliest") as consumer:
                    while len(found) < p.end_offset:
                        found += await consumer.next_batch(timeout=180) or ()
                assert len(found) >= sent
                values = [b"%d:%d" % (p.partition, i) for i in range(len(found))]
                assert [record.value for record in found] == values
                assert all(record.timestamp <= chosen for record in found)

    with LocalCluster(settings=PATIENT) as cluster:
        chosen = asyncio.run(lose(cluster))
    with LocalCluster(settings=PATIENT) as cluster:
        run(cluster, "restore", place, "--until", str(chosen))
        asyncio.run(check(cluster.bootstrap, chosen))
