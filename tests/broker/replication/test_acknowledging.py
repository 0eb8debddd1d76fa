"""What acks=all guarantees, and what a new leader knows about it."""

from __future__ import annotations

import asyncio
import math
from dataclasses import replace

import pytest

from dev.support.logs import SYNC_QUEUES, settle
from dev.support.replicas import Replicas, turns
from dev.support.waiting import until


@pytest.mark.parametrize("queue_name", ["log-write", "log-journal"])
async def test_acks_all_means_that_every_in_sync_replica_has_the_record_on_disk(queue_name) -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await replicas.produce(1, b"both fetch and write")
        for slow in replicas.members.values():
            queue = slow.queues.named(queue_name)
            queue.hold()
            answer = replicas.produce(1, b"one does not write")
            await turns()
            early = answer.done() or replicas.members[1].high_watermark == slow.log.log_end_offset
            queue.release()
            assert not early
            assert not (await answer).error


@pytest.mark.parametrize("slow", [1, 2], ids=["leader", "follower"])
async def test_a_result_says_when_the_leader_had_stored_the_batch(slow) -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await replicas.produce(1, b"both fetch and write")
        held, other = replicas.members[slow], replicas.members[3 - slow]
        held.queues.hold(*SYNC_QUEUES)
        answers = []
        for end in 2, 3:
            answers.append(replicas.produce(1, b"one does not sync"))
            await until(lambda end=end: other.log.stored_offset == end)
        await turns()
        released_at = replicas.members[1].replica().purgatory.now()
        held.queues.release(*SYNC_QUEUES)
        for result in await asyncio.gather(*answers):
            assert math.isfinite(result.stored_at)
            assert result.stored_at >= released_at if slow == 1 else result.stored_at <= released_at


async def test_a_sync_delays_only_its_own_partition_on_leaders_and_followers() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2, partitions=2)
        replicas.configure(write_caching="true")
        replicas.tell()
        for partition in range(2):
            await replicas.produce(1, b"both fetch and write", partition=partition)
        for member in replicas.members.values():
            member.log.update_config(replace(member.log.config, write_caching=False))
        for slow in replicas.members.values():
            slow.queues.hold(*SYNC_QUEUES)
            answer = replicas.produce(1, b"one does", b"not sync")
            for _ in range(3):
                await turns()
                assert not (await replicas.produce(1, b"goes on", partition=1)).error
            early = answer.done()
            slow.queues.release(*SYNC_QUEUES)
            assert not early
            assert not (await answer).error


async def test_a_leader_commits_records_from_before_its_config_only_after_their_sync() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.configure(write_caching="true")
        replicas.tell()
        await replicas.produce(1, b"both fetch and write")
        leader, follower = replicas.members.values()
        follower.queues.hold("log-write")
        answer = replicas.produce(1, b"only written")
        await settle(leader.log)
        leader.queues.hold(*SYNC_QUEUES)
        leader.log.update_config(replace(leader.log.config, write_caching=False))
        follower.queues.release("log-write")
        await until(lambda: follower.log.stored_offset == 2)
        await turns()
        early = answer.done()
        leader.queues.release(*SYNC_QUEUES)
        assert not early
        assert not (await answer).error


async def test_acks_one_waits_for_no_sync_and_followers_fetch_on_while_they_sync() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await replicas.produce(1, b"synced")
        leader, follower = replicas.members.values()
        for member in leader, follower:
            member.queues.hold(*SYNC_QUEUES)
        for end in range(2, 5):
            assert not (await replicas.produce(1, b"only written", acks=1)).error
            await until(lambda end=end: leader.replica().core.follower_end_offset(2) == end)
        leader.queues.release(*SYNC_QUEUES)
        await settle(leader.log)
        await turns()
        early = leader.high_watermark
        follower.queues.release(*SYNC_QUEUES)
        assert early == 1
        await until(lambda: leader.high_watermark == 4)


async def test_the_next_leader_recognizes_a_retry() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        first = await replicas.produce(1, b"once", producer=(7, 0, 0))
        replicas.elect(2)
        replicas.tell()
        again = await asyncio.wait_for(replicas.produce(2, b"once", producer=(7, 0, 0)), 20)
        assert (again.error, again.base_offset) == (first.error, first.base_offset) == (0, 0)
        assert await replicas.members[2].values() == [b"once"]
