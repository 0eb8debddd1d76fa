"""A consumer that nobody closed does not keep its group's partitions in silence."""

from __future__ import annotations

import asyncio
import gc

import pytest

import pegel
from dev.support.waiting import wait_until
from tests.client.consumer.simulated import read, simulated
from tests.client.sync.served import served


def test_a_dropped_consumer_leaves_and_commits_nothing_unfinished():
    with served() as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.send("t", b"first")
        records = iter(client.consumer("t", group="g", offset_reset="earliest"))
        gc.collect()
        assert next(records).value == b"first"  # the loop still refers to the consumer
        del records
        gc.collect()
        wait_until(lambda: not cluster.group("g").members, "the consumer has left")
        with client.consumer("t", group="g", offset_reset="earliest") as second:
            assert next(second).value == b"first"


@pytest.mark.parametrize("has_callback", [False, True])
def test_closing_the_client_still_finishes_for_a_dropped_consumer(has_callback):
    revoked = []
    with served() as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("t")
            on_revoked = revoked.append if has_callback else None
            client.consumer("t", group="g", on_revoked=on_revoked).wait_for_assignment(60)
            gc.collect()
        assert (len(revoked), len(cluster.group("g").members)) == (has_callback, 0)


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
