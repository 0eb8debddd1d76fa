"""Once a group has a position, the program gets every later record, and no earlier one."""

from __future__ import annotations

import asyncio

import pytest

import pegel
from dev.support.tiers import marked
from tests.client.consumer.group_members import T, connected, drain, fill
from tests.client.consumer.simulated import read, simulated

protocols = pytest.mark.parametrize("protocol", ["consumer", "classic"])


@pytest.mark.parametrize("options", [{}, {"commit": "manual"}, {"commit": "none"}])
@simulated
async def test_a_new_group_gets_the_records_that_wait(site, options):
    await site.write(b"waiting")
    async with site.member(**options) as consumer:
        assert await read(consumer) == [b"waiting"] * 3


@simulated
async def test_a_group_that_has_lost_an_offset_starts_at_the_oldest_record(site):
    await site.write(b"waiting")
    await site.client.admin.alter_group_offsets("g", {("orders", 1): 1, ("orders", 2): 1})
    async with site.client.consumer(partitions=[("orders", 0)], group="g") as consumer:
        assert await read(consumer) == [b"waiting"]


@simulated
async def test_aborted_records_are_left_out_and_an_open_transaction_is_named(site, caplog):
    async with site.client.producer(transactional_id="shop") as producer:
        await producer.begin_transaction()
        await producer.send("orders", b"aborted", partition=0)
        await site.write(b"behind it", 0)
        async with site.member() as consumer:
            assert await read(consumer, 3.0) == []
            assert "open transaction" not in caplog.text
            assert await read(consumer, 5.0) == []
            assert "holds back the records of orders-0 from offset 0 on" in caplog.text
            await producer.abort_transaction()
            assert await read(consumer) == [b"behind it"]


@simulated
async def test_an_open_transaction_is_not_the_end(site):
    producer = site.client.producer(transactional_id="shop")
    async with producer, site.client.consumer("orders", offset_reset="earliest") as consumer:
        async with producer.transaction():
            await producer.send("orders", b"open", partition=1)
            await site.write(b"behind it", 1)
            ends = await consumer.end_offsets()
            assert await consumer.offsets_at(2**42) == ends
            assert await read(consumer) == []
            assert (consumer.reached(ends), consumer.lag(("orders", 1))) == (False, 2)
        assert await read(consumer) == [b"open", b"behind it"]
        assert consumer.reached(ends)


@simulated
async def test_a_missing_group_or_topic_is_no_empty_answer(site):
    admin = site.client.admin
    await admin.alter_group_offsets("g", {("orders", 0): 0})
    for ask in admin.group_offsets, admin.group_lag:
        with pytest.raises(pegel.GroupNotFoundError):
            await ask("typo")
    assert await admin.group_offsets("g", [("orders", 1)]) == {}
    with pytest.raises(pegel.TopicNotFoundError):
        await admin.group_offsets("g", [("typo", 0)])
    with pytest.raises(pegel.TopicNotFoundError):
        await site.client.send_many("typo", [])
    with pytest.raises(TypeError, match=r"write \['g'\]"):
        await admin.describe_groups("g")
    async with site.client.consumer(partitions=[("orders", 0)], group="g") as consumer:
        assert await consumer.committed(("orders", 1)) == {}
        with pytest.raises(pegel.TopicNotFoundError):
            await consumer.committed(("typo", 0))
    for group in None, "new":
        async with site.client.consumer("^typo", group=group) as consumer:
            with pytest.raises(pegel.TopicNotFoundError):
                await consumer.end_offsets()


@protocols
@simulated
async def test_a_restart_continues_where_the_group_began(site, protocol):
    await site.write(b"old")
    async with site.member(group_protocol=protocol, offset_reset="latest") as consumer:
        await consumer.wait_for_assignment()
        assert await site.offsets() == {0: 1, 1: 1, 2: 1}
    await site.write(b"new")
    async with site.member(group_protocol=protocol, offset_reset="latest") as consumer:
        assert await read(consumer) == [b"new"] * 3


@protocols
@simulated
async def test_members_that_start_together_read_no_old_records(site, protocol):
    async def run(delay):
        await asyncio.sleep(delay)
        async with site.member(group_protocol=protocol, offset_reset="latest") as consumer:
            return await read(consumer, 3.0)

    await site.write(b"old")
    assert await asyncio.gather(run(0), run(0), run(0.2)) == [[], [], []]


@simulated
async def test_latest_is_the_moment_at_which_the_consumer_was_opened(site):
    await site.write(b"old")
    async with (
        site.client.consumer("orders") as alone,
        site.client.consumer("^ord") as by_pattern,
        site.client.consumer(
            partitions=[("orders", 0)], group="own", offset_reset="latest"
        ) as standalone,
        site.member(group_protocol="classic", offset_reset="latest") as member,
    ):
        await site.write(b"new", 0)
        for consumer in alone, by_pattern, standalone, member:
            assert await read(consumer) == [b"new"]


@simulated
async def test_added_partitions_are_read_from_their_beginning(site):
    async with site.member(offset_reset="latest") as consumer:
        await consumer.wait_for_assignment()
        await site.client.admin.grow_topic("orders", 4)
        await site.write(b"while it runs", 3)
        assert await read(consumer) == [b"while it runs"]
    await site.client.admin.grow_topic("orders", 5)
    await site.write(b"while it is down", 4)
    async with (
        site.new_client() as client,
        client.consumer("orders", group="g", offset_reset="latest") as consumer,
    ):
        assert await read(consumer) == [b"while it is down"]


