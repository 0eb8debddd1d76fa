"""The leader's state for each follower between fetches: what is read, and what wakes a waiting
fetch."""

from __future__ import annotations

import asyncio
import gc
import weakref
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dev.support.replicas import TOPIC, TOPIC_ID, Replicas, turns
from pegel.protocol.errors import ErrorCode
from pegel.runtime.scheduling.ticks import TICK
from pegel_broker.replication.leader import follower_fetch
from pegel_broker.replication.leader.fetch_session import FetchSession
from pegel_broker.replication.leader.follower_fetch import MAX_PER_FOLLOWER
from pegel_broker.replication.leader.reading import FollowerReader
from pegel_broker.replication.partition import fetch_batching
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.prompt_future import PromptFuture
from pegel_broker.replication.results import FetchItem, FetchPlan, Found, PartitionFetchResult
from pegel_controller.metadata import records as r

PARTITIONS = 50


def item(partition: int, offset: int = 0) -> FetchItem:
    return FetchItem(TOPIC, TOPIC_ID, partition, offset, 1 << 20, 0, -1, 0)


class Follower:
    """A broker controlled by the test; ``reads`` are the partitions that the leader read."""

    def __init__(
        self, replicas: Replicas, reads: list[int], session_id: int = 7, broker: int = 2
    ) -> None:
        self.replicas, self.reads, self.broker = replicas, reads, broker
        self.session = FetchSession(session_id, 1)

    def ask(
        self,
        *named: FetchItem,
        forgotten: Sequence[int] = (),
        max_wait_ms: int = 60_000,
        max_bytes: int = 1 << 20,
    ) -> Found | asyncio.Future[Found]:
        self.reads.clear()
        manager = self.replicas.members[1].manager
        epoch = self.replicas.members[self.broker].epoch
        plan = FetchPlan(named, max_wait_ms, 1, max_bytes, self.broker, epoch)
        keys = [(TOPIC, TOPIC_ID.int, number) for number in forgotten]
        request = self.session.update(named, keys)
        return manager.follower_fetches.fetch(plan, request, list)

    def waits(self, *named: FetchItem, **more: Sequence[int]) -> asyncio.Future[Found]:
        found = self.ask(*named, forgotten=more.get("forgotten", ()))
        assert isinstance(found, asyncio.Future)
        return found


def told(answered: Found | asyncio.Future[Found]) -> dict[int, PartitionFetchResult]:
    """The results by partition of a completed response."""
    if isinstance(answered, asyncio.Future):
        assert answered.done()
        answered = answered.result()
    return {i.partition: result for i, result in answered}


@asynccontextmanager
async def leading(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[Replicas, Follower]]:
    """Broker 1 leads ``PARTITIONS``; both followers are in the ISR, but stopped. Records are not
    held."""
    monkeypatch.setattr(fetch_batching, "BATCHING_SECONDS", 0.0)
    reads: list[int] = []
    read = FollowerReader.read

    def counted(
        self: FollowerReader, number: int, asked: FetchItem, replica: LocalReplica | None
    ) -> PartitionFetchResult:
        reads.append(asked.partition)
        return read(self, number, asked, replica)

    async with Replicas() as replicas:
        replicas.create(1, 2, 3, partitions=PARTITIONS)
        replicas.tell(1)
        await replicas.kill(2)
        await replicas.kill(3)
        monkeypatch.setattr(FollowerReader, "read", counted)
        yield replicas, Follower(replicas, reads)


def everything() -> list[FetchItem]:
    return [item(number) for number in range(PARTITIONS)]


