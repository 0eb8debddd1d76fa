"""Directories of earlier releases are upgraded node by node while a client writes.

The old release comes from this repository's history; without that, the test is skipped.
"""

from __future__ import annotations

import asyncio
from contextlib import ExitStack
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE, Load
from dev.support.tiers import marked
from dev.support.upgrades import RECENT_CASES, ROOT, Nodes, roll, sources_of
from pegel.runtime.free_ports import Ports
from pegel_bench.chaos.releases import COMMITS, RELEASES
from tests.system.process.shared_value import share_a_value

pytestmark = [pytest.mark.process, pytest.mark.long]

WITHOUT_TRANSACTION_AGES = COMMITS["0.4.0"]


@pytest.mark.parametrize("release", marked(RELEASES, pytest.mark.nightly, except_for=["format-3"]))
def test_an_upgrade(release: str, tmp_path: Path) -> None:
    """Voters have directory ids since format 3; those of older releases get theirs."""

    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            await client.admin.create_topic("t", partitions=3, replication=3)
            async with Load(client, "t", 3) as load:
                await load.more(100)
                before = await client.admin.describe_quorum()
                if release != "format-3":
                    assert {v.directory_id for v in before.voters} == {None}
                await roll(nodes, ROOT, load)
                async with asyncio.timeout(PATIENCE):
                    while None in {v.directory_id for v in before.voters}:
                        await asyncio.sleep(0.1)
                        before = await client.admin.describe_quorum()
                    while len(ids := list(tmp_path.glob("*/log/metadata-log-id"))) < 3:
                        await asyncio.sleep(0.1)
            assert len({file.read_text() for file in ids}) == 1
            assert len({v.directory_id for v in before.voters}) == 3
            assert await load.findings(client) == []

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(RELEASES[release], tmp_path / "old")))


@pytest.mark.parametrize("release", marked(RELEASES, pytest.mark.nightly, except_for=["format-3"]))
def test_a_downgrade(release: str, tmp_path: Path) -> None:
    """Features that the old release does not support have to be disabled first."""

    async def main(nodes: Nodes, old: Path) -> None:
        for n in nodes.clients:
            nodes.start(n, old)
        for n in nodes.clients:
            await asyncio.to_thread(nodes.ready, n)
        async with pegel.AsyncClient(nodes.bootstrap) as client:
            await client.admin.create_topic("t", partitions=3, replication=3)
            async with Load(client, "t", 3) as load:
                await roll(nodes, ROOT, load)
                await share_a_value(nodes)
                for feature in await client.admin.describe_features():
                    if feature.level > feature.lowest == 0:
                        await client.admin.update_feature(
                            feature.name, 0, downgrade=True, unsafe=True
                        )
                await roll(nodes, old, load)
            assert await load.findings(client) == []

    with ExitStack() as stack:
        nodes = Nodes(tmp_path, stack.enter_context(Ports()))
        stack.callback(nodes.close)
        asyncio.run(main(nodes, sources_of(RELEASES[release], tmp_path / "old")))


@pytest.mark.parametrize("commit", RECENT_CASES)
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


@pytest.mark.nightly
def test_an_open_transaction_outlasts_an_upgrade_and_back(tmp_path: Path) -> None:
    """Today's producer snapshots have an entry for its age, which 0.4.0 must skip."""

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
                for sources in (ROOT, old, ROOT):
                    await producer.send("t", b"x", timestamp=1)
                    await start(sources)
                    (held,) = (await client.admin.held_back([("t", 0)], timeout=PATIENCE)).values()
                    assert (held.hangs, held.producer.open_since_offset) == (False, 0)
                    assert (held.producer.last_written_ms > 1) == (sources == ROOT)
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
