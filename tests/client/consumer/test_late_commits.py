"""A commit that the client has given up does not arrive later, and move the group back."""

import asyncio
from contextlib import suppress

import pytest

import pegel
from tests.client.consumer.simulated import simulated

FIRST = pegel.TopicPartition("orders", 0)


@pytest.mark.parametrize(
    "cancelled_after",
    [0.5, pytest.param(None, marks=pytest.mark.ci)],
    ids=["cancelled", "timed out"],
)
@simulated
async def test_a_commit_in_a_broken_network_ends_with_its_client(site, cancelled_after):
    network = site.cluster.network
    network.discarding.add("client")
    await site.write(b"order", 0, count=10)
    async with (
        site.new_client() as client,
        client.consumer(partitions=[FIRST], group="g", commit="manual") as consumer,
    ):
        await consumer.commit({FIRST: 1})
        for node in site.cluster.nodes:
            network.cut("client", f"n{node}")
        with suppress(TimeoutError, pegel.PegelError):
            await asyncio.wait_for(consumer.commit({FIRST: 2}), cancelled_after)
    for node in site.cluster.nodes:
        network.mend("client", f"n{node}")
    await asyncio.sleep(40)
    assert await site.offsets() == {0: 1}
