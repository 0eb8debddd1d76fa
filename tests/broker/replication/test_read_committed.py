"""read_committed consumers: up to the oldest open transaction, at any replica."""

from __future__ import annotations

import asyncio

from dev.support.logs import admit
from dev.support.replicas import TOPIC, WALL_MS, Replicas
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.results import (
    OffsetResult,
    PartitionFetchResult,
    PartitionProduceResult,
)

FOR_EVER_MS = 60_000


async def _settled(result: PartitionProduceResult | DelayedProduce) -> PartitionProduceResult:
    if isinstance(result, PartitionProduceResult):
        return result
    done: asyncio.Future[PartitionProduceResult] = asyncio.get_running_loop().create_future()
    result.on_done = done.set_result
    return await done


async def _write(replicas: Replicas, value: bytes, producer: int, sequence: int = 0) -> int:
    records = encode_batch(
        [value],
        timestamps=WALL_MS,
        producer_id=producer,
        producer_epoch=0,
        base_sequence=sequence,
        transactional=True,
    )
    manager = replicas.members[1].manager
    admit(replicas.members[1].log, producer)
    written = await _settled(manager.produce(TOPIC, 0, memoryview(records), -1, FOR_EVER_MS))
    assert not written.error, written.message
    return written.base_offset


def _mark(
    replicas: Replicas, producer: int, *, commit: bool
) -> PartitionProduceResult | DelayedProduce:
    marker = EndMarker(producer, 0, commit, 0)
    return replicas.members[1].manager.end_transaction(
        TOPIC, 0, marker, transaction_version=0, timeout_ms=FOR_EVER_MS
    )


async def _end(replicas: Replicas, producer: int, *, commit: bool) -> None:
    ended = await _settled(_mark(replicas, producer, commit=commit))
    assert not ended.error, ended.message


def _told(result: PartitionFetchResult) -> tuple[int, int, list[tuple[int, int]]]:
    return result.next_offset, result.last_stable_offset, list(result.aborted)


async def test_every_replica_returns_records_up_to_the_oldest_open_transaction() -> None:
    async with Replicas() as replicas:
        replicas.create(1, 2, 3, min_insync_replicas=2)
        replicas.tell()
        await replicas.produce(1, b"plain")
        await _write(replicas, b"a", 7)
        await _write(replicas, b"b", 8)
        await _end(replicas, 8, commit=False)
        for node in (1, 2, 3):
            await until(lambda node=node: replicas.members[node].high_watermark == 4)
            found = await replicas.fetch(node, 0, allow_follower=True, read_committed=True)
            assert _told(found) == (1, 1, [])
            found = await replicas.fetch(node, 0, allow_follower=True)
            assert _told(found) == (4, 1, [])
            # Between the two there are no records, which is no error.
            found = await replicas.fetch(node, 3, allow_follower=True, read_committed=True)
            assert (found.error, found.size) == (ErrorCode.NONE, 0)
        waiting = [
            asyncio.ensure_future(
                replicas.fetch(
                    node, 1, max_wait_ms=FOR_EVER_MS, allow_follower=True, read_committed=True
                )
            )
            for node in (1, 2, 3)
        ]
        await replicas.produce(1, b"more")  # advances only the high watermark
        await asyncio.sleep(0)
        assert not any(fetch.done() for fetch in waiting)
        await _end(replicas, 7, commit=True)
        for found in await asyncio.gather(*waiting):
            assert _told(found) == (6, 6, [(8, 2)])


async def test_an_uncommitted_marker_ends_no_transaction() -> None:
    async with Replicas() as replicas:
        replicas.create(1, 2, 3, min_insync_replicas=2)
        replicas.tell()
        await _write(replicas, b"a", 7)
        replicas.alter = lambda _item: None
        await replicas.kill(3)  # it stays in the ISR, so nothing more is committed
        ended = _mark(replicas, 7, commit=True)
        await until(lambda: replicas.members[2].log.log_end_offset == 2)
        assert isinstance(ended, DelayedProduce)
        assert not ended.done
        assert _told(await replicas.fetch(1, 0, read_committed=True))[1:] == (0, [])
        await replicas.restart(3)
        replicas.tell(3)
        await until(lambda: ended.done)
        assert _told(await replicas.fetch(1, 0, read_committed=True))[:2] == (2, 2)


async def test_latest_and_timestamp_lookups_stop_at_the_last_stable_offset() -> None:
    async with Replicas() as replicas:
        replicas.create(1, 2, 3)
        replicas.tell()
        await replicas.produce(1, b"plain")
        await _write(replicas, b"a", 7)

        async def offset(timestamp: int, *, read_committed: bool) -> int:
            found = replicas.members[1].manager.list_offset(
                TOPIC, 0, timestamp, read_committed=read_committed
            )
            result = found if isinstance(found, OffsetResult) else await found
            assert not result.error
            return result.offset

        assert [await offset(-1, read_committed=c) for c in (False, True)] == [2, 1]
        replicas.members[1].manager.delete_records(TOPIC, 0, 1, FOR_EVER_MS)
        assert [await offset(WALL_MS, read_committed=c) for c in (False, True)] == [1, -1]
        await _end(replicas, 7, commit=True)
        assert [await offset(WALL_MS, read_committed=c) for c in (False, True)] == [1, 1]
        assert await offset(-1, read_committed=True) == 3
