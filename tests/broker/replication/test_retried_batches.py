"""Batches of idempotent producers that follow one with a retriable error."""

from __future__ import annotations

from dataclasses import replace

import pytest

from dev.support.replicas import Replicas, batch
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import MAX_SEQUENCE, read_header
from pegel_broker.replication.leader import retried_batches
from pegel_broker.replication.leader.retried_batches import BEHIND_MAX, RetriedBatches
from pegel_broker.replication.partition import partition
from pegel_broker.replication.results import PartitionProduceResult

NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER
PLACE = "orders", 0


@pytest.mark.parametrize("of", ["a new producer", "a known producer"])
async def test_no_batch_overtakes_one_that_was_rejected_without_a_lease(of: str) -> None:
    """Otherwise the second batch of a new producer counts as its first, and the first is never
    accepted."""

    known = int(of == "a known producer")  # so many of its batches

    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        one = replicas.members[1]
        if known:
            assert not (await replicas.produce(1, b"before", producer=(7, 0, 0))).error
        one.manager.authority.resign()
        assert (await replicas.produce(1, b"a", producer=(7, 0, known))).error is NOT_LEADER
        one.manager.authority.on_lease(float("inf"))
        for number in (1, 2):
            behind = await replicas.produce(1, b"behind", producer=(7, 0, known + number))
            assert behind.error is NOT_LEADER
        other = await replicas.produce(1, b"of another", producer=(8, 0, 0))
        assert other.error is ErrorCode.NONE
        for number, value in enumerate((b"a", b"b", b"c"), start=known):
            assert not (await replicas.produce(1, value, producer=(7, 0, number))).error
        assert (await one.values())[known:] == [b"of another", b"a", b"b", b"c"]
        assert not one.manager.retried_batches


async def test_a_batch_that_was_written_after_all_is_not_missing() -> None:
    """An earlier leader accepted the batch; its retry is rejected, and the next one continues
    from it."""
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        one = replicas.members[1]
        assert not (await replicas.produce(1, b"a", producer=(7, 0, 0))).error
        one.manager.authority.resign()
        assert (await replicas.produce(1, b"a", producer=(7, 0, 0))).error is NOT_LEADER
        one.manager.authority.on_lease(float("inf"))
        assert not (await replicas.produce(1, b"b", producer=(7, 0, 1))).error


async def test_not_enough_replicas_is_a_temporary_reason() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2, min_insync_replicas=2)
        replicas.elect(1, isr=(1,))
        replicas.tell(1)
        refused = await replicas.produce(1, b"a", producer=(7, 0, 0))
        assert refused.error is ErrorCode.NOT_ENOUGH_REPLICAS
        replicas.elect(1, isr=(1, 2))
        replicas.tell()
        behind = await replicas.produce(1, b"b", producer=(7, 0, 1))
        assert behind.error is ErrorCode.NOT_ENOUGH_REPLICAS
        assert not (await replicas.produce(1, b"a", producer=(7, 0, 0))).error


async def test_a_partition_that_has_yet_to_arrive_is_a_temporary_reason() -> None:
    async with Replicas(1) as replicas:
        replicas.create(1)
        refused = await replicas.produce(1, b"a", producer=(7, 0, 0))
        assert refused.error is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        replicas.tell()
        assert (await replicas.produce(1, b"b", producer=(7, 0, 1))).error is refused.error
        assert not (await replicas.produce(1, b"a", producer=(7, 0, 0))).error


async def test_a_gap_with_another_cause_is_reported() -> None:
    """A client has at most five batches in flight: later ones are no longer delayed."""
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        one = replicas.members[1]
        assert not (await replicas.produce(1, b"a", producer=(7, 0, 0))).error
        one.manager.authority.resign()
        await replicas.produce(1, b"b", producer=(7, 0, 1))
        one.manager.authority.on_lease(float("inf"))
        answers = [
            (await replicas.produce(1, b"c", producer=(7, 0, 2))).error
            for _ in range(BEHIND_MAX + 1)
        ]
        assert answers == [NOT_LEADER] * BEHIND_MAX + [ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER]


async def test_a_new_producer_epoch_starts_again() -> None:
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        one = replicas.members[1]
        one.manager.authority.resign()
        await replicas.produce(1, b"a", producer=(7, 0, 0))
        one.manager.authority.on_lease(float("inf"))
        assert not (await replicas.produce(1, b"a", producer=(7, 1, 0))).error


def test_sequence_numbers_wrap_around() -> None:
    known = RetriedBatches()
    refused = PartitionProduceResult(NOT_LEADER)
    known.note(PLACE, batch(b"a", producer=(7, 0, MAX_SEQUENCE)), refused)
    behind = known.refusal(PLACE, read_header(batch(b"b", producer=(7, 0, 0))))
    assert behind is not None
    assert behind.error is NOT_LEADER
    assert known.refusal(PLACE, read_header(batch(b"0", producer=(7, 0, MAX_SEQUENCE - 1)))) is None


def test_only_retriable_batches_are_remembered_up_to_a_limit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(retried_batches, "REMEMBERED_MAX", 3)
    known, refused = RetriedBatches(), PartitionProduceResult(NOT_LEADER)
    known.note(PLACE, batch(b"a"), refused)
    known.note(PLACE, memoryview(b"no batch"), refused)
    known.note(
        PLACE, batch(b"a", producer=(7, 0, 0)), PartitionProduceResult(ErrorCode.INVALID_RECORD)
    )
    assert not known
    for producer_id in range(5):
        known.note(PLACE, batch(b"a", producer=(producer_id, 0, 0)), refused)
    assert len(known) == 3


async def test_the_second_batch_is_not_accepted_while_the_old_leader_may_have_the_first() -> None:
    """The old leader hangs, and the client waits for it."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        replicas.elect(2, isr=(2,))
        replicas.tell(2)
        for _ in range(BEHIND_MAX + 2):
            behind = await replicas.produce(2, b"b", producer=(7, 0, 1))
            assert behind.error is NOT_LEADER
        for number, value in enumerate((b"a", b"b")):
            assert not (await replicas.produce(2, value, producer=(7, 0, number))).error
        assert await replicas.members[2].values() == [b"a", b"b"]
        gap = await replicas.produce(2, b"d", producer=(7, 0, 3))
        assert gap.error is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, "it is known"


@pytest.mark.parametrize("why", ["waited long enough", "expired", "deleted", "lost"])
async def test_batches_that_no_replica_has_are_not_waited_for(
    why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if why == "waited long enough":
        monkeypatch.setattr(partition, "NEW_LEADER_SECONDS", 0.0)

    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        assert not (await replicas.produce(1, b"of another")).error
        if why == "lost":
            replicas.elect(2, isr=(2,), recovering=True)
        else:
            await until(lambda: replicas.members[2].log.log_end_offset == 1)
            replicas.elect(2, isr=(2,))
        replicas.tell(2)
        log = replicas.members[2].log
        if why == "expired":
            log.state.config = replace(log.state.config, producer_id_expiration_ms=0)
        elif why == "deleted":
            await until(lambda: log.state.high_watermark == 1)
            log.delete_records_before(1)
        answer = await replicas.produce(2, b"b", producer=(7, 0, 1))
        assert answer.error is ErrorCode.NONE
