"""Replicas put off the syncs of records that nobody waits for, and of no others."""

import pytest

from dev.support.logs import drain
from dev.support.replicas import Replicas
from dev.support.waiting import until
from pegel_broker.log.journal import journal

SMALL, LARGE = 100, 300_000


@pytest.fixture
def never_late(monkeypatch):
    monkeypatch.setattr(journal, "LATE_SECONDS", 3600.0)


async def _written(replicas, size, acks):
    """Write one batch, and return the follower's log once that has written the batch too."""
    assert not (await replicas.produce(1, bytes(size), acks=acks)).error
    leader, follower = (replicas.members[broker].log for broker in (1, 2))
    await until(lambda: follower.state.durability.written_offset == leader.log_end_offset)
    return follower


async def _start(replicas):
    replicas.create(1, 2)
    replicas.elect(1)
    replicas.tell()
    await _written(replicas, SMALL, -1)


@pytest.mark.usefixtures("never_late")
@pytest.mark.parametrize(("size", "acks"), [(SMALL, 1), (SMALL, -1), (LARGE, -1)])
async def test_a_follower_syncs_when_an_awaited_or_small_batch_follows(size, acks):
    async with Replicas(2) as replicas:
        await _start(replicas)
        follower = await _written(replicas, LARGE, 1)
        await drain(100)
        assert follower.stored_offset == replicas.members[1].log.stored_offset == 1
        await _written(replicas, size, acks)
        await until(lambda: follower.stored_offset == 3)


async def test_unawaited_records_are_committed_without_a_further_write():
    async with Replicas(2) as replicas:
        await _start(replicas)
        await _written(replicas, LARGE, 1)
        await until(lambda: replicas.members[1].log.high_watermark == 2)


@pytest.mark.usefixtures("never_late")
async def test_a_follower_syncs_at_once_while_a_consumer_waits():
    async with Replicas(2) as replicas:
        await _start(replicas)
        leader = replicas.members[1].replica()
        leader.expedite_followers(leader.purgatory.now(), 3600.0)
        await _written(replicas, LARGE, 1)
        await until(lambda: leader.log.high_watermark == 2)
