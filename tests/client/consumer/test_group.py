"""A consumer in a group: assignment, revocation, commits, and losing the membership."""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from pegel.client import AsyncClient
from pegel.consumer.consumer import Consumer
from pegel.consumer.group.session import GroupSession
from pegel.consumer.members.membership import Phase
from pegel.errors import CommitFailedError, GroupError, NoOffsetError, RequestTimeoutError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.leave_group import LeaveGroupRequest
from pegel.protocol.messages.offset_commit import OffsetCommitRequest
from pegel.types import CommittedOffset, TopicPartition
from tests.client.consumer.group_members import (
    OPTIONS,
    T,
    committed,
    connected,
    drain,
    fill,
    member,
)
from tests.client.sync.served import served


async def test_a_consumer_commits_and_continues_where_it_stopped() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 20)
        seen: list[bytes | None] = []
        async with member(client) as consumer:
            await drain(consumer, seen, 80)
            assert sorted(consumer.assignment) == T
            await consumer.next_batch(timeout=0.01)  # came back: the last batch is finished
            await committed(cluster, 20, *T)
            assert await consumer.committed() == dict.fromkeys(T, CommittedOffset(20, 0, ""))
        assert not cluster.group("g").members  # it left the group
        fill(cluster, 10)
        again: list[bytes | None] = []
        async with member(client) as consumer:
            await drain(consumer, again, 40)
        assert len(set(seen + again)) == 120


async def test_a_batch_whose_processing_failed_is_not_committed() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)

        async def work() -> None:
            async with member(client) as consumer:
                async for _ in consumer.batches():
                    raise ZeroDivisionError

        with pytest.raises(ZeroDivisionError):
            await work()
        assert not cluster.group("g").offsets
        async with member(client) as consumer:
            await consumer.next_batch()
        assert not cluster.group("g").offsets  # the loop did not continue


async def test_reading_single_records_commits_the_completed_ones() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            got = [await anext(consumer) for _ in range(13)]
            assert await consumer.position((got[-1].topic, got[-1].partition)) == 3
        # The current record may not be completed.
        assert sorted(o for o, _, _ in cluster.group("g").offsets.values()) == [2, 10]
        async with member(client) as consumer:
            rest = [await anext(consumer) for _ in range(28)]
        assert [r for r in rest if r in got] == got[-1:]
        assert len({r.value for r in got + rest}) == 40


async def test_a_slow_loop_over_records_commits_before_its_batch_ends(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel.consumer.polling._COMMIT_INTERVAL", 0.01)
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            for done in range(6):  # each time with a record in hand
                record = await anext(consumer)
                if done:
                    await committed(cluster, done, TopicPartition(record.topic, record.partition))
            async for batch in consumer.batches():
                assert batch.offsets[0] == 6
                await asyncio.sleep(0.05)
                assert max(o for o, _, _ in cluster.group("g").offsets.values()) == 6
                break


async def test_partitions_move_between_two_members_without_gaps() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 20)
        first: list[bytes | None] = []
        second: list[bytes | None] = []
        given_back: list[TopicPartition] = []
        async with member(client, on_revoked=given_back.extend) as one:
            await drain(one, first, 80)
            async with member(client) as two:
                reading = asyncio.create_task(drain(two, second, 20))
                while len(one.assignment) != 2:
                    await one.next_batch(timeout=0.02)
                assert sorted(given_back + one.assignment) == T
                fill(cluster, 10)
                await reading
                await drain(one, first, 100)
                await two.next_batch(timeout=0.01)  # came back: the last batch is finished
                assert sorted(one.assignment + two.assignment) == T
            while len(one.assignment) != 4:
                await one.next_batch(timeout=0.02)
            fill(cluster, 10)
            await drain(one, first, 140)
        assert len(first + second) == len(set(first + second)) == 160


