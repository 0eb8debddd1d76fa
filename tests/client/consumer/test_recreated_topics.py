"""The offsets of a deleted topic never hide records of a new topic with the same name."""

from __future__ import annotations

import asyncio

import pytest

import pegel
from dev.support.tiers import marked
from tests.client.consumer.simulated import protocols, read, simulated

# With a full buffer, a consumer sends no fetch whose response could tell it of the deletion.
LAGGING = {"offset_reset": "earliest", "max_records": 10, "prefetch_bytes": 1024}
NEW = [b"new"] * 100


async def recreate(site):
    async with site.new_client() as client:
        await client.admin.delete_topic("orders")
        await client.create_topic("orders", partitions=3, replication=3)
    await site.write(b"new", 0, count=len(NEW))


async def read_as_next_owner(site):
    async with site.new_client() as client:
        return await read(client.consumer("orders", group="g", offset_reset="earliest"), 5.0)


@protocols
@pytest.mark.parametrize(
    "commit", marked(["batch", "manual", "transaction"], pytest.mark.ci, except_for=["batch"])
)
@simulated
async def test_a_member_that_has_not_noticed_commits_nothing_for_the_new_topic(
    site, protocol, commit
):
    await site.write(b"old" * 100, 0, count=50)
    mode = "batch" if commit == "batch" else "manual"
    async with site.member(group_protocol=protocol, commit=mode, **LAGGING) as consumer:
        await consumer.next_batch()
        await recreate(site)
        if commit == "batch":
            await consumer.next_batch()
        elif commit == "manual":
            await consumer.commit()
        else:
            producer = site.client.producer(transactional_id="x")
            async with producer, producer.transaction(consumer):
                await producer.send("t", b"bill")
    assert await read_as_next_owner(site) == NEW


@protocols
@simulated
async def test_a_lagging_member_reads_all_of_the_new_topic(site, protocol, caplog):
    await site.write(b"old" * 100, 0, count=500)
    values = []
    async with site.member(group_protocol=protocol, **LAGGING) as consumer:
        await consumer.next_batch()
        await recreate(site)
        while (batch := await consumer.next_batch(timeout=10)) is not None:
            values += [record.offset for record in batch if record.value == b"new"]
            await asyncio.sleep(0.5)
    assert set(values) == set(range(100))
    assert "'orders' was deleted, with any records in" in caplog.text


@pytest.mark.parametrize(
    "between", marked(["nothing", "commit", "seek"], pytest.mark.ci, except_for=["nothing"])
)
@simulated
async def test_an_offset_that_the_program_kept_is_not_committed_for_the_new_topic(
    site, caplog, between
):
    await site.write(b"old", 0, count=50)
    options = {"commit": "manual", "offset_reset": "earliest", "group_protocol": "classic"}
    async with site.member(**options) as consumer:
        await consumer.next_batch()
        await recreate(site)
        await asyncio.sleep(2.0)
        if between == "commit":
            await consumer.commit({("orders", 0): 0})
        elif between == "seek":
            consumer.seek(("orders", 0), 0)
        await consumer.commit({("orders", 0): 50})
    assert "has not been read that far" in caplog.text
    assert await read_as_next_owner(site) == NEW


@simulated
async def test_an_abort_goes_back_to_the_beginning_of_the_new_topic(site):
    await site.write(b"old", 0, count=50)
    await site.client.admin.alter_group_offsets("g", {("orders", 0): 30})
    async with (
        site.client.producer(transactional_id="x") as producer,
        site.client.consumer(partitions=[("orders", 0)], group="g") as consumer,
    ):
        await producer.begin_transaction(consumer)
        await read(consumer)
        await recreate(site)
        assert await read(consumer, 3.0) == NEW
        await producer.abort_transaction()
        assert await read(consumer) == NEW


@simulated
async def test_a_deletion_is_logged_once_with_the_position(site, caplog):
    await site.write(b"old", 0, count=50)
    async with site.client.consumer(partitions=[("orders", 0)]) as consumer:
        await read(consumer)
        async with site.new_client() as client:
            await client.admin.delete_topic("orders")
        await read(consumer, 5.0)
    assert caplog.text.count("from offset 50 on") == 1


@pytest.mark.parametrize(
    "kind", marked(["consumer", "classic", "partitions"], pytest.mark.ci, except_for=["consumer"])
)
@pytest.mark.parametrize("commits", [False, pytest.param(True, marks=pytest.mark.ci)])
@simulated
async def test_a_new_consumer_of_a_client_that_knew_the_old_topic_keeps_its_offsets(
    site, kind, commits
):
    await site.client.send("orders", b"old")
    await recreate(site)
    async with site.new_client() as client:
        await client.admin.alter_group_offsets("g", {("orders", 0): 60})
    options = {"commit": "manual", "offset_reset": "earliest"}
    if kind == "partitions":
        opening = site.client.consumer(partitions=[("orders", 0)], group="g", **options)
    else:
        opening = site.member(group_protocol=kind, **options)
    async with opening as consumer:
        if commits:
            await consumer.wait_for_assignment()
            await consumer.commit({("orders", 0): 70})
        else:
            assert len(await read(consumer, 5.0)) == 40
    assert len(await read_as_next_owner(site)) == (30 if commits else 40)


@simulated
async def test_a_transaction_with_nothing_but_old_offsets_commits(site):
    await site.write(b"old" * 100, 0, count=50)
    async with (
        site.member(commit="manual", **LAGGING) as consumer,
        site.client.producer(transactional_id="x") as producer,
    ):
        await consumer.next_batch()
        await recreate(site)
        async with producer.transaction(consumer):
            pass
        async with producer.transaction(consumer):
            assert (await read(consumer, 5.0))[-100:] == NEW
    assert await read_as_next_owner(site) == []


@pytest.mark.parametrize("protocol", ["consumer", pytest.param("classic", marks=pytest.mark.ci)])
@pytest.mark.parametrize("in_transaction", [False, pytest.param(True, marks=pytest.mark.ci)])
@simulated
async def test_commits_leave_a_deleted_topic_out(site, protocol, in_transaction):
    await site.client.create_topic("offers", partitions=1)
    options = {"group": "g", "commit": "manual", "group_protocol": protocol}
    async with (
        site.new_client() as client,
        client.consumer("^o", **options) as consumer,
        client.producer(transactional_id="shop") as producer,
    ):
        await site.write(b"offer", 0, topic="offers")
        await site.write(b"order")
        assert len(await read(consumer, 3.0)) == 4
        await site.client.delete_topic("offers")
        for _ in range(2):
            if in_transaction:
                async with producer.transaction(consumer):
                    await producer.send("t", b"bill")
            else:
                await consumer.commit()
            await read(consumer)
    assert await site.offsets() == {0: 1, 1: 1, 2: 1}


@simulated
async def test_a_send_to_a_partition_that_the_new_topic_lacks_fails_soon(site):
    async with site.new_client() as client:
        await client.send("orders", b"old", partition=2)
        await site.client.delete_topic("orders")
        await site.client.create_topic("orders", partitions=1)
        with pytest.raises(pegel.PegelError, match="1 partition") as caught:
            await client.send("orders", b"new", partition=2)
        assert caught.value.code.name == "UNKNOWN_TOPIC_OR_PARTITION"
        assert (await client.send("orders", b"new")).partition == 0
        await client.admin.grow_topic("orders", 3)
        await client._cluster.metadata.refresh()
        assert (await client.send("orders", b"new", partition=2)).offset == 0
