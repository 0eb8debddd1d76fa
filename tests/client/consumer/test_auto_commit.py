"""Automatic commits, with a coordinator that fails on command."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

import pytest

from pegel.consumer.commits.offsets import AutoCommit
from pegel.errors import BrokerError, CommitFailedError, PegelError
from pegel.protocol.errors import ErrorCode
from pegel.types import CommittedOffset, TopicPartition

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


class Coordinator:
    """Each commit waits for the test's response."""

    def __init__(self) -> None:
        self.asked: list[tuple[dict[TopicPartition, int], asyncio.Future[None]]] = []
        self.taken: list[dict[TopicPartition, int]] = []
        self.auto = AutoCommit(self.commit, lambda _: None)

    def commit(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> asyncio.Task[None]:
        async def work() -> None:
            what = {tp: committed.offset for tp, committed in offsets.items()}
            answer = asyncio.get_running_loop().create_future()
            self.asked.append((what, answer))
            await answer
            self.taken.append(what)

        return asyncio.get_running_loop().create_task(work())

    async def next_asked(self) -> tuple[dict[TopicPartition, int], asyncio.Future[None]]:
        async with asyncio.timeout(120):
            while not self.asked:
                await asyncio.sleep(0.001)
        return self.asked.pop(0)

    async def refuse_next(self, code: ErrorCode = ErrorCode.NOT_COORDINATOR) -> None:
        _, answer = await self.next_asked()
        answer.set_exception(BrokerError("away", code))

    async def take_next(self) -> None:
        _, answer = await self.next_asked()
        answer.set_result(None)

    def finished(self, tp: TopicPartition, offset: int) -> None:
        self.auto.finished(tp, CommittedOffset(offset))


@asynccontextmanager
async def running_coordinator() -> AsyncIterator[Coordinator]:
    coordinator = Coordinator()
    try:
        yield coordinator
    finally:
        await coordinator.auto.close()


async def test_commits_keep_a_gap_unless_somebody_waits_for_them(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pegel.consumer.commits.offsets._COMMIT_GAP", 3600.0)
    async with running_coordinator() as coordinator:
        coordinator.finished(T0, 1)
        await coordinator.take_next()
        for offset in (2, 3):
            coordinator.finished(T0, offset)
            await asyncio.sleep(0.01)
        assert not coordinator.asked
        await asyncio.gather(coordinator.auto.flush(20.0), coordinator.take_next())
        assert coordinator.taken == [{T0: 1}, {T0: 3}]


async def test_offsets_that_a_flush_could_not_commit_are_kept_for_the_next() -> None:
    """Closing flushes twice, and the second flush must not lose them."""
    async with running_coordinator() as coordinator:
        coordinator.finished(T0, 7)
        await coordinator.refuse_next()
        with pytest.raises(CommitFailedError, match="no commit within"):
            await coordinator.auto.flush(0.01)
        flush = asyncio.create_task(coordinator.auto.flush(20.0))
        await coordinator.take_next()
        await flush
        assert coordinator.taken == [{T0: 7}]


async def test_the_commit_of_a_failed_or_cancelled_flush_is_repeated() -> None:
    async with running_coordinator() as coordinator:
        auto = coordinator.auto
        auto._finished[T0] = CommittedOffset(7)  # as when the reader's task gives up
        flush = asyncio.create_task(auto.flush(20.0))
        await coordinator.refuse_next()
        with pytest.raises(BrokerError):
            await flush
        await coordinator.take_next()
        await auto.flush(20.0)
        auto._finished[T0] = CommittedOffset(8)
        with pytest.raises(CommitFailedError):
            await auto.flush(0.01)  # no response
        _, given_up = await coordinator.next_asked()
        assert given_up.cancelled()
        await coordinator.take_next()
        await auto.flush(20.0)
        assert coordinator.taken == [{T0: 7}, {T0: 8}]


async def test_newer_offsets_are_never_overwritten_by_older_ones() -> None:
    async with running_coordinator() as coordinator:
        auto = coordinator.auto
        auto._finished[T0] = CommittedOffset(5)
        flush = asyncio.create_task(auto.flush(20.0))
        _, first = await coordinator.next_asked()
        coordinator.finished(T0, 7)
        await asyncio.sleep(0.01)
        assert not coordinator.asked, "one commit at a time"
        first.set_exception(BrokerError("away", ErrorCode.NOT_COORDINATOR))
        with pytest.raises(PegelError):
            await flush
        await coordinator.take_next()
        await auto.flush(20.0)
        assert coordinator.taken == [{T0: 7}]


async def test_a_revoked_partition_is_not_committed_again() -> None:
    """It belongs to another member, which may have committed more; if it returns here, it must
    not be rewound."""
    async with running_coordinator() as coordinator:
        coordinator.finished(T0, 7)
        coordinator.finished(T1, 1)
        _, answer = await coordinator.next_asked()
        coordinator.auto.forget([T0])
        answer.set_exception(BrokerError("away", ErrorCode.NOT_COORDINATOR))
        await coordinator.take_next()
        await coordinator.auto.flush(20.0)
        assert coordinator.taken == [{T1: 1}]


async def test_a_flush_waits_for_what_is_processed_during_its_own_commit() -> None:
    async with running_coordinator() as coordinator:
        async with coordinator.auto.turn:  # a commit of the program
            flushing = asyncio.create_task(coordinator.auto.flush(120.0))
            await asyncio.sleep(0)
            coordinator.finished(T0, 1)
        _, answer = await coordinator.next_asked()
        coordinator.finished(T0, 2)
        answer.set_result(None)
        _, answer = await coordinator.next_asked()
        assert not flushing.done()
        answer.set_result(None)
        await flushing
        assert coordinator.taken == [{T0: 1}, {T0: 2}]
