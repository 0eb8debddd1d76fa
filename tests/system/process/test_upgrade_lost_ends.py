"""Data of the last release without checks for lost ends opens whole, and in that release again."""

from __future__ import annotations

import asyncio
from contextlib import closing
from pathlib import Path

import pytest

import pegel
from dev.support.load import PATIENCE
from dev.support.upgrades import ROOT, Nodes, sources_of
from pegel.runtime.free_ports import Ports
from pegel_bench.chaos.releases import COMMITS

pytestmark = [pytest.mark.process, pytest.mark.long]

RELEASE = COMMITS["0.4.0.dev1"]


async def _add(client: pegel.AsyncClient, values: list[bytes], group: str) -> None:
    async with client.producer(transactional_id="writer") as producer:
        await producer.begin_transaction()
        await producer.send("t", b"aborted")
        await producer.abort_transaction()
        async with producer.transaction():
            for value in values:
                await producer.send("t", value)
    await client.admin.alter_group_offsets(group, {("t", 0): 7})


async def _read(client: pegel.AsyncClient, last: bytes) -> list[bytes | None]:
    found: list[bytes | None] = []
    async with client.consumer("t", offset_reset="earliest", isolation="read_committed") as reader:
        while last not in found:
            batch = await reader.next_batch(timeout=PATIENCE)
            assert batch is not None
            found += batch.values
    return found


def test_records_transactions_and_offsets_are_kept(tmp_path: Path) -> None:
    written: list[bytes] = []

    async def use(bootstrap: str, step: int) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            if not step:
                await client.create_topic(
                    "t", partitions=1, replication=3, config={"segment.bytes": 1000}
                )
            values = [b"%d-%d" % (step, number) for number in range(30)]
            await _add(client, values, f"group-{step}")
            written.extend(values)
            assert await _read(client, values[-1]) == written
            for earlier in range(step + 1):
                assert (await client.admin.group_offsets(f"group-{earlier}"))["t", 0].offset == 7

    old = sources_of(RELEASE, tmp_path / "old")
    steps = [(old, old, old), (ROOT, ROOT, ROOT), (ROOT, old, ROOT), (old, old, old)]
    with Ports() as ports:
        nodes = Nodes(tmp_path, ports)
        for step, releases in enumerate(steps):
            with closing(nodes):
                for n, sources in enumerate(releases, 1):
                    nodes.start(n, sources)
                for n in nodes.clients:
                    nodes.ready(n)
                asyncio.run(use(nodes.bootstrap, step))
