"""DeleteRecords to an offset within a batch: every replica keeps that batch, like its leader."""

from __future__ import annotations

from dataclasses import replace

from dev.support.replicas import TOPIC, Replicas
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import read_header


async def _batches_of_five(replicas: Replicas, count: int, leader: int = 1) -> None:
    for _ in range(count):
        assert not (await replicas.produce(leader, *[b"value"] * 5)).error


def _trim(replicas: Replicas, node_id: int, offset: int) -> None:
    replicas.members[node_id].manager.delete_records(TOPIC, 0, offset, 10_000)


async def _until_in_sync(replicas: Replicas, *isr: int) -> None:
    def in_sync() -> bool:
        replicas.tell()
        return sorted(replicas.partition.isr or ()) == sorted(isr)

    await until(in_sync, f"not all of {isr} are in sync")


async def _check_alike(replicas: Replicas, start: int, *node_ids: int) -> None:
    """Checks for the same log start offset and epochs, and the same bytes from the batch that
    contains it."""
    logs = [replicas.members[node_id].log for node_id in node_ids]
    await until(lambda: all(log.log_start_offset == start for log in logs))
    await replicas.until_identical(*node_ids)
    assert len({tuple(log.epochs.entries()) for log in logs}) == 1
    for node_id in node_ids:
        found = await replicas.fetch(node_id, start - 1, allow_follower=True)
        assert found.error is ErrorCode.OFFSET_OUT_OF_RANGE
        found = await replicas.fetch(node_id, start, allow_follower=True)
        header = read_header(bytes(found.records[0]))
        assert header.base_offset < start < header.next_offset


async def test_returning_and_new_replicas_get_in_sync() -> None:
    async with Replicas() as replicas:
        replicas.create(1, 2)
        replicas.tell()
        await _batches_of_five(replicas, 3)
        await replicas.kill(2)
        replicas.elect(1, isr=(1,))
        replicas.tell(1)
        await _batches_of_five(replicas, 3)
        _trim(replicas, 1, 22)
        await replicas.restart(2)
        await _until_in_sync(replicas, 1, 2)
        await _check_alike(replicas, 22, 1, 2)
        now = replicas.partition
        added = replace(
            now,
            partition_epoch=now.partition_epoch + 1,
            replicas=(1, 2, 3),
            adding=(3,),
            removing=(),
            original=(1, 2),
        )
        replicas.commit([added])
        await _until_in_sync(replicas, 1, 2, 3)
        await _check_alike(replicas, 22, 1, 2, 3)


async def test_such_a_replica_leads_after_a_restart_without_the_deleted_records() -> None:
    async with Replicas() as replicas:
        replicas.create(1, 2, 3)
        replicas.tell()
        await _batches_of_five(replicas, 2)
        await replicas.kill(2)
        replicas.elect(1, isr=(1, 3))
        replicas.tell(1, 3)
        await _batches_of_five(replicas, 2)
        _trim(replicas, 1, 13)
        await replicas.restart(2)
        await _until_in_sync(replicas, 1, 2, 3)
        await replicas.stop(2)  # cleanly, or by a signal: the log start is on record
        await replicas.restart(2)
        replicas.tell(2)
        assert replicas.members[2].log.log_start_offset == 13
        await _until_in_sync(replicas, 1, 2, 3)
        replicas.elect(2)
        replicas.tell()
        await _batches_of_five(replicas, 1, leader=2)
        await _check_alike(replicas, 13, 1, 2, 3)
        _trim(replicas, 2, 21)
        await _check_alike(replicas, 21, 1, 2, 3)
