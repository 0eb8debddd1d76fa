"""The time indexes of 0.4.0 are no damage."""

from __future__ import annotations

import asyncio
import time
from contextlib import closing
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.admin.types import ConfigResourceType
from pegel.runtime.networks.free_ports import Ports
from pegel_bench.chaos.releases import COMMITS

pytestmark = [pytest.mark.process, pytest.mark.long]

RELEASE = COMMITS["0.4.0"]
YEAR_MS = 365 * 86_400_000
STAMPED = ("checked", "unchecked")
RECORDS = 30


async def _write_with_a_wrong_clock(client: pegel.AsyncClient) -> None:
    config = {"message.timestamp.type": "LogAppendTime", "segment.bytes": 1 << 20}
    for topic in STAMPED:
        await client.create_topic(topic, partitions=1, replication=3, config=config)
        for _ in range(RECORDS):
            await client.send(topic, bytes(100_000), timestamp=int(time.time() * 1000) + YEAR_MS)
    await client.create_topic("t", partitions=1, replication=3, config={"segment.bytes": 1 << 20})


async def _check_and_expire(client: pegel.AsyncClient) -> None:
    await _assert_intact(client, "checked")
    for topic in STAMPED:
        await client.admin.alter_config(ConfigResourceType.TOPIC, topic, {"retention.ms": 1})
    async with client.consumer(partitions=[(topic, 0) for topic in STAMPED]) as consumer:
        async with asyncio.timeout(PATIENCE):
            while set((await consumer.beginning_offsets()).values()) != {RECORDS}:
                await asyncio.sleep(0.2)
    await _transact(client)


async def _transact(client: pegel.AsyncClient) -> None:
    async with client.producer(transactional_id="writer") as producer:
        for _ in range(RECORDS // 2):
            await producer.begin_transaction()
            await producer.send("t", bytes(100_000))
            await producer.abort_transaction()
        async with producer.transaction():
            await producer.send("t", b"committed")


async def _remove_a_segment(client: pegel.AsyncClient) -> None:
    await client.admin.delete_records({("t", 0): RECORDS})
    await _transact(client)


async def _find_all_intact(client: pegel.AsyncClient) -> None:
    for topic in *STAMPED, "t":
        await _assert_intact(client, topic)
    async with client.consumer("t", offset_reset="earliest", isolation="read_committed") as reader:
        assert [(await anext(reader)).value for _ in range(2)] == [b"committed"] * 2


async def _assert_intact(client: pegel.AsyncClient, topic: str) -> None:
    for broker in 1, 2, 3:
        assert (await client.admin.check_replica(topic, 0, broker)).state == "intact"


def test_an_upgrade(tmp_path: Path) -> None:
    async def use(bootstrap: str, work) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            await work(client)

    old = sources_of(RELEASE, tmp_path / "old")
    steps = (
        (old, _write_with_a_wrong_clock),
        (ROOT, _check_and_expire),
        (ROOT, _remove_a_segment),
        (ROOT, _find_all_intact),
    )
    with Ports() as ports:
        nodes = Nodes(tmp_path, ports)
        for sources, work in steps:
            with closing(nodes):
                nodes.start_all(sources, "--set", "log.retention.check.interval.ms=200")
                asyncio.run(use(nodes.bootstrap, work))
    logged = "".join(log.read_text() for log in tmp_path.glob("*.log"))
    assert "index_rebuilt" in logged
    assert not {"replica_damaged", "replica_offline", "checkpoint_ignored"} & {*logged.split()}
