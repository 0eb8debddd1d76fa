"""Who accepts writes, and until when: how two leaders never write at the same time."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from dev.support.replicas import TOPIC, TOPIC_ID, Replicas
from pegel.protocol.errors import ErrorCode


async def test_a_leader_that_was_asked_to_resign_rejects_writes() -> None:
    """Its lease is still valid, and the new leader is elected because it agreed."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert (await replicas.produce(1, b"a", acks=1)).error is ErrorCode.NONE
        one = replicas.members[1]
        asked = ((TOPIC_ID, 0, 0),)
        assert one.manager.authority.hand_over(asked) == asked
        refused = await replicas.produce(1, b"b", acks=1)
        assert refused.error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert one.log.log_end_offset == 1
        replicas.elect(1)  # no other replica could lead: the same one does, in another epoch
        replicas.tell()
        assert (await replicas.produce(1, b"c", acks=1)).error is ErrorCode.NONE
        assert one.manager.authority.hand_over(()) == ()


async def test_a_leader_acknowledges_its_records_before_it_resigns() -> None:
    """Otherwise a producer gets an error for records that the next leader has."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        one, asked = replicas.members[1], ((TOPIC_ID, 0, 0),)
        writing = asyncio.ensure_future(replicas.produce(1, b"a", acks=-1))
        while one.log.log_end_offset == 0:
            await asyncio.sleep(0)
        assert one.manager.authority.hand_over(asked) == asked
        await one.manager.succession.acknowledge(asked, timeout=60.0)
        assert (await writing).error is ErrorCode.NONE


async def test_a_stopping_leader_acknowledges_its_records_before_others_lead() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        one = replicas.members[1]
        writing = asyncio.ensure_future(replicas.produce(1, b"a", acks=-1))
        while one.log.log_end_offset == 0:
            await asyncio.sleep(0)
        one.manager.authority.retire()
        await one.manager.succession.acknowledge_all(timeout=60.0)
        replicas.elect(2)
        replicas.tell()
        assert (await writing).error is ErrorCode.NONE


async def test_a_resigning_leader_does_not_wait_for_long() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell(1)  # the other one does not follow
        one, asked = replicas.members[1], ((TOPIC_ID, 0, 0),)
        writing = asyncio.ensure_future(replicas.produce(1, b"a", acks=-1))
        while one.log.log_end_offset == 0:
            await asyncio.sleep(0)
        await one.manager.succession.acknowledge(asked, timeout=0.001)
        assert not writing.done()
        writing.cancel()


async def test_a_stopping_broker_rejects_writes() -> None:
    """Even if a response with a lease arrives later."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        one = replicas.members[1]
        one.manager.authority.retire()
        one.manager.authority.on_lease(float("inf"))
        refused = await replicas.produce(1, b"a", acks=1)
        assert refused.error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert one.log.log_end_offset == 0


async def test_a_removed_replica_is_not_reported_as_handed_over_for_ever() -> None:
    """When a move completes, one record elects another leader and removes the old one's replica."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        one, now = replicas.members[1], replicas.partition
        assert one.manager.authority.hand_over([(TOPIC_ID, 0, 0)])
        replicas.commit(
            [replace(now, replicas=(2,), isr=(2,), leader=2, leader_epoch=1, partition_epoch=1)]
        )
        replicas.tell()
        assert one.manager.replica(TOPIC, 0) is None
        assert one.manager.authority.hand_over([]) == ()
