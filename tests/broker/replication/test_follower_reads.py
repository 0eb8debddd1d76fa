"""Consumers that fetch from followers (KIP-392), up to the follower's high watermark."""

from __future__ import annotations

import asyncio
import random
from dataclasses import replace
from uuid import UUID

import pytest

from dev.support.replicas import TOPIC, Replicas, turns
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import read_header
from pegel.protocol.record_batch.decode import decode_batch
from pegel_broker.replication.results import FetchItem, FetchPlan, PartitionFetchResult

RACKS = {1: "a", 2: "b", 3: "c"}
# Longer than a test may take: only an early response passes.
FOR_EVER_MS = 60_000


def _values(result: PartitionFetchResult) -> list[bytes]:
    data = b"".join(bytes(piece) for piece in result.records)
    found: list[bytes] = []
    while data:
        size = read_header(data).size
        found += [bytes(value or b"") for value in decode_batch(data[:size]).values]
        data = data[size:]
    return found


async def _start(replicas: Replicas) -> None:
    for member in replicas.members.values():
        member.manager.options = replace(member.manager.options, fetch_wait_max_ms=FOR_EVER_MS)
    replicas.create(1, 2, 3, min_insync_replicas=2)
    replicas.tell()
    assert not (await replicas.produce(1, b"first")).error


async def _redirect(replicas: Replicas, rack: str, offset: int) -> int:
    """The preferred read replica for a consumer in that rack."""
    result = await replicas.fetch(1, offset, rack=rack, allow_follower=True)
    return result.preferred_read_replica


async def test_a_consumer_is_sent_to_an_in_sync_replica_of_its_rack() -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        assert await _redirect(replicas, "b", 1) == 2
        assert await _redirect(replicas, "c", 1) == 3
        assert await _redirect(replicas, "a", 1) == -1  # the leader's own rack
        assert await _redirect(replicas, "elsewhere", 1) == -1
        assert await _redirect(replicas, "", 1) == -1
        old = replicas.partition
        replicas.commit([replace(old, isr=(1, 3), partition_epoch=old.partition_epoch + 1)])
        replicas.alter = lambda _item: None  # it stays out of the ISR
        replicas.tell(1)
        assert await _redirect(replicas, "b", 1) == -1


async def test_a_fetch_from_a_follower_waits_for_records_that_the_leader_has() -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        r = random.Random(5)
        for n in range(300):
            offset = replicas.members[1].log.log_end_offset
            assert await _redirect(replicas, "b", offset) in {2, -1}
            value = b"%d" % n
            if r.random() < 0.5:
                # The consumer comes first: it requests an offset that has yet to be written.
                read = asyncio.ensure_future(
                    replicas.fetch(2, offset, max_wait_ms=FOR_EVER_MS, allow_follower=True)
                )
                await asyncio.sleep(0)
                assert not (await replicas.produce(1, value)).error
                result = await read
            else:
                written = await replicas.produce(1, value)
                assert written.base_offset == offset
                result = await replicas.fetch(
                    2, offset, max_wait_ms=FOR_EVER_MS, allow_follower=True
                )
            assert (result.error, _values(result)) == (ErrorCode.NONE, [value])


async def test_an_offset_beyond_the_followers_high_watermark_is_not_available() -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        follower = replicas.members[2]
        at = follower.high_watermark
        for offset in (at + 1, at + 1_000):
            result = await replicas.fetch(2, offset, allow_follower=True)
            assert result.error is ErrorCode.OFFSET_NOT_AVAILABLE
        # Also if the consumer sends the epoch of its last record: a follower that lags has not
        # diverged from it.
        behind = await replicas.fetch(2, at + 1, last_fetched_epoch=0, allow_follower=True)
        assert (behind.error, behind.diverging) == (ErrorCode.OFFSET_NOT_AVAILABLE, None)
        # The leader knows whether the offset is out of range.
        assert (await replicas.fetch(1, 1_000)).error is ErrorCode.OFFSET_OUT_OF_RANGE
        below = await replicas.fetch(2, -1, allow_follower=True)
        assert below.error is ErrorCode.OFFSET_OUT_OF_RANGE


async def test_a_follower_serves_nothing_above_its_high_watermark() -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        replicas.alter = lambda _item: None
        await replicas.kill(3)
        pending = replicas.produce(1, b"second")  # broker 3 is in the ISR and lacks it
        await until(lambda: replicas.members[2].log.log_end_offset == 2)
        await until(lambda: replicas.members[2].high_watermark == 1)
        first = await replicas.fetch(2, 0, allow_follower=True)
        assert _values(first) == [b"first"]
        empty = await replicas.fetch(2, 1, allow_follower=True)
        assert (empty.error, _values(empty)) == (ErrorCode.NONE, [])
        assert not pending.done()