@pytest.mark.interpreted
async def test_only_named_or_changed_partitions_are_read(monkeypatch: pytest.MonkeyPatch) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        assert sorted(follower.reads) == list(range(PARTITIONS))
        follower.reads.clear()
        await replicas.produce(1, b"a", acks=1, partition=7)
        answered = told(waiting)
        assert answered[7].size > 0
        assert set(answered) == set(range(PARTITIONS))  # all was news to the first request
        assert follower.reads == [7]
        waiting = follower.waits(item(7, 1))
        assert follower.reads == [7]
        follower.reads.clear()
        await replicas.produce(1, b"b", acks=1, partition=9)
        assert list(told(waiting)) == [9], "there is nothing new about 7"
        assert set(follower.reads) <= {7, 9}


async def test_a_record_appended_between_two_fetches_is_returned_at_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert waiting.done()
        await replicas.produce(1, b"b", acks=1, partition=8)
        answered = told(follower.ask(item(7, 1)))
        assert answered[8].size > 0


@pytest.mark.interpreted
async def test_a_follower_gets_its_response_before_the_leader_reads_for_the_next(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """They work in parallel: a producer waits for both."""
    async with leading(monkeypatch) as (replicas, follower):
        order = follower.reads
        other = Follower(replicas, order, session_id=8)
        waiting = [one.waits(item(7)) for one in (follower, other)]
        order.clear()
        for number, answer in enumerate(waiting):
            assert isinstance(answer, PromptFuture)
            answer.listener = lambda _, number=number: order.append(100 + number)
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert order == [7, 100, 7, 101]


async def test_a_response_is_released_with_its_request(monkeypatch: pytest.MonkeyPatch) -> None:
    """It takes megabytes, which must not wait for the garbage collector."""
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(item(7))
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert waiting.done()
        known = weakref.ref(waiting)
        gc.disable()
        try:
            del waiting
            await turns(3)
            assert known() is None
        finally:
            gc.enable()


async def test_records_appended_in_response_to_a_fetch_are_returned_by_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A coordinator writes its next record as soon as the last one is committed."""
    async with leading(monkeypatch) as (replicas, follower):
        replica = replicas.members[1].replica()
        replicas.commit([replace(replicas.partition, isr=(1, 2), partition_epoch=1)])
        replicas.tell(1)
        told(follower.ask(*[item(n) for n in range(PARTITIONS)], max_wait_ms=0))
        written = [replicas.produce(1, b"prepared")]

        def on_committed() -> None:
            if len(written) == 1:
                written.append(replicas.produce(1, b"complete"))

        replica.on_committed = on_committed
        await turns()
        assert told(follower.ask())[0].next_offset == 1
        await turns()  # the leader has it on disk as well
        waiting = follower.waits(item(0, 1))
        await turns()
        assert told(waiting)[0].next_offset == 2
        first = replicas.fetch(
            1, 2, replica_id=2, replica_epoch=replicas.members[2].epoch, max_wait_ms=60_000
        )
        written.clear()
        written.append(replicas.produce(1, b"prepared"))
        assert (await first).next_offset == 3
        third = replicas.fetch(
            1, 3, replica_id=2, replica_epoch=replicas.members[2].epoch, max_wait_ms=60_000
        )
        assert (await third).next_offset == 4, "also without a session"


async def test_records_beyond_the_size_limit_come_next(monkeypatch: pytest.MonkeyPatch) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        for number in (3, 4, 5):
            await replicas.produce(1, b"x" * 100, acks=1, partition=number)
        got: dict[int, int] = {}
        named: list[FetchItem] = everything()
        for _ in range(3):  # room for one batch at a time
            answered = told(follower.ask(*named, max_bytes=150))
            fresh = {n: r for n, r in answered.items() if r.size}
            assert len(fresh) == 1
            got |= {n: r.size for n, r in fresh.items()}
            named = [item(n, 1) for n in fresh]
        assert set(got) == {3, 4, 5}
        assert not follower.waits(*named).done()


async def test_records_beyond_the_size_limit_are_not_held(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise a follower with small fetches gets only a hundred responses a second."""
    async with leading(monkeypatch) as (replicas, follower):
        monkeypatch.setattr(fetch_batching, "BATCHING_SECONDS", 60.0)
        for _ in range(4):
            await replicas.produce(1, b"x" * 100, acks=1, partition=7)
        told(follower.ask(*everything(), max_bytes=150))
        for offset in (1, 2):
            assert told(follower.ask(item(7, offset), max_bytes=150))[7].size > 0
        assert not follower.waits(item(7, 3)).done(), "the last one may wait for others"


async def test_a_new_high_watermark_is_sent_when_the_wait_times_out(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert waiting.done()
        await replicas.members[1].replica(7).log.flush()
        # Broker 3 gets it too; the high watermark advances once broker 2 fetches what follows.
        leader = replicas.members[1].replica(7)
        leader.core.on_fetch(0.0, 3, replicas.members[3].epoch, 1, 0, 1)
        found = follower.ask(item(7, 1), max_wait_ms=0)
        assert leader.core.high_watermark == 1
        assert told(found)[7].high_watermark == 1


async def test_waiting_followers_are_told_when_the_leader_is_replaced(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        replicas.elect(2)
        replicas.tell(1)
        await turns()
        assert told(waiting)[0].error is ErrorCode.FENCED_LEADER_EPOCH
        # The error is repeated until the follower forgets the partition.
        assert told(follower.ask())[0].error is ErrorCode.FENCED_LEADER_EPOCH
        assert not follower.waits(forgotten=[0]).done()


async def test_forgotten_partitions_wake_no_fetch(monkeypatch: pytest.MonkeyPatch) -> None:
    # Otherwise the request could complete by its timeout, a tenth of a second after it arrived.
    monkeypatch.setattr(follower_fetch, "NEWS_WAIT_SECONDS", 60.0)
    async with leading(monkeypatch) as (replicas, follower):
        follower.waits(*everything())
        waiting = follower.waits(forgotten=[7])
        await replicas.produce(1, b"a", acks=1, partition=7)
        await turns()
        assert not waiting.done()
        assert not replicas.members[1].replica(7).watchers
        # If it is named again, it is read again.
        assert told(follower.ask(item(7)))[7].size > 0


@pytest.mark.interpreted
async def test_a_full_scan_finds_unmarked_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert waiting.done()
        assert not follower.waits(item(7, 1)).done()
        assert not set(follower.reads) - {7}
        monkeypatch.setattr(follower_fetch, "FULL_ROUND_SECONDS", 0.0)
        (watch,) = [w for w in replicas.members[1].replica(9).watchers if w.waits_for_appends]
        assert isinstance(watch, follower_fetch.FollowerFetch)
        watch._full_round_at = 0.0
        stats = replicas.members[1].manager.stats
        assert stats.missed_wakeups == 0
        state = replicas.members[1].replica(9).core.state
        assert isinstance(state, Leader)
        state.followers[2].log_end_offset = -1  # what it has reported is forgotten
        follower.waits()
        assert sorted(follower.reads) == list(range(PARTITIONS))
        assert stats.missed_wakeups == 1


async def test_a_deleted_topic_is_no_missed_wake_up(monkeypatch):
    """The replicas of a large topic lose their roles at once, but are removed in later turns."""
    monkeypatch.setattr(follower_fetch, "FULL_ROUND_SECONDS", 0.0)
    async with leading(monkeypatch) as (replicas, follower):
        told(follower.ask(*everything(), max_wait_ms=0))
        replicas.commit([r.TopicRemovedRecord(topic_id=TOPIC_ID)])
        replicas.tell(1)
        assert [bool(one.error) for one in told(follower.ask()).values()] == [True] * PARTITIONS
        assert replicas.members[1].manager.stats.missed_wakeups == 0


async def test_a_delayed_request_does_not_hold_back_the_high_watermark() -> None:
    """The follower has replaced its connection, and has reported more since."""
    with pytest.MonkeyPatch.context() as monkeypatch:
        async with leading(monkeypatch) as (replicas, follower):
            follower.waits(*everything())
            written = replicas.produce(1, b"a", partition=7)
            newer = Follower(replicas, follower.reads, session_id=8)
            newer.waits(item(7, 1))
            follower.ask(item(7, 0))  # sent before
            Follower(replicas, follower.reads, session_id=9, broker=3).waits(item(7, 1))
            await turns()
            assert written.done()


async def test_a_follower_unknown_to_the_leader_has_to_retry() -> None:
    """It reports its offset only once, and the leader would forget it."""
    async with Replicas() as replicas:
        replicas.create(1, 2)
        replicas.tell(1)
        answered = told(Follower(replicas, [], broker=3).ask(item(0)))
        assert answered[0].error is ErrorCode.UNKNOWN_LEADER_EPOCH


async def test_a_follower_that_reconnects_leaves_no_state_behind(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = [
            Follower(replicas, follower.reads, session_id).waits(*everything())
            for session_id in range(1, 3 * MAX_PER_FOLLOWER)
        ]
        assert len(replicas.members[1].replica(0).watchers) == MAX_PER_FOLLOWER
        assert sum(w.done() for w in waiting) == len(waiting) - MAX_PER_FOLLOWER
        assert told(waiting[0]) == {}
        assert len(replicas.members[1].manager.purgatory) == MAX_PER_FOLLOWER


async def test_a_removed_broker_leaves_no_state_behind(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        one, epoch = replicas.members[1], replicas.members[2].epoch
        replicas.commit([r.BrokerFencedRecord(2, epoch)])
        replicas.tell(1)
        assert len(one.replica(0).watchers) == 1
        replicas.commit([r.BrokerUnregisteredRecord(2, epoch)])
        replicas.tell(1)
        assert told(waiting) == {}
        assert not one.replica(0).watchers
        assert not one.manager.follower_fetches.knows(2)
        assert not one.manager.follower_fetches._by_follower


async def test_a_broken_connection_loses_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        follower.waits(*everything()).cancel()
        await turns()
        assert len(replicas.members[1].manager.purgatory) == 0
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert told(follower.ask())[7].size > 0


async def test_a_recreated_topic_is_watched_at_its_new_replica(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with leading(monkeypatch) as (replicas, follower):
        waiting = follower.waits(*everything())
        manager = replicas.members[1].manager
        before = manager.replica(TOPIC, 7)
        assert before is not None
        manager._partitions.remove(before)
        state = before.core.state
        before.core.on_dropped()
        before.fail_waiting(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        await turns()
        assert told(waiting)[7].error
        assert not before.watchers
        before.core.state = state
        manager._partitions.add(before)
        waiting = follower.waits()
        await replicas.produce(1, b"a", acks=1, partition=7)
        assert told(waiting)[7].size > 0


async def test_a_fetch_waits_long_only_after_a_response_without_changes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The high watermark wakes no fetch, and must not arrive a minute late."""
    async with leading(monkeypatch) as (replicas, follower):
        clock = replicas.members[1].manager.clock

        def wait(*named: FetchItem) -> tuple[float, int]:
            """How long a request waits, and the content of its response after the timeout."""
            waiting = follower.waits(*named)
            (watch,) = replicas.members[1].replica(0).watchers
            assert isinstance(watch, follower_fetch.FollowerFetch)
            assert watch._wait is not None
            deadline = watch._wait.deadline
            watch.expire(watch._wait)
            return deadline - clock.monotonic(), len(told(waiting))

        short = follower_fetch.NEWS_WAIT_SECONDS
        seconds, held = wait(*everything())
        assert (seconds <= short, held) == (True, PARTITIONS)
        seconds, held = wait()
        assert (seconds <= short, held) == (True, 0)
        seconds, held = wait()
        assert (seconds > 60 - TICK - short, held) == (True, 0)
        assert wait(item(7))[0] > short  # the partitions it names are not news yet
        assert wait()[0] <= short