@pytest.mark.parametrize("assignor", ["range", "roundrobin", "sticky"])
async def test_eager_members_revoke_all_partitions_before_they_join(assignor: str) -> None:
    async with connected() as (_, client):
        events: list[tuple[str, int]] = []
        hooks = {
            "on_assigned": lambda ps: events.append(("+", len(ps))),
            "on_revoked": lambda ps: events.append(("-", len(ps))),
        }
        async with member(client, assignors=[assignor], **hooks) as one:
            await one.wait_for_assignment(60)
            async with member(client, assignors=[assignor]) as two:
                waiting = asyncio.create_task(two.wait_for_assignment(60))
                while len(events) < 3:
                    await one.next_batch(timeout=0.02)
                assert len(one.assignment) == len(await waiting) == 2
        assert events[:3] == [("+", 4), ("-", 4), ("+", 2)]


async def test_a_program_may_still_name_a_partition_that_the_group_has_taken_away() -> None:
    async with connected() as (cluster, client), member(client) as one:
        while len(one.assignment) != 4:
            await one.next_batch(timeout=0.02)
        async with member(client) as two:
            reading = asyncio.create_task(two.next_batch())
            while len(one.assignment) != 2:
                await one.next_batch(timeout=0.02)
            for gone in set(T) - set(one.assignment):
                one.pause(gone)
                one.seek(gone, 0)
                one.resume(gone)
                assert one.lag(gone) is None
            with pytest.raises(KeyError, match="t-9 is not assigned"):
                one.resume(("t", 9))
            fill(cluster, 10)
            assert await reading is not None


async def test_partitions_are_revoked_between_two_records() -> None:
    """Even within a large batch: slow processing must not delay the whole group."""
    async with connected() as (cluster, client):
        fill(cluster, 1000, batch=1000)
        async with member(client) as one:
            seen = [await anext(one) for _ in range(5)]
            async with member(client) as two:
                waiting = asyncio.create_task(two.wait_for_assignment(60))
                while len(one.assignment) != 2:
                    seen.append(await anext(one))
                    await asyncio.sleep(0.001)
                await waiting
                other: list[bytes | None] = []
                while len(two.assignment) != 2:
                    await asyncio.sleep(0.005)
                await drain(two, other, 1)
                assert len(seen) < 1000
                mine = {r.value for r in seen}
                # The next owner continues at the record where this one stopped.
                assert not mine & set(other)


def test_heartbeats_continue_while_the_event_loop_is_blocked() -> None:
    async def main(cluster: FakeCluster) -> None:
        async with (
            AsyncClient(cluster.bootstrap, options=OPTIONS) as client,
            member(client) as consumer,
        ):
            await consumer.wait_for_assignment(60)
            before = len(cluster.requests(HeartbeatRequest))
            deadline = time.monotonic() + 120
            while len(cluster.requests(HeartbeatRequest)) < before + 5:
                time.sleep(0.01)  # the event loop is blocked, as by a long computation
                assert time.monotonic() < deadline, "no heartbeat while it is blocked"

    with served() as cluster:  # the brokers have their own event loop: this one will be blocked
        cluster.add_topic("t", partitions=4)
        asyncio.run(main(cluster))


async def test_a_member_that_exceeds_the_poll_interval_leaves_the_group() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 20)
        lost: list[TopicPartition] = []
        async with member(client, max_poll_interval=0.1, on_lost=lost.extend) as consumer:
            await consumer.next_batch()
            while not cluster.requests(LeaveGroupRequest):
                await asyncio.sleep(0.01)
            await consumer.next_batch()
            assert sorted(lost) == T
            assert not cluster.group("g").offsets  # too late to commit the first batch
            assert len(await consumer.wait_for_assignment(60)) == 4


async def test_a_new_member_waits_for_its_partitions_before_it_looks_up_their_offsets() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            assert not consumer.reached({})
            ends = await consumer.end_offsets()
            assert ends == dict.fromkeys(T, 10)
            assert not consumer.reached(ends)
            await consumer.seek_to_end()
            assert consumer.reached(ends)


