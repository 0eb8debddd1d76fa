"""A share group works on while its brokers are upgraded to dead letters, and one is taken back."""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.errors import BrokerError
from pegel.protocol import dead_letters
from pegel.runtime.free_ports import Ports
from pegel_bench.chaos.releases import RELEASES

pytestmark = [pytest.mark.process, pytest.mark.long]

WITHOUT_DEAD_LETTERS = RELEASES["format-3"]
LETTERS = "dlq.jobs"


async def restart(nodes: Nodes, n: int, sources: Path) -> None:
    await asyncio.to_thread(nodes.stop, n)
    nodes.start(n, sources)
    await asyncio.to_thread(nodes.ready, n)


async def reject(client: pegel.AsyncClient, value: bytes) -> None:
    """Write a job and reject it, and any that come again because leaders have moved."""
    await client.send("jobs", value)
    async with client.queue("jobs", group="workers") as queue:
        async for job in queue:
            job.reject()
            if job.value == value:
                queue.stop()


async def until_level(client: pegel.AsyncClient, wanted: int) -> None:
    while ("share.version", wanted) not in [
        (one.name, one.level) for one in await client.admin.describe_features()
    ]:
        await asyncio.sleep(0.1)


async def upgrade(nodes: Nodes, client: pegel.AsyncClient) -> None:
    await restart(nodes, 1, ROOT)
    await reject(client, b"during the upgrade")
    with pytest.raises(BrokerError):
        await client.admin.update_feature("share.version", 2)
    with pytest.raises(BrokerError):
        await client.admin.alter_config("group", "workers", {dead_letters.TOPIC_SETTING: LETTERS})
    for n in (2, 3):
        await restart(nodes, n, ROOT)
    await client.admin.update_feature("share.version", 2)


async def fail_over_with_a_letter_due(nodes: Nodes, client: pegel.AsyncClient) -> None:
    """Returns when the next leader has written it."""
    settings = {
        dead_letters.TOPIC_SETTING: LETTERS,
        "errors.deadletterqueue.copy.record.enable": True,
    }
    await client.admin.alter_config("group", "workers", settings)
    await reject(client, b"before the failover")
    leader = (await client.admin.describe_topic("jobs")).partitions[0].leader
    nodes.running[leader].kill()
    await restart(nodes, leader, ROOT)
    allowed = {"errors.deadletterqueue.group.enable": True}
    await client.create_topic(LETTERS, partitions=1, replication=3, config=allowed)
    async with client.consumer(LETTERS, offset_reset="earliest") as letters:
        while (batch := await letters.next_batch(timeout=0.5)) is None:
            await reject(client, b"after it")
    assert batch.values[0] == b"before the failover"


def test_dead_letters_begin_when_all_brokers_know_them(tmp_path: Path) -> None:
    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        async with asyncio.timeout(2 * PATIENCE), pegel.AsyncClient(nodes.bootstrap) as client:
            await until_level(client, 1)
            await client.create_topic("jobs", partitions=1, replication=3)
            beginning = {"share.auto.offset.reset": "earliest"}
            await client.admin.alter_config("group", "workers", beginning)
            await upgrade(nodes, client)
            await fail_over_with_a_letter_due(nodes, client)
            await client.admin.alter_config("group", "workers", {dead_letters.TOPIC_SETTING: None})
            await restart(nodes, 1, old)
            await until_level(client, 1)
            await reject(client, b"with an old broker again")

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(WITHOUT_DEAD_LETTERS, tmp_path / "old")))
