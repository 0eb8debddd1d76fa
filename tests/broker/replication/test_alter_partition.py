"""ISR changes continue after unexpected errors."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import replace

import pytest

from dev.support.replicas import TOPIC_ID, Replicas, turns
from dev.support.waiting import until
from pegel_broker.replication.partition import alter_partition
from pegel_broker.replication.partition.alter_partition import AlterPartitionManager
from pegel_broker.replication.partition.pending_replicas import FEW
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.metadata import records as r
from pegel_controller.rpc import messages as m


async def _two_joins(replicas: Replicas) -> None:
    """The follower has left the ISR and fetches again: the leader will ask for it to rejoin."""
    replicas.create(1, 2)
    now = replicas.partition
    replicas.commit([replace(now, isr=(1,), partition_epoch=now.partition_epoch + 1)])
    replicas.tell()
    await until(lambda: 2 in replicas.partition.isr)


async def test_after_an_invalid_response_the_leader_pauses_and_retries(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(alter_partition, "FAILURE_DELAY", 0.001)
    async with Replicas(2) as replicas:

        def alter(item: m.AlterPartitionItem) -> m.AlterPartitionResult:
            if len(replicas.asked) < 3:
                raise AssertionError("a response of another kind")
            return replicas.accept(item)

        replicas.alter = alter
        await _two_joins(replicas)
        assert len(replicas.asked) == 3
    failed = [r for r in caplog.records if r.getMessage() == "asking for ISR changes failed"]
    assert [r.exc_info is not None for r in failed] == [True, True]


@pytest.mark.parametrize("step", ["_propose", "_apply_result"])
async def test_an_error_of_one_partition_does_not_stop_the_others(
    step: str, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(alter_partition, "FAILURE_DELAY", 0.001)
    honest = getattr(AlterPartitionManager, step)
    failures: list[LocalReplica] = []

    def fails_once(self: AlterPartitionManager, replica: LocalReplica, **more: object) -> object:
        if not failures:
            failures.append(replica)
            raise ZeroDivisionError
        return honest(self, replica, **more)

    monkeypatch.setattr(AlterPartitionManager, step, fails_once)

    async with Replicas(2) as replicas:
        await _two_joins(replicas)
        for _ in range(2):  # the second one needs the task
            now = replicas.partition
            replicas.commit([replace(now, isr=(1,), partition_epoch=now.partition_epoch + 1)])
            replicas.tell()
            await until(lambda: 2 in replicas.partition.isr)
    assert failures
    logged = [r for r in caplog.records if "cannot maintain the ISR" in r.getMessage()]
    assert [r.exc_info is not None for r in logged] == [True]


async def test_isr_changes_by_the_controller_are_counted_too() -> None:
    """The controller removes a broker that is fenced again and again, and the leader lets it
    rejoin."""
    async with Replicas(3) as replicas:
        replicas.create(1, 2, 3)
        replicas.tell()
        for _ in range(3):
            now = replicas.partition
            replicas.commit([replace(now, isr=(1, 3), partition_epoch=now.partition_epoch + 1)])
            replicas.tell()
            await until(lambda: 2 in replicas.partition.isr)
            replicas.tell()
        counted = {i: m.manager.stats for i, m in replicas.members.items()}
        assert {i: (s.isr_shrinks, s.isr_expands) for i, s in counted.items()} == {
            1: (3, 3),
            2: (0, 0),
            3: (0, 0),
        }


async def test_a_new_leader_removes_its_dead_predecessor_from_the_isr() -> None:
    async with Replicas(2) as replicas:
        replicas.create(1, 2)
        replicas.tell()
        now = replicas.partition
        replicas.commit(
            [
                replace(
                    now,
                    isr=(2,),
                    leader=2,
                    leader_epoch=now.leader_epoch + 1,
                    partition_epoch=now.partition_epoch + 1,
                )
            ]
        )
        replicas.tell(2)
        assert replicas.members[2].manager.stats.isr_shrinks == 1


def takes(*isr: int) -> Callable[[m.AlterPartitionItem], m.AlterPartitionResult]:
    """A controller that gives this response for each partition."""
    return lambda item: m.AlterPartitionResult(
        item.topic_id,
        item.partition,
        0,
        1,
        item.leader_epoch,
        isr,
        partition_epoch=item.partition_epoch + 1,
    )


async def test_a_dead_follower_is_removed_at_once_from_partitions_with_producers() -> None:
    """With thousands of partitions, the controller removes it in batches."""
    async with Replicas(3) as replicas:
        replicas.alter = takes(1, 2)
        replicas.create(1, 2, 3, partitions=3)
        replicas.tell()
        await replicas.produce(1, b"before")
        await replicas.kill(3)
        for number in (1, 2):
            replicas.members[1].replica(number).log.segments[-1].changed_ms = 0
        waiting = asyncio.ensure_future(replicas.produce(1, b"he will not have it"))
        await turns()
        assert not waiting.done()
        replicas.members[1].log.segments[-1].changed_ms = 0  # and waits for a long time
        replicas.commit([r.BrokerFencedRecord(3, replicas.members[3].epoch, "killed")])
        replicas.tell(1, 2)
        assert not (await waiting).error
        assert not (await replicas.produce(1, b"nobody did so lately", partition=1)).error
        assert [item.partition for item in replicas.asked] == [0, 1]


async def test_a_follower_can_leave_while_another_rejoins() -> None:
    async with Replicas(3, lag_time_max=1e6) as replicas:
        epochs = {i: member.epoch for i, member in replicas.members.items()}
        replicas.create(1, 3)
        replicas.commit([r.BrokerFencedRecord(2, epochs[2], "killed")])
        replicas.tell()
        await replicas.kill(3)
        waiting = replicas.produce(1, b"he will not have it")
        replicas.commit(
            [r.BrokerFencedRecord(3, epochs[3], "killed"), r.BrokerUnfencedRecord(2, epochs[2])]
        )
        replicas.tell(1)
        assert not (await waiting).error
        assert replicas.partition.isr == (1,)


async def test_replicas_already_removed_in_the_metadata_are_not_removed_again() -> None:
    """Many replicas are updated one after the other; the controller would reject the redundant
    request."""
    async with Replicas(2) as replicas:
        replicas.create(1, 2, partitions=2 * FEW)
        replicas.tell()
        manager = replicas.members[1].manager
        await until(lambda: not manager.pending_replicas and not manager._isr._considered)
        replicas.commit(
            [
                r.BrokerFencedRecord(2, replicas.members[2].epoch, "killed"),
                *(
                    r.PartitionChangeRecord(TOPIC_ID, n, (1,), (), (), 1, 0, 1)
                    for n in range(2 * FEW)
                ),
            ]
        )
        replicas.tell(1)
        await until(lambda: not manager.pending_replicas)
        await turns()
        assert replicas.asked == []


async def test_many_isr_changes_are_requested_in_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(alter_partition, "CONSIDERED_AT_ONCE", 8)
    requests: list[int] = []
    ask = Replicas._alter_partition

    async def count(self: Replicas, request: m.AlterPartitionRequest) -> m.AlterPartitionResponse:
        requests.append(len(request.partitions))
        return await ask(self, request)

    monkeypatch.setattr(Replicas, "_alter_partition", count)

    async with Replicas(2) as replicas:
        replicas.alter = takes(1, 2)
        replicas.create(1, 2, partitions=30)
        replicas.commit(
            r.PartitionChangeRecord(TOPIC_ID, n, (1,), (), (), 1, 0, 1) for n in range(30)
        )
        replicas.tell()
        await until(lambda: sum(requests) == 30)
        assert max(requests) <= 8