async def test_a_call_beside_a_waiting_reader_does_not_make_it_absent() -> None:
    async with connected() as (cluster, client), member(client, max_poll_interval=0.1) as consumer:
        reading = asyncio.create_task(consumer.next_batch())
        await asyncio.sleep(0)
        assert len(await consumer.wait_for_assignment(60)) == 4
        before = len(cluster.requests(HeartbeatRequest))
        while len(cluster.requests(HeartbeatRequest)) < before + 10:
            assert not cluster.requests(LeaveGroupRequest)
            await asyncio.sleep(0.01)
        fill(cluster, 10)
        assert await reading is not None


async def test_commits_of_a_removed_member_fail() -> None:
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual", heartbeat_interval=5.0) as consumer:
            await consumer.next_batch()
            await consumer.commit()
            assert list(cluster.group("g").offsets.values()) == [(10, 0, "")]
            cluster.group("g").expel(next(iter(cluster.group("g").members)))
            fill(cluster, 10)
            await consumer.next_batch()
            with pytest.raises(CommitFailedError, match="read again") as caught:
                await consumer.commit()
            assert caught.value.code is ErrorCode.UNKNOWN_MEMBER_ID
            assert not caught.value.retriable
            assert await consumer.wait_for_assignment(60) == T[:1]  # and it is a member again


async def test_cancelling_close_leaves_no_member_behind() -> None:
    """The last commit is in progress then; the member must not continue in the background."""
    async with connected() as (cluster, client):
        fill(cluster, 10)
        cluster.script(ApiKey.OFFSET_COMMIT, *[Fault.SILENCE] * 10)
        consumer = member(client)
        await drain(consumer, [], 20)  # the first batch is finished
        closing = asyncio.create_task(consumer.close())
        await asyncio.sleep(0)
        closing.cancel()
        await asyncio.wait([closing])
        assert closing.cancelled()


async def test_a_static_member_returns_to_its_partitions_and_fences_its_double() -> None:
    async with connected() as (cluster, client):
        async with member(client, instance_id="one") as consumer:
            await consumer.wait_for_assignment(60)
        assert len(cluster.group("g").members) == 1  # closed, but still a member
        old = member(client, instance_id="one")
        await old.wait_for_assignment(60)
        async with member(client, instance_id="one") as new:
            await new.wait_for_assignment(60)
            for _ in range(3):  # as often as one asks
                with pytest.raises(GroupError, match="took the place") as caught:
                    await old.next_batch(timeout=60)
            assert caught.value.code is ErrorCode.FENCED_INSTANCE_ID
            await old.close()


async def test_commit_modes() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        seen: list[bytes | None] = []
        async with member(client, commit="manual") as consumer:
            await drain(consumer, seen, 40)
            await consumer.next_batch(timeout=0.01)
            await consumer.commit({("t", 2): 5, T[3]: CommittedOffset(6, 0, "note")})
        assert cluster.group("g").offsets == {T[2]: (5, -1, ""), T[3]: (6, 0, "note")}
        async with member(client, commit="none") as consumer:
            seen = []
            await drain(consumer, seen, 40)  # from the beginning: the group keeps no offsets
            with pytest.raises(ValueError, match="commit"):
                await consumer.commit()
        async with client.consumer("t") as consumer:
            with pytest.raises(ValueError, match="group"):
                await consumer.commit()
        assert cluster.group("g").offsets == {T[2]: (5, -1, ""), T[3]: (6, 0, "note")}


