"""Very many small batches in one response: a follower appends them in several iterations."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.memory_disk import MemoryDisk
from dev.support.replicas import Replicas
from pegel.protocol.errors import ErrorCode
from pegel_broker.log.directory import log_directory
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.replication.follower import copying
from pegel_broker.replication.leader.follower_fetch import FollowerFetch

BATCHES = 50


def _taken(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The number of batches in each append of a follower, which takes three at a time."""
    monkeypatch.setattr(copying, "BATCHES_PER_TURN", 3)
    append, counts = PartitionLog.append_as_follower, []

    def watched(log: PartitionLog, *arguments: object) -> object:
        result = append(log, *arguments)
        counts.append(result.count)  # of one record each
        return result

    monkeypatch.setattr(PartitionLog, "append_as_follower", watched)
    return counts


@pytest.mark.interpreted
async def test_other_work_runs_between_the_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    """A megabyte of single records takes a quarter of a second, which delays heartbeats."""
    counts = _taken(monkeypatch)

    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell(1)
        for number in range(BATCHES):  # there is no follower yet
            await replicas.produce(1, b"%d" % number, acks=1)
        replicas.tell(2)
        await replicas.until_identical()
        assert await replicas.members[2].values() == [b"%d" % n for n in range(BATCHES)]
    assert sum(counts) == BATCHES
    assert max(counts) == 3


@pytest.mark.interpreted
async def test_the_remaining_batches_are_dropped_if_the_leader_changes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Between two parts of a response the follower may learn of another leader, or become it."""
    counts = _taken(monkeypatch)

    async with Replicas(2) as replicas:
        replicas.create(1, 2, min_insync_replicas=1)
        replicas.tell(1)
        for number in range(BATCHES):
            await replicas.produce(1, b"%d" % number, acks=1)
        replicas.tell(2)
        two = replicas.members[2]
        while not counts:  # checked in every iteration: it takes seventeen
            await asyncio.sleep(0)
        replicas.elect(2, (2,))
        replicas.tell(2)
        end = two.log.log_end_offset
        assert end < BATCHES
        for _ in range(50):
            await asyncio.sleep(0)
        assert two.log.log_end_offset == end, "it leads, and copies from nobody"
        assert (await replicas.produce(2, b"new", acks=1)).error is ErrorCode.NONE
        replicas.tell(1)
        await replicas.until_identical()
        assert (await two.values())[-1] == b"new"


@pytest.mark.interpreted
async def test_a_follower_confirms_a_small_batch_in_the_turn_that_writes_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A producer waits for that confirmation."""
    monkeypatch.setattr(MemoryDisk, "at_once", True)
    monkeypatch.setattr(log_directory, "LONG_WRITE", float("inf"))  # however busy this machine is
    unconfirmed = []
    take_push = copying.RecordCopier.take_push

    def watched(self: copying.RecordCopier, partitions) -> None:
        take_push(self, partitions)
        (following,) = self._followed.partitions.values()
        self._turn_end.sync(lambda: unconfirmed.append(partitions[0].end - following.confirmed))

    monkeypatch.setattr(copying.RecordCopier, "take_push", watched)
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.configure(write_caching="true")
        replicas.tell(1)
        replicas.tell(2)
        await replicas.produce(1, b"first", acks=-1)  # its file is made by the disk's queue
        unconfirmed.clear()
        for number in range(20):
            await replicas.produce(1, b"%d" % number, acks=-1)
    assert set(unconfirmed) == {0}


@pytest.mark.interpreted
async def test_a_leader_responds_to_followers_before_it_writes_itself(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """All three write at the same time, which shortens the wait of producers."""
    monkeypatch.setattr(MemoryDisk, "at_once", True)
    monkeypatch.setattr(log_directory, "LONG_WRITE", float("inf"))  # however busy this machine is
    order = []
    write, attempt = LogDirectory._write, FollowerFetch._respond_if_ready

    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell(1)
        replicas.tell(2)
        await replicas.produce(1, b"first", acks=-1)
        leaders = replicas.members[1].log._directory

        def watched(self: LogDirectory, *, at_once: bool) -> None:
            if self is leaders:
                order.append("written")
            write(self, at_once=at_once)

        def told(self: FollowerFetch) -> None:
            order.append("told")
            attempt(self)

        monkeypatch.setattr(LogDirectory, "_write", watched)
        monkeypatch.setattr(FollowerFetch, "_respond_if_ready", told)
        await replicas.produce(1, b"second", acks=-1)
    assert order[:2] == ["told", "written"]
