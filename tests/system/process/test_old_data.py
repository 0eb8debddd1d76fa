"""The data of every release opens: all its nodes are stopped, and today's are started.

The old release comes from this repository's history; without that, the test is skipped.
"""

from __future__ import annotations

import asyncio
from contextlib import closing
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE
from dev.support.tiers import marked
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.runtime.networks.free_ports import Ports
from pegel_bench.chaos.releases import COMMITS

pytestmark = [pytest.mark.process, pytest.mark.long]

RECORDS = 30
NAMES = list(COMMITS)
IN_CI = ["0.1.0", "0.2.0.dev1", "0.2.0.dev2", NAMES[-1]]  # each format, and the last release


class Data:
    """Writes all that a release can store, and checks that it is there."""

    def __init__(self, release: str) -> None:
        self._has_transactions = NAMES.index(release) >= NAMES.index("0.2.0.dev1")
        self._has_addons = NAMES.index(release) >= NAMES.index("0.2.0.dev2")
        self._values: list[bytes] = []

    async def write(self, client: pegel.AsyncClient) -> None:
        config = {"segment.bytes": 1 << 20, "retention.ms": 86_400_000}
        await client.create_topic("t", partitions=1, replication=3, config=config)
        await self._add_records(client)
        await client.admin.alter_group_offsets("readers", {("t", 0): 7})
        if self._has_addons:
            await _until_offered(client, "state.version", "share.version")
            await client.state.put("key", b"value")
            await client.create_topic("jobs", partitions=1, replication=3)
            beginning = {"share.auto.offset.reset": "earliest"}
            await client.admin.alter_config("group", "workers", beginning)
            await client.send("jobs", b"done")
            assert await _next_job(client) == b"done"
            await client.send("jobs", b"left")

    async def check(self, client: pegel.AsyncClient) -> None:
        await self._add_records(client)
        async with client.consumer(
            "t", offset_reset="earliest", isolation="read_committed"
        ) as reader:
            assert [(await anext(reader)).value for _ in self._values] == self._values
        assert (await client.admin.group_offsets("readers"))["t", 0].offset == 7
        settings = await client.admin.describe_config("topic", "t")
        assert ("retention.ms", "86400000") in [(one.name, one.value) for one in settings]
        for broker in 1, 2, 3:
            assert (await client.admin.check_replica("t", 0, broker)).state == "intact"
        if self._has_addons:
            assert (await client.state.get("key")).value == b"value"
            assert await _next_job(client) == b"left"

    async def _add_records(self, client: pegel.AsyncClient) -> None:
        values = [b"%50000d" % (len(self._values) + n) for n in range(RECORDS)]
        self._values += values
        if not self._has_transactions:
            for value in values:
                await client.send("t", value)
            return
        async with client.producer(transactional_id="writer") as producer:
            await producer.begin_transaction()
            await producer.send("t", b"aborted")
            await producer.abort_transaction()
            async with producer.transaction():
                for value in values:
                    await producer.send("t", value)


async def _until_offered(client: pegel.AsyncClient, *features: str) -> None:
    while not {*features} <= {f.name for f in await client.admin.describe_features() if f.level}:
        await asyncio.sleep(0.1)


async def _next_job(client: pegel.AsyncClient) -> bytes | None:
    value = None
    async with client.queue("jobs", group="workers") as queue:
        async for job in queue:
            value = job.value
            queue.stop()
    return value


async def _until_identified(client: pegel.AsyncClient, folder: Path) -> None:
    """Voters have directory ids since format 3, and metadata logs an id; older ones get theirs."""
    while len({v.directory_id for v in (await client.admin.describe_quorum()).voters} - {None}) < 3:
        await asyncio.sleep(0.1)
    while len(ids := list(folder.glob("*/log/metadata-log-id"))) < 3:
        await asyncio.sleep(0.1)
    assert len({file.read_text() for file in ids}) == 1


@pytest.mark.parametrize("release", marked(NAMES, pytest.mark.nightly, except_for=IN_CI))
def test_the_data_of_a_release_opens(release: str, tmp_path: Path) -> None:
    data = Data(release)

    async def check(client: pegel.AsyncClient) -> None:
        await data.check(client)
        await _until_identified(client, tmp_path)

    async def use(bootstrap: str, work) -> None:
        async with asyncio.timeout(PATIENCE), pegel.AsyncClient(bootstrap) as client:
            await work(client)

    old = sources_of(COMMITS[release], tmp_path / "old")
    with Ports() as ports:
        nodes = Nodes(tmp_path, ports)
        for sources, work in (old, data.write), (ROOT, check):
            with closing(nodes):
                nodes.start_all(sources)
                asyncio.run(use(nodes.bootstrap, work))
