"""The client says what it does, and does not repeat itself."""

from __future__ import annotations

import logging

import pytest

from tests.client.consumer.simulated import read, simulated


def _warnings(caplog):
    of_client = {"pegel.consumer", "pegel.cluster"}
    return [r.message for r in caplog.records if r.levelname == "WARNING" and r.name in of_client]


@simulated
async def test_joins_assignments_and_a_lost_broker_are_logged_without_a_warning(site, caplog):
    caplog.set_level(logging.INFO, "pegel")
    async with site.member() as consumer:
        await read(consumer)
        await site.kill(2)
        await read(consumer, 5.0)
    for text in (
        "group 'g': joined as member",
        "assigned orders-0, orders-1, orders-2",
        "starting orders-0 at 0",
        "lost broker 2 at n2:9092",
        "group 'g': left",
    ):
        assert caplog.text.count(text) == 1
    assert _warnings(caplog) == []


@simulated
async def test_skipped_records_are_logged_with_their_offsets(site, caplog):
    await site.write(b"order", 0, count=100)
    await site.client.admin.alter_group_offsets("g", {("orders", 0): 10})
    await site.client.admin.delete_records({("orders", 0): 15})
    async with site.member() as member, site.client.consumer("orders") as alone:
        await read(member)
        alone.seek(("orders", 0), 3)
        await read(alone)
    deleted, skipped = _warnings(caplog)
    assert deleted.startswith("orders-0: offsets 10 to 14 were deleted")
    assert 'offset 3 is not in the log; offset_reset="latest" skips to offset 100' in skipped


@pytest.mark.ci
@simulated
async def test_an_unreachable_leader_is_named_once_with_its_address(site, caplog):
    site.cluster.network.cut("client", "n2")
    async with site.new_client("n1") as client, client.consumer("orders") as consumer:
        await read(consumer, 25.0)
    (warning,) = _warnings(caplog)
    assert "cannot reach broker 2, the leader of orders-" in warning
    assert "advertised address n2:9092" in warning


@simulated
async def test_a_partition_that_stays_without_a_leader_is_named(site, caplog):
    await site.client.create_topic("single", partitions=1, replication=1)
    async with site.client.consumer("single") as consumer:
        await site.kill(site.cluster.image().partition("single", 0).leader)
        await read(consumer, 15.0)
    (warning,) = _warnings(caplog)
    assert "topic 'single' has partitions without a leader: 0" in warning


@pytest.mark.parametrize(
    "seconds",
    [8.0, pytest.param(15.0, marks=pytest.mark.ci), pytest.param(40.0, marks=pytest.mark.ci)],
)
@simulated
async def test_the_end_of_an_outage_does_not_blame_the_brokers_addresses(site, caplog, seconds):
    async with site.new_client(connect_timeout=1.0, request_timeout=3.0) as client:
        consumer = client.consumer("orders")
        await read(consumer)
        for node in "n1", "n2", "n3":
            site.cluster.network.cut("client", node)
        await read(consumer, seconds)
        for node in "n1", "n2", "n3":
            site.cluster.network.mend("client", node)
        await read(consumer, 10.0)
    assert _warnings(caplog)
    assert "advertised.listeners" not in caplog.text
