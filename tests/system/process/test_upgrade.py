"""Nodes are upgraded one by one while a client writes; releases that are too old are refused.

The old release comes from this repository's history; without that, the test is skipped.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE, Load
from dev.support.upgrades import ROOT, Nodes, roll, sources_of
from dev.support.waiting import wait_until
from pegel.runtime.networks.free_ports import Ports
from pegel_bench.chaos.releases import COMMITS, PEERS

pytestmark = [pytest.mark.process, pytest.mark.long]

WITHOUT_TRANSACTION_AGES = COMMITS["0.4.0"]


@pytest.mark.parametrize("commit", PEERS)
def test_an_upgrade_from_a_recent_release_and_back(commit: str, tmp_path: Path) -> None:
    """Nothing has to be disabled first."""

    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            config = {"min.insync.replicas": 2}
            await client.admin.create_topic("t", partitions=3, replication=3, config=config)
            async with Load(client, "t", 3) as load:
                await load.more(100)
                for offset, sources in enumerate((ROOT, old)):
                    await client.admin.alter_group_offsets("g", {("t", 0): offset})
                    await roll(nodes, sources, load)
                    assert (await client.admin.group_offsets("g"))["t", 0].offset == offset
            assert await load.findings(client) == []

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(commit, tmp_path / "old")))


def test_the_topics_of_0_8_0_keep_their_replicas_and_their_minimum(tmp_path: Path) -> None:
    """Only internal topics and new ones get today's defaults."""

    async def shapes(client: pegel.AsyncClient) -> dict[str, tuple[int, str]]:
        topics = await client.admin.list_topics(internal=True)
        minimums = await client.admin.topic_settings(
            "min.insync.replicas", [t.name for t in topics]
        )
        return {t.name: (min(len(p.isr) for p in t.partitions), minimums[t.name]) for t in topics}

    async def until_shapes(client: pegel.AsyncClient, expected: dict[str, tuple[int, str]]) -> None:
        while await shapes(client) != expected:
            await asyncio.sleep(0.2)

    async def create(client: pegel.AsyncClient) -> None:
        await client.admin.create_topic("t", partitions=3, replication=3)
        await client.admin.create_topic("single")
        await client.admin.create_topic("__consumer_offsets", partitions=2, replication=1)

    async def check(client: pegel.AsyncClient) -> None:
        expected = {"t": (3, "1"), "single": (1, "1"), "__consumer_offsets": (3, "2")}
        await until_shapes(client, expected)
        await client.admin.create_topic("new")
        await until_shapes(client, expected | {"new": (3, "2")})

    async def use(bootstrap: str, work) -> None:
        async with asyncio.timeout(2 * PATIENCE), pegel.AsyncClient(bootstrap) as client:
            await work(client)

    old = sources_of(COMMITS["0.8.0"], tmp_path / "old")
    with Ports() as ports:
        nodes = Nodes(tmp_path, ports)
        for sources, work in (old, create), (ROOT, check):
            with closing(nodes):
                nodes.start_all(sources)
                asyncio.run(use(nodes.bootstrap, work))


@pytest.mark.nightly
def test_an_open_transaction_outlasts_an_upgrade(tmp_path: Path) -> None:
    """The producer snapshots of 0.4.0 have no entry for its age."""

    async def main(nodes: Nodes, old: Path) -> None:
        async def start(sources: Path) -> None:
            await asyncio.to_thread(nodes.close)
            for n in nodes.clients:
                nodes.start(n, sources)
            for n in nodes.clients:
                await asyncio.to_thread(nodes.ready, n)

        await start(old)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            await client.admin.create_topic("t", partitions=1, replication=3)
            producer = client.producer(transactional_id="job", transaction_timeout=600.0)
            async with producer.transaction():
                for sources in (old, ROOT, ROOT):
                    await producer.send("t", b"x", timestamp=1)
                    await start(sources)
                    (held,) = (await client.admin.held_back([("t", 0)], timeout=PATIENCE)).values()
                    assert (held.hangs, held.producer.open_since_offset) == (False, 0)
                assert held.producer.last_written_ms > 1
            async with client.consumer(
                "t", offset_reset="earliest", isolation="read_committed"
            ) as consumer:
                batch = await consumer.next_batch(timeout=PATIENCE)
                assert batch is not None
                assert batch.offsets[0] == 0

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(WITHOUT_TRANSACTION_AGES, tmp_path / "old")))


@pytest.mark.parametrize(
    ("controllers", "old_nodes"),
    [((1, 2, 3), {2, 3}), ((4, 5, 6), {1}), ((4, 5, 6), {2, 3, 4, 5, 6})],
    ids=["a new controller", "an old broker", "a new broker"],
)
def test_a_release_before_0_9_0_is_refused(controllers, old_nodes, tmp_path: Path) -> None:
    """Node 1 does not join the others, and its log says how to upgrade."""
    old, log = sources_of(COMMITS["0.8.0"], tmp_path / "old"), tmp_path / "1.log"

    async def brokers(bootstrap: str) -> set[int]:
        async with pegel.AsyncClient(bootstrap) as client:
            return {
                b.node_id for b in (await client.admin.describe_cluster()).brokers if not b.fenced
            }

    with Ports() as ports, closing(Nodes(tmp_path, ports, controllers)) as nodes:
        others = old if 2 in old_nodes else ROOT
        for n in {*nodes.clients, *controllers}:
            nodes.start(n, others)
        for n in nodes.running:
            nodes.ready(n)
        nodes.stop(1)
        nodes.start(1, old if 1 in old_nodes else ROOT)
        advice = "but only 0.9.0 and later work together with this release"
        wait_until(lambda: advice in log.read_text(), "node 1 has logged the refusal")
        assert asyncio.run(brokers(nodes.bootstrap)) == {2, 3}