async def test_a_rebalance_callback_can_seek_and_its_errors_are_raised() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        found: list[Consumer] = []

        async def seek(partitions: list[TopicPartition]) -> None:
            for tp in partitions:
                found[0].seek(tp, 7)

        found.append(member(client, on_assigned=seek))
        async with found[0] as consumer:
            seen: list[bytes | None] = []
            await drain(consumer, seen, 12)
            assert all(v is not None and int(v.split(b":")[1]) >= 7 for v in seen)

        def broken(partitions: list[TopicPartition]) -> None:
            raise ZeroDivisionError("in the hook")

        async with member(client, on_assigned=broken) as consumer:
            with pytest.raises(ZeroDivisionError, match="in the hook"):
                await consumer.next_batch()


async def test_manually_assigned_partitions_commit_to_the_group() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with client.consumer(
            partitions=[("t", 1)], group="g", offset_reset="earliest"
        ) as consumer:
            assert await consumer.position(("t", 1)) == 0
            await consumer.next_batch()
            await consumer.next_batch(timeout=0.01)
        assert cluster.group("g").offsets == {T[1]: (10, 0, "")}
        assert not cluster.requests(JoinGroupRequest)
        fill(cluster, 10)
        async with client.consumer(partitions=[("t", 1)], group="g") as consumer:
            batch = await consumer.next_batch()
            assert batch is not None
            assert batch.offsets[0] == 10


async def test_without_an_offset_and_a_reset_policy_there_is_an_error() -> None:
    async with connected() as (_, client), member(client, offset_reset="none") as consumer:
        for _ in range(3):  # as often as one asks
            with pytest.raises(NoOffsetError, match="t-"):
                await consumer.next_batch()


async def test_the_coordinator_moves_hangs_and_dies() -> None:
    async with connected(brokers=2) as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            seen: list[bytes | None] = []
            await drain(consumer, seen, 40)
            cluster.coordinator_id = 2  # with its whole state, replayed from the log
            fill(cluster, 10)
            await drain(consumer, seen, 80)
            await consumer.next_batch(timeout=0.01)
            await committed(cluster, 20, *T)
            cluster.coordinator_id = 1
            cluster.brokers[2].stop()
            for log in cluster.topics["t"].partitions:
                log.leader = 1
                log.leader_epoch += 1
            fill(cluster, 10)
            await drain(consumer, seen, 120)
            await consumer.next_batch(timeout=0.01)
            await committed(cluster, 30, *T)
            assert len(set(seen)) == 120
            assert cluster.group("g").generation == 1  # no member had to rejoin


async def test_members_recover_from_any_error_of_a_request() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        later = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        cluster.script(ApiKey.FIND_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE, Fault.DROP)
        cluster.script(
            ApiKey.JOIN_GROUP,
            later,
            Fault.DROP,
            ErrorCode.NOT_COORDINATOR,
            ErrorCode.REBALANCE_IN_PROGRESS,
            ErrorCode.UNKNOWN_MEMBER_ID,
        )
        cluster.script(
            ApiKey.SYNC_GROUP,
            Fault.DROP_AFTER,
            ErrorCode.REBALANCE_IN_PROGRESS,
            later,
            ErrorCode.ILLEGAL_GENERATION,
        )
        cluster.script(ApiKey.OFFSET_FETCH, later, ErrorCode.UNSTABLE_OFFSET_COMMIT, Fault.DROP)
        cluster.script(ApiKey.HEARTBEAT, later, Fault.DROP, ErrorCode.ILLEGAL_GENERATION)
        cluster.script(ApiKey.OFFSET_COMMIT, later, Fault.DROP, ErrorCode.REBALANCE_IN_PROGRESS)
        seen: set[bytes | None] = set()
        async with member(client) as consumer:
            while len(seen) < 40 or len(cluster.group("g").offsets) < 4:
                batch = await consumer.next_batch(timeout=0.05)
                seen.update(batch.values if batch is not None else ())


