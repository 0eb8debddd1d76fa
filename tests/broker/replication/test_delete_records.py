"""DeleteRecords (KIP-107): the leader deletes at once, and responds when every live replica has."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from dev.support.replicas import TOPIC, TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_broker.replication.results import DeleteRecordsResult
from pegel_controller.metadata import records as r


def _trim(
    replicas: Replicas, node_id: int, offset: int, timeout_ms: int = 10_000
) -> asyncio.Future[DeleteRecordsResult]:
    result = replicas.members[node_id].manager.delete_records(TOPIC, 0, offset, timeout_ms)
    if isinstance(result, asyncio.Future):
        return result
    done: asyncio.Future[DeleteRecordsResult] = asyncio.get_running_loop().create_future()
    done.set_result(result)
    return done


async def _with_ten_records(replicas: Replicas, **config: object) -> None:
    replicas.create(1, 2, 3, **config)
    replicas.tell()
    for n in range(10):
        assert not (await replicas.produce(1, b"%d" % n)).error


async def test_the_response_waits_for_every_replica() -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        assert await _trim(replicas, 1, 4) == DeleteRecordsResult(ErrorCode.NONE, 4)
        assert [m.log.log_start_offset for m in replicas.members.values()] == [4, 4, 4]
        assert await _trim(replicas, 1, -1) == DeleteRecordsResult(ErrorCode.NONE, 10)
        # The same again, and a lower offset: nothing to do.
        assert await _trim(replicas, 1, 3) == DeleteRecordsResult(ErrorCode.NONE, 10)


async def test_followers_learn_the_new_log_start_offset_at_once() -> None:
    async with Replicas() as replicas:
        for member in replicas.members.values():
            # Longer than the test may take: only an early response to the fetch can pass.
            member.manager.options = replace(member.manager.options, fetch_wait_max_ms=60_000)
        await _with_ten_records(replicas)
        assert await _trim(replicas, 1, 4) == DeleteRecordsResult(ErrorCode.NONE, 4)


async def test_a_hung_follower_causes_a_timeout_and_a_dead_one_does_not() -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        await replicas.kill(3)
        assert (await _trim(replicas, 1, 4, timeout_ms=10)).error is ErrorCode.REQUEST_TIMED_OUT
        waiting = _trim(replicas, 1, 5)
        await turns()
        assert not waiting.done()
        replicas.commit([r.BrokerFencedRecord(3, replicas.members[3].epoch, "killed")])
        replicas.tell(1)
        await turns()
        assert not waiting.done(), "it could still be elected"
        old = replicas.image.partition(TOPIC, 0)
        epochs = old.leader_epoch, old.partition_epoch + 1
        replicas.commit([r.PartitionChangeRecord(TOPIC_ID, 0, (1, 2), (), (), 1, *epochs)])
        replicas.tell(1)
        assert await waiting == DeleteRecordsResult(ErrorCode.NONE, 5)
        # It returns, and applies the leader's log start offset before it rejoins the ISR.
        await replicas.restart(3)
        replicas.tell()
        await until(lambda: replicas.members[3].log.log_start_offset == 5)


async def test_requests_are_answered_when_the_leader_is_replaced() -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        await replicas.kill(3)
        waiting = _trim(replicas, 1, 5)
        replicas.elect(2)
        replicas.tell(1, 2)
        assert (await waiting).error is ErrorCode.NOT_LEADER_OR_FOLLOWER


@pytest.mark.parametrize(
    ("node_id", "offset", "config", "error"),
    [
        (1, 11, {}, ErrorCode.OFFSET_OUT_OF_RANGE),
        (1, -2, {}, ErrorCode.OFFSET_OUT_OF_RANGE),
        (2, 4, {}, ErrorCode.NOT_LEADER_OR_FOLLOWER),
        (1, 4, {"cleanup_policy": "compact"}, ErrorCode.POLICY_VIOLATION),
    ],
)
async def test_invalid_requests_are_rejected(
    node_id: int, offset: int, config: dict[str, str], error: ErrorCode
) -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        replicas.configure(**config)
        replicas.tell()
        assert (await _trim(replicas, node_id, offset)).error is error
        assert replicas.members[1].log.log_start_offset == 0


async def test_records_of_internal_topics_cannot_be_deleted() -> None:
    async with Replicas(1) as replicas:
        name = "__consumer_offsets"
        topic = r.TopicRecord(name, TOPIC_ID)
        replicas.commit([topic, r.PartitionRecord(TOPIC_ID, 0, (1,), (1,), 1)])
        replicas.tell()
        manager = replicas.members[1].manager
        refused = manager.delete_records(name, 0, 0, 0)
        assert refused == DeleteRecordsResult(ErrorCode.INVALID_TOPIC_EXCEPTION)
        unknown = manager.delete_records("nobody's", 0, 0, 0)
        assert unknown == DeleteRecordsResult(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)


async def test_a_leader_without_a_lease_deletes_nothing() -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        replicas.members[1].manager.authority.resign()
        assert (await _trim(replicas, 1, 4)).error is ErrorCode.NOT_LEADER_OR_FOLLOWER


async def test_the_low_watermark_is_that_of_the_slowest_live_replica() -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        replica = replicas.members[1].replica()
        assert await _trim(replicas, 1, 6) == DeleteRecordsResult(ErrorCode.NONE, 6)
        state = replica.core.state
        state.followers[2] = replace(state.followers[2], log_start_offset=2)
        assert await _trim(replicas, 1, 1) == DeleteRecordsResult(ErrorCode.NONE, 2)


async def test_nothing_to_delete_and_a_partition_elsewhere_are_answered_at_once() -> None:
    async with Replicas() as replicas:
        await _with_ten_records(replicas)
        manager = replicas.members[1].manager
        assert manager.delete_records(TOPIC, 0, 0, 0) == DeleteRecordsResult(ErrorCode.NONE, 0)
        replicas.commit([r.PartitionRecord(TOPIC_ID, 1, (2,), (2,), 2)])
        replicas.tell()
        assert manager.delete_records(TOPIC, 1, 0, 0).error is ErrorCode.NOT_LEADER_OR_FOLLOWER
