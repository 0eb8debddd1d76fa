"""A commit that takes a short cut still ends with the right offsets in the group."""

import asyncio
import random
from contextlib import suppress

import pytest

from dev.support.fake_broker import Fault
from dev.support.tiers import quick_first
from pegel.consumer import consumer as consumer_module
from pegel.errors import PegelError, RequestTimeoutError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.types import CommittedOffset
from tests.client.consumer.group_members import connected, fill, member


def last_committed(cluster):
    (topic,) = cluster.requests(OffsetCommitRequest)[-1].topics
    return [partition.partition_index for partition in topic.partitions]


async def test_a_member_commits_only_the_partition_that_has_moved():
    async with connected(partitions=3) as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual") as consumer:
            await consumer.wait_for_assignment(60)
            await anext(consumer)
            await consumer.commit()
            assert last_committed(cluster) == [0, 1, 2]
            record = await anext(consumer)
            await consumer.commit()
            assert last_committed(cluster) == [record.partition]

            cluster.script(ApiKey.OFFSET_COMMIT, ErrorCode.UNKNOWN_MEMBER_ID)
            with pytest.raises(PegelError, match="refused"):
                await consumer.commit()  # nothing has moved


async def test_a_consumer_that_is_no_member_repeats_its_offsets_so_that_they_do_not_expire():
    async with connected(partitions=2) as (cluster, client):
        fill(cluster, 10)
        partitions = [("t", 0), ("t", 1)]
        async with client.consumer(partitions=partitions, group="g", commit="manual") as consumer:
            for _ in range(3):
                await anext(consumer)
                await consumer.commit()
            assert last_committed(cluster) == [0, 1]


@pytest.mark.parametrize("commit", ["manual", "batch"])
@pytest.mark.parametrize("seed", quick_first(range(20), quick=2))
async def test_after_each_commit_the_group_has_all_positions(seed, commit):
    rng = random.Random(seed)

    def stored_but_refused(broker, message, version):
        response = broker.answer(message, version)
        if message.topics[0].partitions[0].committed_metadata:  # and so no automatic commit
            response.topics[0].partitions[0].error_code = ErrorCode.OFFSET_METADATA_TOO_LARGE
        return response

    async with connected(partitions=3) as (cluster, client):
        fill(cluster, 200, batch=2)
        async with member(client, commit=commit) as consumer:
            partitions = await consumer.wait_for_assignment(60)
            positions = {tp: await consumer.position(tp) for tp in partitions}
            for _ in range(30):
                tp = rng.choice(partitions)
                for _ in range(rng.randrange(4)):
                    match rng.randrange(5):
                        case 0:
                            await consumer.next_batch(60)
                        case 1:
                            consumer.seek(tp, positions[tp])  # back to the last commit
                        case 2:
                            await asyncio.gather(consumer.commit({tp: 1}), consumer.commit())
                        case 3:
                            fault = rng.choice([stored_but_refused, Fault.DROP_AFTER])
                            cluster.script(ApiKey.OFFSET_COMMIT, fault)
                            with suppress(PegelError):
                                await consumer.commit({tp: CommittedOffset(2, metadata="x")})
                            cluster.clear_scripts()
                        case 4:
                            consumer.seek(tp, rng.randrange(100))
                consumer.seek(rng.choice(partitions), rng.randrange(100))
                positions = {tp: await consumer.position(tp) for tp in partitions}
                await consumer.commit()
                stored = cluster.group("g").offsets
                assert {tp: stored[tp][0] for tp in partitions} == positions


async def committed_thrice(consumer):
    for _ in range(3):
        await anext(consumer)
        await consumer.commit()
    await anext(consumer)


async def test_an_offset_that_was_left_out_is_in_the_next_commit():
    def lacks_the_topic(broker, message, version):
        response = broker.answer(message, version)
        for topic in response.topics:
            if topic.name == "t":
                topic.error_code, topic.partitions = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, []
        return response

    async with connected(partitions=1) as (cluster, client):
        cluster.add_topic("u")
        fill(cluster, 10)
        async with client.consumer("t", "u", group="g", commit="manual") as consumer:
            await consumer.next_batch(60)
            cluster.script(ApiKey.METADATA, lacks_the_topic)
            await client._cluster.metadata.refresh(timeout=60)
            await consumer.commit()
            assert ("t", 0) not in cluster.group("g").offsets
            await client._cluster.metadata.refresh(timeout=60)
            consumer.seek(("u", 0), 0)
            await client.send("u", b"")
            await consumer.next_batch(60)
            await consumer.commit()
        assert cluster.group("g").offsets["t", 0][0] == 10


async def test_the_offset_of_a_deleted_topic_is_not_committed_for_its_successor():
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual") as consumer:
            await committed_thrice(consumer)
            cluster.group("g").offsets.clear()
            client._cluster.metadata.view.forget("t")  # the brokers already have the successor
            await consumer.commit()
        assert not cluster.group("g").offsets


async def test_a_commit_that_is_repeated_does_not_overwrite_later_ones():
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            await committed_thrice(consumer)
            cluster.script(ApiKey.OFFSET_COMMIT, Fault.DROP)
            await asyncio.gather(consumer.commit(), consumer.commit({("t", 0): 1}))
            assert cluster.group("g").offsets["t", 0][0] == 1


@pytest.mark.parametrize("commit", ["manual", "batch"])
async def test_a_silent_coordinator_ends_a_commit_at_its_timeout(commit, monkeypatch):
    monkeypatch.setattr(consumer_module, "BRIEFLY", 0.01)
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit=commit) as consumer:
            await committed_thrice(consumer)
            cluster.script(ApiKey.OFFSET_COMMIT, Fault.SILENCE)
            with pytest.raises(RequestTimeoutError, match=r"OffsetCommitRequest in 0\.1 s"):
                await consumer.commit(timeout=0.1)
            await consumer.commit()
            assert cluster.group("g").offsets["t", 0][0] == 4