async def test_permanent_errors_of_the_group_are_raised() -> None:
    async with connected() as (cluster, client):
        cluster.script(ApiKey.JOIN_GROUP, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
        async with member(client) as consumer:
            with pytest.raises(GroupError, match=r"cooperative-sticky.*assignors="):
                await consumer.next_batch()
        cluster.script(ApiKey.FIND_COORDINATOR, *[ErrorCode.COORDINATOR_NOT_AVAILABLE] * 500)
        with pytest.raises(RequestTimeoutError):
            async with member(client) as consumer:
                await consumer.wait_for_assignment(0.2)


async def test_new_partitions_are_assigned() -> None:
    async with connected() as (_, client), member(client) as consumer:
        assert len(await consumer.wait_for_assignment(60)) == 4
        await client.admin.grow_topic("t", 6)
        while len(consumer.assignment) != 6:
            await consumer.next_batch(timeout=0.05)


async def test_batches_are_committed_with_one_commit_at_a_time() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 1000)
        async with member(client) as consumer:
            await drain(consumer, [], 4000)
            await consumer.next_batch(timeout=0.01)
            await committed(cluster, 1000, *T)
        commits = cluster.requests(OffsetCommitRequest)
        assert len(commits) <= 401
        for tp in T:
            offsets = [
                p.committed_offset
                for c in commits
                if isinstance(c, OffsetCommitRequest)
                for topic in c.topics
                for p in topic.partitions
                if p.partition_index == tp.partition
            ]
            assert offsets == sorted(offsets)


async def test_a_commit_rejected_during_a_rebalance_is_repeated_in_the_next_generation() -> None:
    """Cooperative members continue to read while they rejoin. If the group is ahead of a commit,
    the coordinator rejects it; the offset must not stay uncommitted until the partition's next
    batch."""
    async with connected(options=replace(OPTIONS, request_timeout=60.0)) as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            await drain(consumer, [], 40)
            await consumer.next_batch(timeout=0.01)
            await committed(cluster, 10, *T)
            session = consumer._running.group
            assert isinstance(session, GroupSession)
            cluster.script(ApiKey.JOIN_GROUP, *[ErrorCode.COORDINATOR_LOAD_IN_PROGRESS] * 1000)
            cluster.script(ApiKey.OFFSET_COMMIT, ErrorCode.ILLEGAL_GENERATION)
            session.core.request_rejoin("a test wants it")
            session._woken()
            while session.core.phase is not Phase.JOIN:
                await asyncio.sleep(0)
            fill(cluster, 10)
            await drain(consumer, [], 40)
            assert session.core.phase is Phase.JOIN
            cluster._scripts[ApiKey.JOIN_GROUP].clear()
            await consumer.next_batch(timeout=0.01)
            await committed(cluster, 20, *T)


@pytest.mark.parametrize("code", [ErrorCode.ILLEGAL_GENERATION, ErrorCode.REBALANCE_IN_PROGRESS])
async def test_errors_of_manual_commits_during_a_rebalance_are_not_retriable(
    code: ErrorCode,
) -> None:
    """By then the partition may belong to another member, and the same offsets would rewind it."""
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual") as consumer:
            await consumer.next_batch()
            session = consumer._running.group
            assert isinstance(session, GroupSession)
            cluster.script(ApiKey.JOIN_GROUP, *[ErrorCode.COORDINATOR_LOAD_IN_PROGRESS] * 10)
            cluster.script(ApiKey.OFFSET_COMMIT, code)
            session.core.request_rejoin("a test wants it")
            session._woken()
            while session.core.phase is not Phase.JOIN:
                await asyncio.sleep(0)
            with pytest.raises(CommitFailedError) as caught:
                await consumer.commit()
            assert caught.value.code is code
            assert not caught.value.retriable


async def test_a_member_whose_group_has_vanished_is_told_that_its_commit_came_too_late() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual") as consumer:
            await consumer.next_batch()
            cluster.script(ApiKey.OFFSET_COMMIT, ErrorCode.GROUP_ID_NOT_FOUND)
            with pytest.raises(CommitFailedError, match="will be read again"):
                await consumer.commit()
