"""A consumer that nobody closed does not keep its group's partitions in silence."""

from __future__ import annotations

import asyncio
import gc

import pytest

import pegel
from dev.support.waiting import wait_until
from tests.client.consumer.simulated import read, simulated
from tests.client.sync.served import served


def test_a_dropped_consumer_leaves_without_callbacks_and_commits_nothing_unfinished(caplog):
    revoked = []
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send("t", b"first")
        consumer = client.consumer(
            "t", group="g", offset_reset="earliest", on_revoked=revoked.append
        )
        records = iter(consumer)
        del consumer
        gc.collect()
        assert next(records).value == b"first"  # the loop still refers to the consumer
        del records
        gc.collect()
        wait_until(lambda: not cluster.group("g").members, "the consumer has left")
        with client.consumer("t", group="g", offset_reset="earliest") as second:
            assert next(second).value == b"first"
    assert revoked == []
    assert caplog.text.count("dropped without being closed") == 1


@pytest.mark.parametrize("is_read", [False, True])
@simulated
async def test_a_member_is_told_of_an_idle_one_that_has_its_partitions(site, caplog, is_read):
    await site.client.create_topic("one", partitions=1)
    await site.client.send("one", b"record")
    first, second = (site.client.consumer("one", group="g", offset_reset="earliest") for _ in "12")
    async with first:
        assert await first.next_batch(30.0)
        await asyncio.gather(read(second, 15.0), *([read(first, 15.0)] if is_read else []))
        await second.close()
    assert ("is not being read" in caplog.text) != is_read
