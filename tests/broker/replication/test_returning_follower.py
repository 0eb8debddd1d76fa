"""A follower that returns with a backlog copies it beside its in-sync replicas."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dev.support.replicas import Replicas
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel_broker.replication.follower import copying
from pegel_broker.replication.follower.fetchers import FetcherKind


async def _return_after(replicas: Replicas, batches: int, isr=(1, 2)) -> None:
    """Broker 2 has missed so many batches of partition 0; ``isr`` is that of partition 1."""
    replicas.create(1, 2, partitions=2, min_insync_replicas=1)
    replicas.elect(1, (1,))
    replicas.commit([replace(replicas.partition, partition=1, isr=isr)])
    replicas.tell(1)
    for _ in range(batches):
        await replicas.produce(1, b"x" * 1_000, acks=1)
    replicas.tell(2)


def _partitions_by_fetcher(replicas: Replicas) -> dict[FetcherKind, int]:
    fetchers = replicas.members[2].manager._fetchers._fetchers
    return {kind: len(fetcher) for (_, kind), fetcher in fetchers.items()}


@pytest.mark.parametrize("isr", [(1, 2), (1,)])
async def test_a_write_does_not_wait_for_the_backlog_of_another_partition(isr, monkeypatch) -> None:
    monkeypatch.setattr(copying, "BATCHES_PER_TURN", 1)
    async with Replicas(2) as replicas:
        await _return_after(replicas, 500, isr)
        log = replicas.members[2].log
        await until(lambda: log.log_end_offset > 0, pause=0)
        assert (await replicas.produce(1, b"live", partition=1)).error is ErrorCode.NONE
        assert log.log_end_offset < 500
        await until(lambda: 2 in replicas.partition.isr)
        await replicas.until_identical()
        assert _partitions_by_fetcher(replicas) == {FetcherKind.REGULAR: 2, FetcherKind.CATCH_UP: 0}


async def test_a_small_backlog_needs_no_further_connection() -> None:
    async with Replicas(2) as replicas:
        await _return_after(replicas, 20)
        await until(lambda: 2 in replicas.partition.isr)
        assert _partitions_by_fetcher(replicas) == {FetcherKind.REGULAR: 2}


async def test_a_follower_that_is_elected_stops_copying_its_backlog(monkeypatch) -> None:
    monkeypatch.setattr(copying, "BATCHES_PER_TURN", 1)
    async with Replicas(2) as replicas:
        await _return_after(replicas, 300)
        log = replicas.members[2].log
        await until(lambda: log.log_end_offset > 0, pause=0)
        replicas.elect(2, (2,))
        replicas.tell()
        end = log.log_end_offset
        assert (await replicas.produce(2, b"new", acks=1)).base_offset == end < 300
        await replicas.until_identical()
        assert log.log_end_offset == end + 1


async def test_no_fetcher_begins_while_the_broker_stops() -> None:
    async with Replicas(2) as replicas:
        await _return_after(replicas, 1)
        two = replicas.members[2]
        await two.manager._fetchers.close()
        two.manager._fetchers._on_backlog(two.replica())
        assert not _partitions_by_fetcher(replicas)
