"""The response to a client that asks the wrong broker, or asks too early or too late (KIP-951)."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import UUID

from dev.support.node import RawClient, produce_request, records
from dev.support.replicas import TOPIC, TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import ProduceResponse

NOWHERE = (-1, -1)


@asynccontextmanager
async def _connected(replicas: Replicas, node_id: int) -> AsyncIterator[RawClient]:
    client = RawClient(*await asyncio.open_connection(*replicas.members[node_id].address))
    try:
        yield client
    finally:
        client.close()


async def _produce(client: RawClient, version: int) -> ProduceResponse:
    by_id = version >= 13
    request = produce_request(
        "" if by_id else TOPIC, records(b"a"), topic_id=TOPIC_ID if by_id else UUID(int=0)
    )
    return await client.ask(request, version, ProduceResponse)


async def test_without_a_lease_a_leader_rejects_writes_and_names_no_leader() -> None:
    """Another broker may lead by now, and this one would be the last to know."""
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        one = replicas.members[1]
        one.manager.authority.resign()
        async with _connected(replicas, 1) as client:
            response = await _produce(client, 12)
        answer = response.responses[0].partition_responses[0]
        assert answer.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert (answer.current_leader.leader_id, answer.current_leader.leader_epoch) == NOWHERE
        assert one.log.log_end_offset == 0
        one.manager.authority.on_lease(float("inf"))
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE


async def test_a_leader_that_resigned_rejects_writes_in_that_epoch() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        one = replicas.members[1]
        assert one.manager.authority.hand_over([(TOPIC_ID, 0, 0)]) == ((TOPIC_ID, 0, 0),)
        refused = await replicas.produce(1, b"a", acks=1)
        assert refused.error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        replicas.elect(1)
        replicas.tell()
        assert one.manager.authority.hand_over([]) == ()
        assert (await replicas.produce(1, b"a", acks=1)).error is ErrorCode.NONE


async def test_waiting_requests_are_answered_when_the_leadership_ends() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell(1)
        waiting = replicas.produce(1, b"a")
        polling = asyncio.ensure_future(replicas.fetch(1, 1, max_wait_ms=60_000))
        await turns(5)
        assert not waiting.done()
        replicas.elect(2)
        replicas.tell(1)
        assert (await waiting).error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert (await polling).error in {
            ErrorCode.NOT_LEADER_OR_FOLLOWER,
            ErrorCode.OFFSET_OUT_OF_RANGE,
        }


async def test_a_produce_request_that_is_not_replicated_in_time_times_out() -> None:
    """The batch was appended and may yet be replicated: the client has to retry."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell(1)
        result = await replicas.produce(1, b"a", timeout_ms=20, producer=(7, 0, 0))
        assert result.error is ErrorCode.REQUEST_TIMED_OUT
        assert replicas.members[1].log.log_end_offset == 1
        replicas.tell(2)
        again = await replicas.produce(1, b"a", producer=(7, 0, 0))
        assert (again.error, again.base_offset) == (ErrorCode.NONE, 0)
        assert replicas.members[1].log.log_end_offset == 1


async def test_not_enough_replicas_before_and_after_the_append() -> None:
    async with Replicas(2, lag_time_max=30.0) as replicas:
        replicas.create(1, 2, min_insync_replicas=2)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        await replicas.kill(2)
        waiting = replicas.produce(1, b"b", timeout_ms=15_000)
        replicas.elect(1, (1,), elr=(2,))
        replicas.tell(1)
        # Appended records stay and keep waiting; new ones are rejected.
        refused = await replicas.produce(1, b"c")
        assert refused.error is ErrorCode.NOT_ENOUGH_REPLICAS
        assert "min.insync.replicas is 2" in (refused.message or "")
        replicas.configure(min_insync_replicas=1)
        replicas.tell(1)
        assert (await waiting).error is ErrorCode.NONE
        assert (await replicas.produce(1, b"d")).error is ErrorCode.NONE


async def test_raising_min_isr_applies_to_waiting_batches() -> None:
    """A batch is acknowledged once as many replicas have it as are required by then."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.elect(1, (1,))
        replicas.tell(1)
        one = replicas.members[1]
        for queue in one.queues.made:
            queue.hold()
        waiting = replicas.produce(1, b"a")
        replicas.configure(min_insync_replicas=2)
        replicas.tell(1)
        for queue in one.queues.made:
            queue.release()
        await turns()
        assert not waiting.done(), "acknowledged by one alone"
        replicas.tell(2)
        await until(waiting.done)
        assert waiting.result().error is ErrorCode.NONE
        assert replicas.partition.isr == (1, 2)