def _leave_isr(replicas: Replicas) -> None:
    """Broker 2 is out of sync, as with a full disk, a slow link or a copy under way."""
    old = replicas.partition
    replicas.alter = lambda _item: None
    replicas.commit([replace(old, isr=(1, 3), partition_epoch=old.partition_epoch + 1)])
    replicas.tell()


def _withdraw(replicas: Replicas) -> None:
    two = replicas.members[2]
    two.manager._metadata_applier.withdraw(two.replica(), "a batch is damaged")


def _fail(replicas: Replicas) -> None:
    replicas.members[2].log.fail("the disk is broken")


async def _read_at_2(
    replicas: Replicas, item: FetchItem, wait_ms: int, *, may_stay: bool = True
) -> PartitionFetchResult:
    """Fetch over one connection, which remembers the partition once it is quiet."""
    plan = FetchPlan(
        [item], wait_ms, 1, 1 << 20, -1, -1, allow_follower=True, may_stay_on_former_leader=may_stay
    )
    found = replicas.members[2].manager.fetch(plan, list, "consumer")
    return (await found if isinstance(found, asyncio.Future) else found)[0]


@pytest.mark.parametrize("is_waiting", [False, True])
@pytest.mark.parametrize("offset", [1, 5])
@pytest.mark.parametrize("stop_following", [_leave_isr, _withdraw, _fail])
async def test_a_replica_that_does_not_keep_up_sends_consumers_to_the_leader(
    stop_following, offset: int, is_waiting: bool
) -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        replicas.members[1].replica().on_consumer_redirected()
        await until(lambda: replicas.members[2].high_watermark == 1)
        item = FetchItem(TOPIC, UUID(int=0), 0, offset, 1 << 20)
        before = await _read_at_2(replicas, item, 0)
        assert before.error is (ErrorCode.NONE if offset == 1 else ErrorCode.OFFSET_NOT_AVAILABLE)
        fetching = asyncio.ensure_future(_read_at_2(replicas, item, 10 * FOR_EVER_MS))
        if is_waiting:
            await turns(5)
            assert not fetching.done()
        stop_following(replicas)
        await until(fetching.done)
        result = fetching.result()
        assert (result.error, result.leader_id) == (ErrorCode.NOT_LEADER_OR_FOLLOWER, 1)


async def test_a_follower_outside_the_isr_serves_its_records_and_keeps_readers_once_back() -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        replicas.members[1].replica().on_consumer_redirected()
        await until(lambda: replicas.members[2].high_watermark == 1)
        _leave_isr(replicas)
        assert _values(await replicas.fetch(2, 0, allow_follower=True)) == [b"first"]
        old = replicas.partition
        replicas.commit([replace(old, isr=(1, 2, 3), partition_epoch=old.partition_epoch + 1)])
        replicas.tell()
        assert (await replicas.fetch(2, 1, allow_follower=True)).error is ErrorCode.NONE


@pytest.mark.parametrize("has_led", [False, True])
async def test_only_a_former_leader_sends_away_a_consumer_that_has_not_chosen_it(has_led) -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        for leader in (2 if has_led else 3, 1):
            replicas.elect(leader)
            replicas.tell()
        replicas.members[1].replica().on_consumer_redirected()
        await replicas.produce(1, b"second")
        await until(lambda: replicas.members[2].high_watermark == 2)
        item = FetchItem(TOPIC, UUID(int=0), 0, 2, 1 << 20)
        assert not (await _read_at_2(replicas, item, 0)).error
        result = await _read_at_2(replicas, item, 0, may_stay=False)
        assert result.error is (ErrorCode.NOT_LEADER_OR_FOLLOWER if has_led else ErrorCode.NONE)


async def test_old_clients_cannot_fetch_from_followers() -> None:
    async with Replicas(racks=RACKS) as replicas:
        await _start(replicas)
        result = await replicas.fetch(2, 0)
        assert result.error is ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert result.leader_id == 1


@pytest.mark.parametrize("timestamp", [-1, 0])
async def test_a_new_leader_reports_no_end_below_offsets_already_read(timestamp: int) -> None:
    async with Replicas() as replicas:
        await _start(replicas)
        old = replicas.members[2]
        await until(lambda: old.log.log_end_offset == 1)
        old.replica().core.high_watermark = 0  # it never learned the last high watermark
        replicas.alter = lambda _item: None
        await replicas.kill(1)
        await replicas.kill(3)
        replicas.elect(2, (2, 3))
        replicas.tell(2)
        found = old.manager.list_offset("orders", 0, timestamp)
        result = await found if isinstance(found, asyncio.Future) else found
        assert result.error is ErrorCode.OFFSET_NOT_AVAILABLE
        assert old.manager.list_offset("orders", 0, -2).offset == 0
        await replicas.restart(3)
        replicas.tell(2, 3)
        await until(lambda: old.high_watermark == 1)
        assert old.manager.list_offset("orders", 0, -1).offset == 1