@simulated
async def test_a_pattern_owes_its_new_topics_but_an_added_name_starts_at_its_end(site):
    await site.write(b"old")
    async with site.client.consumer("^orders", group="g", offset_reset="latest") as consumer:
        assert await read(consumer, 3.0) == []
    await site.client.create_topic("orders-eu", partitions=1)
    await site.write(b"matches", 0, topic="orders-eu")
    await site.write(b"old", 0, topic="t")
    async with site.client.consumer("^orders", "t", group="g", offset_reset="latest") as consumer:
        assert await read(consumer, 3.0) == [b"matches"]


@simulated
async def test_with_manual_commits_the_first_one_stores_the_starts(site):
    await site.write(b"old")
    async with site.member(commit="manual", offset_reset="latest") as consumer:
        await consumer.wait_for_assignment()
    assert await site.offsets() == {}
    async with site.member(commit="manual", offset_reset="latest") as consumer:
        await site.write(b"new")
        await read(consumer)
        await consumer.commit({("orders", 0): 2})
        assert await site.offsets() == {0: 2, 1: 1, 2: 1}


@simulated
async def test_a_commit_in_on_revoked_leaves_out_the_batch_that_failed(site):
    await site.write(b"order", 0, count=20)
    options = {"commit": "manual", "offset_reset": "earliest", "max_records": 10}
    async with site.member(on_revoked=lambda _: consumer.commit(), **options) as consumer:
        async for batch in consumer.batches():
            if batch.offsets[0] == 10:
                break
    assert (await site.offsets())[0] == 10


@simulated
async def test_a_commit_after_a_revocation_does_not_set_the_group_back(site):
    async with site.member(commit="manual") as first:
        await first.wait_for_assignment()
        async with site.member() as second:
            moved, *_ = await second.wait_for_assignment()
            await site.write(b"order", moved.partition, count=100)
            await read(second)
            await first.commit({moved: 5})
            assert (await site.offsets())[moved.partition] == 100
        await read(first)  # the partition comes back
        await first.commit({moved: 5})
        assert (await site.offsets())[moved.partition] == 100
        first.seek(moved, 5)
        await first.commit({moved: 5})
        assert (await site.offsets())[moved.partition] == 5


@simulated
async def test_assign_continues_at_the_committed_offset(site):
    await site.write(b"order", 1, count=10)
    await site.client.admin.alter_group_offsets("g", {("orders", 1): 3})
    async with site.client.consumer(partitions=[("orders", 0)], group="g") as consumer:
        consumer.assign([("orders", 0), ("orders", 1)])
        assert await consumer.position(("orders", 1)) == 3
        assert len(await read(consumer)) == 7


@simulated
async def test_a_group_reads_the_records_that_retention_has_left(site):
    await site.write(b"order", 0, count=100)
    await site.client.admin.alter_group_offsets("g", {("orders", 0): 10, ("orders", 1): 50})
    await site.client.admin.delete_records({("orders", 0): 15})
    await site.write(b"before an offset beyond the end", 1)
    async with site.member(offset_reset="latest") as consumer:
        assert await read(consumer) == [b"order"] * 85
    assert await site.offsets() == {0: 100, 1: 1, 2: 0}


async def test_a_truncation_skips_no_record_that_was_fetched_before():
    async with connected(brokers=2, partitions=1) as (cluster, client):
        fill(cluster, 100)
        log = cluster.topics["t"].partitions[0]
        async with client.consumer("t", offset_reset="earliest", max_records=10) as consumer:
            got = list((await consumer.next_batch()).values)
            log.truncate(60)
            cluster.move("t", 0, 2)
            await client._cluster.metadata.refresh()
            while len(got) < 60:
                await consumer.end_offsets()  # the check of the position runs meanwhile
                await drain(consumer, got, len(got) + 1)
            assert got == [b"0:%d" % offset for offset in range(60)]
            await consumer.next_batch()
            while await consumer.position(T[0]) != 60:
                await consumer.next_batch(timeout=0.01)


@simulated
async def test_a_group_has_no_lag_behind_an_aborted_transaction(site):
    async with site.member(isolation="read_committed") as consumer:
        async with site.client.producer(transactional_id="shop") as producer:
            await producer.begin_transaction()
            await producer.send_many("orders", [b"aborted"] * 5, partition=0)
            await producer.abort_transaction()
        assert await read(consumer) == []
        assert (await site.offsets())[0] == 6


@simulated
async def test_a_consumer_with_its_own_partitions_reads_added_ones_from_their_beginning(site):
    chosen = [("orders", index) for index in range(5)]
    async with site.client.consumer(
        partitions=chosen[:3], group="g", offset_reset="latest"
    ) as consumer:
        await site.client.admin.grow_topic("orders", 5)
        await site.write(b"new", 3, 4)
        consumer.assign(chosen[:4])
        assert await read(consumer) == [b"new"]


@simulated
async def test_programs_that_divide_the_partitions_read_no_old_records(site):
    await site.write(b"old")
    for index in range(3):
        async with site.client.consumer(
            partitions=[("orders", index)], group="g", offset_reset="latest"
        ) as consumer:
            assert await read(consumer) == []


@pytest.mark.parametrize("group", [None, "g"])
@pytest.mark.parametrize(
    "topic", marked(["orders", "^ord", None], pytest.mark.ci, except_for=["orders"])
)
@simulated
async def test_calls_that_never_wait_are_enough_to_start(site, group, topic):
    await site.write(b"old")
    topics, partitions = ([topic], []) if topic else ([], [("orders", 0)])
    async with site.new_client() as client:
        consumer, values = (
            client.consumer(*topics, partitions=partitions, group=group, offset_reset="latest"),
            [],
        )
        for turn in range(40):
            if turn == 20:
                await site.write(b"new", 0)
            values += [record.value for record in await consumer.next_batch(timeout=0) or ()]
            await asyncio.sleep(0.1)
    assert values == [b"new"]
