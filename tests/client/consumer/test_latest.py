"""With "latest", a partition without an offset is read from earlier on only with evidence."""

from __future__ import annotations

import asyncio

import pytest

from pegel import CommittedOffset
from pegel.consumer.commits.beginning import Beginning, decode
from tests.client.consumer.simulated import read, simulated


async def _read_as_group(site, *topics, **options):
    async with site.new_client() as client, client.consumer(*topics, group="g", **options) as one:
        return await read(one, 3.0)


async def _add_backfilled(site, topic, partition):
    """Write a record whose timestamp is older than any group."""
    async with site.new_client() as client:
        await client.send(topic, b"backfill", partition=partition, timestamp=10**11)


@pytest.mark.parametrize("topic", ["orders", "^ord"])
@simulated
async def test_another_clients_offsets_do_not_make_old_partitions_new(site, caplog, topic):
    await site.write(b"old", count=7)
    await site.client.admin.alter_group_offsets("g", {("orders", 0): 7})
    assert await _read_as_group(site, topic) == []
    [warning] = [
        r for r in caplog.records if (r.name, r.levelname) == ("pegel.consumer", "WARNING")
    ]
    assert "orders-1 at 7, orders-2 at 7" in warning.message


@pytest.mark.ci
@simulated
async def test_a_wider_pattern_starts_old_topics_at_their_end_and_then_owes_new_ones(site):
    await site.client.create_topic("offers", partitions=1)
    await _read_as_group(site, "^orders")
    await site.write(b"old", 0, topic="offers")
    assert await _read_as_group(site, "^o") == []
    for name in "options", "others":
        await site.client.create_topic(name, partitions=1)
        await _add_backfilled(site, name, 0)
        assert await _read_as_group(site, "^o") == [b"backfill"]


@simulated
async def test_a_group_that_was_taken_over_owes_the_partitions_added_since(site):
    await site.client.admin.alter_group_offsets("g", {("orders", n): 0 for n in range(3)})
    await _read_as_group(site, "orders")
    await site.client.admin.grow_topic("orders", 4)
    await _add_backfilled(site, "orders", 3)
    assert await _read_as_group(site, "orders") == [b"backfill"]


@pytest.mark.ci
@pytest.mark.parametrize("topic", ["orders", "offers"])
@simulated
async def test_a_start_that_was_never_saved_is_the_time_at_which_the_group_began(site, topic):
    await site.client.create_topic("offers", partitions=1)
    await site.write(b"old", 0, topic=topic)
    await _read_as_group(site, "^o")
    await site.client.admin.delete_group_offsets("g", [(topic, 0)])
    await site.write(b"new", 0, topic=topic)
    assert await _read_as_group(site, "^o") == [b"new"]


@simulated
async def test_a_program_sees_only_its_own_metadata(site):
    async with site.member() as consumer:
        await consumer.wait_for_assignment()
        await consumer.commit({("orders", 0): CommittedOffset(0, metadata="mine")})
    async with site.member() as consumer:
        await consumer.wait_for_assignment()
        await asyncio.sleep(1.0)
        found = await consumer.committed()
    assert [found["orders", n].metadata for n in range(3)] == ["mine", "", ""]


def test_only_whole_notes_count():
    assert decode("pegel-began:5,3,0,1") == decode("pegel-began:5,3,0,1,x") == Beginning(5, 3, 0, 1)
    for text in "", "mine", "pegel-began:5,3", "pegel-began:-5,3,0,1", f"pegel-began:{2**64},3,0,1":
        assert decode(text) is None
