"""The loads notice a refused write, and a log that differs from what was acknowledged."""

import asyncio

import pytest

import pegel
from dev.support.fake_broker import FakeCluster
from dev.support.load import ConfluentLoad, Load, ThreadedLoad, numbered
from dev.support.waiting import until
from pegel.protocol.messages.produce import ProduceRequest
from pegel.testing import ClusterError


async def kinds(load, client):
    return {finding.partition(":")[0] for finding in await load.findings(client)}


async def test_each_difference_in_the_log_is_found():
    async with FakeCluster() as fake, pegel.AsyncClient(fake.bootstrap) as client:
        log = fake.add_topic("t", 2).partitions[1]
        async with Load(client, "t", 2) as first:
            await first.more(1)
        async with Load(client, "t", first) as load:
            await load.more(1)
        assert await kinds(load, client) == set()

        await client.send("t", b"foreign", partition=1)
        assert await kinds(load, client) == {"phantom"}
        load.expect(b"foreign", 1)
        assert await kinds(load, client) == set()

        await client.send("t", numbered(1, 0), partition=1)
        assert await kinds(load, client) == {"doubled", "reordered"}

        log.batches, log.log_end_offset = [], 0
        assert await kinds(load, client) == {"lost"}


async def test_a_load_in_a_thread_notices_that_its_last_batch_is_lost():
    async with FakeCluster() as fake:
        (log,) = fake.add_topic("t").partitions
        async with ThreadedLoad(fake.bootstrap, "t") as load:
            pass
        await asyncio.to_thread(load.assert_nothing_lost, fake.bootstrap)
        header, _ = log.batches.pop()
        log.log_end_offset = header.base_offset
        with pytest.raises(AssertionError, match="lost"):
            await asyncio.to_thread(load.assert_nothing_lost, fake.bootstrap)


@pytest.mark.parametrize("kind", [Load, ThreadedLoad, ConfluentLoad])
async def test_a_refused_write_fails_the_block(kind):
    async with FakeCluster() as fake, pegel.AsyncClient(fake.bootstrap) as client:
        (log,) = fake.add_topic("t").partitions
        load = kind(client if kind is Load else fake.bootstrap, "t", 1)
        await load.__aenter__()
        log.max_message_bytes = 0
        fake.log.clear()
        await until(lambda: fake.requests(ProduceRequest))
        with pytest.raises(ClusterError, match=r"(?i)too.?large"):
            await load.__aexit__(None, None, None)
