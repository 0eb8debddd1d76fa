"""Eight consumers of our own client while their coordinator is killed."""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Iterator

import pytest

from dev.support.processes import PATIENT
from pegel import AsyncClient, CommitFailedError, CommittedOffset, TopicPartition
from pegel.consumer.consumer import Consumer
from pegel.testing import LocalCluster

pytestmark = pytest.mark.process
MEMBERS = PARTITIONS = 8


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    settings = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "4"}
    with LocalCluster(brokers=3, settings=settings | PATIENT) as cluster:
        yield cluster


class Reading:
    """The records that all members have read, and what each had committed before."""

    def __init__(self) -> None:
        self.read: dict[TopicPartition, list[int]] = {}
        self.committed: dict[TopicPartition, int] = {}
        self.stop = False

    async def member(self, consumer: Consumer) -> None:
        owed: dict[TopicPartition, int] = {}
        async with consumer:
            while owed or not self.stop:
                batch = await consumer.next_batch(timeout=0.1)
                if batch is not None:
                    tp = TopicPartition(batch.topic, batch.partition)
                    again = batch.offsets[0] < self.committed.get(tp, 0)
                    assert not again, "read again though committed"
                    self.read.setdefault(tp, []).extend(batch.offsets)
                    owed[tp] = batch.offsets[-1] + 1
                owed = {tp: offset for tp, offset in owed.items() if tp in consumer.assignment}
                try:
                    await consumer.commit(owed)
                except (
                    CommitFailedError
                ):  # the group is rebalancing: what is left here comes after it
                    continue
                self.committed |= owed
                owed = {}

    def count(self) -> int:
        return sum(len(set(offsets)) for offsets in self.read.values())


@pytest.mark.ci
async def test_the_coordinator_is_killed_while_eight_consume(cluster: LocalCluster) -> None:
    name = f"eight-{uuid.uuid4().hex[:10]}"
    async with AsyncClient(cluster.bootstrap) as client:
        await client.create_topic(name, partitions=PARTITIONS, replication=3)
        reading = Reading()
        tasks = [
            asyncio.create_task(
                reading.member(
                    client.consumer(
                        name,
                        group=name,
                        offset_reset="earliest",
                        commit="manual",
                        heartbeat_interval=0.2,
                        max_wait=0.1,
                    )
                )
            )
            for _ in range(MEMBERS)
        ]

        async def feed(count: int) -> None:
            for partition in range(PARTITIONS):
                await client.send_many(name, [b"x"] * count, partition=partition)

        async def until_read(count: int) -> None:
            while reading.count() < count:
                for task in tasks:
                    if task.done():
                        task.result()
                await asyncio.sleep(0.02)

        await feed(200)
        await until_read(200 * PARTITIONS)
        coordinator = (await client.admin.describe_group(name)).coordinator
        before = await client.admin.group_offsets(name, missing_ok=True)
        assert before
        feeding = asyncio.create_task(feed(300))
        cluster.kill(coordinator)
        try:
            await feeding
            await until_read(500 * PARTITIONS)
            group = await client.admin.describe_group(name)
            assert group.coordinator != coordinator
            assert len(group.members) == MEMBERS
            after = await client.admin.group_offsets(name, missing_ok=True)
            assert all(after[tp].offset >= o.offset for tp, o in before.items())
        finally:
            cluster.restart(coordinator)
        reading.stop = True
        await asyncio.gather(*tasks)
        assert {tp: sorted(set(o)) for tp, o in reading.read.items()} == {
            TopicPartition(name, i): list(range(500)) for i in range(PARTITIONS)
        }
        final = await client.admin.group_offsets(name, missing_ok=True)
        assert {tp: CommittedOffset(o.offset) for tp, o in final.items()} == {
            TopicPartition(name, i): CommittedOffset(500) for i in range(PARTITIONS)
        }
