"""The log end offsets that a broker reports for leaderless partitions (KIP-966) must stay true."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

from dev.support.replicas import TOPIC_ID, Replicas
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_controller.rpc.recovery_messages import LogEnd


def _ends(replicas: Replicas, node_id: int, epoch: int, number: int = 0) -> tuple[LogEnd, ...]:
    """The reported ends, without what is known to be committed."""
    ends = replicas.members[node_id].manager.log_ends([(TOPIC_ID, number, epoch)])
    return tuple(
        replace(end, last_epoch_start=-1, high_watermark=-1, recent_epochs=()) for end in ends
    )


async def test_the_log_end_is_reported_if_nobody_leads_in_the_requested_epoch() -> None:
    async with Replicas(3) as replicas:
        replicas.create(1, 2, partitions=2)
        replicas.tell()
        assert (await replicas.produce(1, b"a", b"b")).error is ErrorCode.NONE
        assert [_ends(replicas, n, 0) for n in (1, 2)] == [(), ()], "somebody leads"
        replicas.elect(-1, ())
        assert _ends(replicas, 2, 1) == (), "it has not heard of it, and may yet copy"
        replicas.tell()
        end = LogEnd(TOPIC_ID, 0, 1, 0, 2, latest_epoch=0)
        assert _ends(replicas, 1, 1) == _ends(replicas, 2, 1) == (end,)
        assert _ends(replicas, 2, 0) == _ends(replicas, 2, 2) == ()
        assert _ends(replicas, 3, 1) == (), "it holds no replica"
        assert _ends(replicas, 1, 1, number=7) == ()
        two = replicas.members[2].manager
        assert two.log_ends([(UUID(int=5), 0, 1)]) == ()
        wanted = [(TOPIC_ID, 1, 0), (TOPIC_ID, 0, 1)]
        assert [end.partition for end in two.log_ends(wanted)] == [0], "partition 1 is led"
        (of_leader,) = replicas.members[1].manager.log_ends(wanted)
        assert (of_leader.last_epoch_start, of_leader.high_watermark) == (0, 2)
        assert (of_leader.recent_epochs, of_leader.has_lost_nothing) == (((0, 0),), False)


async def test_the_reported_epoch_is_that_of_the_last_record() -> None:
    """A leader that wrote nothing has no more records than the others."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        replicas.elect(2)
        replicas.tell()
        assert (await replicas.produce(2, b"a")).error is ErrorCode.NONE
        replicas.elect(1)
        replicas.tell()
        assert replicas.members[1].log.latest_epoch == 2
        replicas.elect(-1, ())
        replicas.tell()
        assert _ends(replicas, 1, 3) == (LogEnd(TOPIC_ID, 0, 3, 1, 1, latest_epoch=2),)
        assert _ends(replicas, 2, 3) == (LogEnd(TOPIC_ID, 0, 3, 1, 1, latest_epoch=1),)


async def test_an_empty_log_has_an_end_too() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.elect(-1, ())
        replicas.tell()
        two = replicas.members[2]
        await until(lambda: two.log.ready)
        assert _ends(replicas, 2, 1) == (LogEnd(TOPIC_ID, 0, 1, -1, 0),)


async def test_a_log_without_records_reports_the_epoch_it_knows() -> None:
    """All of its records were deleted: it counts as much as a replica that has yet to delete
    them."""
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        one = replicas.members[1]
        one.log.delete_records_before(1)
        replicas.elect(-1, ())
        replicas.tell()
        assert _ends(replicas, 1, 1) == (
            LogEnd(TOPIC_ID, 0, 1, 0, 1, latest_epoch=0, start_offset=1),
        )


async def test_a_log_with_unwritten_records_is_asked_again() -> None:
    """Records that are not on disk may fail to get there."""
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        one = replicas.members[1]
        await until(lambda: one.log.ready)
        queue = one.queues.named("log-write")
        queue.hold()
        pending = replicas.produce(1, b"a", acks=1)
        replicas.elect(-1, ())
        replicas.tell()
        assert _ends(replicas, 1, 1) == ()
        queue.release()
        await until(lambda: one.log.stored_offset == 1)
        assert _ends(replicas, 1, 1) == (LogEnd(TOPIC_ID, 0, 1, 0, 1, latest_epoch=0),)
        assert (await pending).error is ErrorCode.NOT_LEADER_OR_FOLLOWER


async def test_a_log_that_is_being_truncated_is_asked_again() -> None:
    async with Replicas(3) as replicas:
        three = await replicas.begin_to_cut()
        replicas.elect(-1, ())
        replicas.tell()
        assert _ends(replicas, 3, 3) == ()
        three.queues.named("log-write").release()
        ends = await until(lambda: _ends(replicas, 3, 3))
        assert ends == (LogEnd(TOPIC_ID, 0, 3, 0, 1, latest_epoch=0),)


async def test_a_failed_log_has_no_end() -> None:
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        assert (await replicas.produce(1, b"a")).error is ErrorCode.NONE
        replicas.elect(-1, ())
        replicas.tell()
        replicas.members[1].log.fail("its disk broke")
        assert _ends(replicas, 1, 1) == ()
