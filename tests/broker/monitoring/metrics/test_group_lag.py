"""Consumer lag as reported by the group coordinator, whichever brokers host the partitions."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace
from typing import Any, cast

import pytest

from dev.support.calls import counting_calls
from dev.support.replicas import TOPIC, TOPIC_ID, WALL_MS, LoopClock, Member, Replicas
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import encode_batch
from pegel_addons.queues.broker.group.group import ShareGroup
from pegel_addons.queues.broker.leader.options import EARLIEST, LATEST, ShareOptions
from pegel_addons.queues.broker.leader.persister import Persister, StateSummary
from pegel_addons.queues.broker.metrics import ShareGroupProgress
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.group.offsets import CommittedOffset, OffsetTable
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.monitoring.metrics import group_lag
from pegel_broker.monitoring.metrics.group_lag import INTERVAL, GroupLag, Lag, OffsetProgress
from pegel_broker.replication.results import PartitionProduceResult
from pegel_controller.metadata import records as r
from pegel_controller.metadata.image import RESOURCE_TOPIC
from pegel_controller.rpc import messages as m

# How many seconds after the records are written the lag is computed.
LATER = 12.0
WRITTEN = WALL_MS / 1000


class LaterClock(LoopClock):
    def wall_ms(self) -> int:
        return WALL_MS + int(LATER * 1000)


def _table(offsets: Mapping[int, int], at_ms: int = 0) -> OffsetTable:
    table = OffsetTable()
    for number, offset in offsets.items():
        table.put(TOPIC, number, CommittedOffset(offset, -1, "", at_ms, -1, TOPIC_ID))
    return table


def _add_finished(lag: GroupLag, name: str, offsets: Mapping[int, int], at_ms: int = 0) -> None:
    lag._coordinators.groups.shard(0).machine.groups[name] = SimpleNamespace(
        group_id=name, protocol_type=None, members={}, offsets=_table(offsets, at_ms)
    )


@asynccontextmanager
async def _coordinator(
    member: Member,
    committed: Mapping[str, Mapping[int, int]],
    shared: Mapping[int, StateSummary] | None = None,
    begin_ms: int = LATEST,
) -> AsyncIterator[GroupLag]:
    """``member`` coordinates groups with these offsets in ``TOPIC``, by partition.

    ``shared``: what the persister says about the share group ``workers``.
    """
    groups: dict[str, Any] = {
        name: SimpleNamespace(
            group_id=name,
            protocol_type=None,
            members={"only": None},
            offsets=_table(offsets),
        )
        for name, offsets in committed.items()
    }
    persister = SimpleNamespace()
    if shared is not None:
        workers = groups["workers"] = ShareGroup("workers", OffsetTable())
        workers.state_partitions = {TOPIC_ID: (TOPIC, frozenset(shared))}

        async def summary(key: SharePartitionKey) -> StateSummary:
            return shared[key.partition]

        persister.summary = summary
    replica = SimpleNamespace(ready=True, failed=False, machine=SimpleNamespace(groups=groups))
    runtime = SimpleNamespace(partitions=lambda: [0], shard=lambda _: replica)
    coordinators: Any = SimpleNamespace(groups=runtime, is_dormant=lambda _group: False)
    world = replace(member.world, clock=LaterClock())
    lag = GroupLag(
        world,
        member.manager,
        cast(CoordinatorManager, coordinators),
        [ShareGroupProgress(cast(Persister, persister), lambda _: ShareOptions(begin_ms=begin_ms))],
    )
    try:
        yield lag
    finally:
        await lag.close()


def _create_one_on_each(replicas: Replicas, **config: object) -> None:
    """Partition n has one replica, on broker n + 1."""
    replicas.create(1, **config)
    replicas.commit(
        r.PartitionRecord(TOPIC_ID, n, (n + 1,), (n + 1,), n + 1)
        for n in range(1, len(replicas.members))
    )
    replicas.tell()


async def test_lag_does_not_depend_on_the_replicas_of_the_coordinator() -> None:
    """Nor does the lag in seconds. Otherwise groups could stall unnoticed if their topics have
    fewer replicas than there are brokers."""
    async with Replicas(3) as replicas:
        _create_one_on_each(replicas)
        for _ in range(9):
            await replicas.produce(2, b"x", partition=1)
        for member in replicas.members.values():
            async with _coordinator(member, {"behind": {1: 2}, "level": {1: 9}}) as lag:
                await lag.look()
                assert lag.lags["behind", TOPIC] == Lag(7, WRITTEN, None)
                assert lag.lags["behind", TOPIC].seconds(WRITTEN + LATER) == LATER
                assert lag.lags["level", TOPIC] == Lag(0, 0.0, 0.0)
                assert lag.progress["behind", TOPIC] == OffsetProgress(offsets=2, lag_max=7)
                assert lag.members == {"behind": 1, "level": 1}


async def test_the_lag_of_a_share_group_is_what_it_has_not_completed() -> None:
    async with Replicas(3) as replicas:
        _create_one_on_each(replicas)
        for _ in range(9):
            await replicas.produce(2, b"x", partition=1)
        ok = ErrorCode.NONE
        done = {
            0: StateSummary(ok, start=0),
            1: StateSummary(ok, start=2, completed=3),
            2: StateSummary(ok),
        }
        async with _coordinator(replicas.members[1], {}, done) as lag:
            await lag.look()
            assert lag.lags["workers", TOPIC] == Lag(4, WRITTEN, None)
        done[1] = StateSummary(ok)  # no member has asked for this partition yet
        for begin_ms, left in ((EARLIEST, 9), (LATEST, 0)):
            async with _coordinator(replicas.members[1], {}, done, begin_ms) as lag:
                await lag.look()
                assert lag.lags["workers", TOPIC].records == left
        done[0] = StateSummary(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        async with _coordinator(replicas.members[1], {}, done) as lag:
            await lag.look()
            assert not lag.lags, "unknown is not zero"


async def test_a_leaderless_partition_does_not_hide_the_lag_of_others() -> None:
    async with Replicas(3) as replicas:
        _create_one_on_each(replicas)
        for _ in range(9):
            await replicas.produce(2, b"x", partition=1)
        groups = {"behind": {0: 0, 1: 2, 2: 0}, "level": {0: 0, 1: 9, 2: 0}}
        async with _coordinator(replicas.members[1], groups) as lag:
            await lag.look()
            assert lag.lags["behind", TOPIC].records == 7
            assert lag.lags["level", TOPIC].records == 0
            await replicas.kill(3)  # and it has not been detected yet
            await lag.look()
            assert lag.lags["behind", TOPIC] == Lag(7, WRITTEN, None)
            # Unknown is not zero.
            assert ("level", TOPIC) not in lag.lags
            partition = replicas.image.topics_by_name[TOPIC].partitions[2]
            replicas.commit(
                [
                    r.PartitionChangeRecord(
                        TOPIC_ID,
                        2,
                        partition.isr,
                        (),
                        (),
                        -1,
                        partition.leader_epoch + 1,
                        partition.partition_epoch + 1,
                    )
                ]
            )
            replicas.tell(1, 2)
            await lag.look()
            assert set(lag.lags) == {("behind", TOPIC)}
            assert lag.lags["behind", TOPIC] == Lag(7, WRITTEN, None)


async def test_a_lagging_replica_does_not_determine_the_log_end() -> None:
    async with Replicas(3) as replicas:
        replicas.create(1, 2, 3, follower_replication_throttled_replicas="*")
        replicas.tell()
        three = replicas.members[3]
        for _ in range(10):
            await replicas.produce(1, b"x")
        await until(lambda: three.high_watermark == 10)
        # It leaves the ISR and cannot return, because its fetches are held.
        replicas.alter = lambda item: m.AlterPartitionResult(
            item.topic_id, item.partition, ErrorCode.INELIGIBLE_REPLICA
        )
        turn = three.manager._fetchers._throttled.turn
        await turn.acquire()
        now = replicas.partition
        replicas.commit([replace(now, isr=(1, 2), partition_epoch=now.partition_epoch + 1)])
        replicas.tell()
        for _ in range(50):
            await replicas.produce(1, b"x")
        async with _coordinator(three, {"behind": {0: 4}, "further": {0: 20}}) as lag:
            await lag.look()
            assert three.high_watermark < 20
            assert lag.lags["behind", TOPIC].records == 56
            assert lag.lags["further", TOPIC] == Lag(40, WRITTEN, None)


async def test_deleted_records_are_not_lag() -> None:
    """Deleted by DeleteRecords or by retention, wherever the replica is."""
    async with Replicas(2) as replicas:
        _create_one_on_each(replicas)
        for _ in range(9):
            await replicas.produce(2, b"x", partition=1)
        groups = {"behind": {1: 2}}
        here, elsewhere = replicas.members[2], replicas.members[1]
        async with _coordinator(here, groups) as one, _coordinator(elsewhere, groups) as other:
            for start, left in ((0, 7), (5, 4), (9, 0)):
                trimmed = here.manager.delete_records(TOPIC, 1, start, 10_000)
                if isinstance(trimmed, asyncio.Future):
                    await trimmed
                for lag in (one, other):
                    await lag.look()
                    found = lag.lags["behind", TOPIC]
                    assert found.records == left
                    assert found.unread_since == (WRITTEN if left else 0.0)
                    await lag.look()
                    assert lag.lost.get(("behind", TOPIC), 0) == 7 - left


async def test_with_log_append_time_the_age_of_a_record_starts_at_its_append() -> None:
    async with Replicas(2) as replicas:
        _create_one_on_each(replicas, message_timestamp_type="LogAppendTime")
        two = replicas.members[2]
        records = memoryview(encode_batch([b"x", b"y"], timestamps=WALL_MS - 3_600_000))
        appended = two.manager.produce(TOPIC, 1, records, 1, 10_000)
        if not isinstance(appended, PartitionProduceResult):
            await until(lambda: appended.done)
        await until(lambda: two.replica(1).core.high_watermark == 2)
        for member in replicas.members.values():
            async with _coordinator(member, {"behind": {1: 0}}) as lag:
                await lag.look()
                assert lag.lags["behind", TOPIC] == Lag(2, WRITTEN, None)


async def test_offsets_of_groups_that_are_not_shown_are_not_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(group_lag, "MAX_SERIES", 2)

    async def calls(replicas: Replicas, offsets: int) -> int:
        async with _coordinator(replicas.members[1], {"b": {0: 0}, "a": {0: 0}}) as lag:
            _add_finished(lag, "c", dict.fromkeys(range(offsets), 0))
            with counting_calls() as counted:
                await lag.look()
            assert (list(lag.members), lag.dropped) == (["a", "b"], 1)
            return counted.calls

    async with Replicas(1) as replicas:
        assert await calls(replicas, 10) == await calls(replicas, 100)


async def test_the_lag_of_groups_with_many_offsets_is_computed_less_often() -> None:
    async with Replicas(1) as replicas:
        _create_one_on_each(replicas)
        for groups, pause in ((1, INTERVAL), (10, 3 * INTERVAL)):
            many = {f"g{n}": dict.fromkeys(range(1_500), 0) for n in range(groups)}
            async with _coordinator(replicas.members[1], many) as lag:
                await lag.look()
                assert lag.pause() == pytest.approx(pause)


async def test_finished_groups_displace_no_running_or_recent_one(monkeypatch) -> None:
    monkeypatch.setattr(group_lag, "MAX_SERIES", 3)
    async with Replicas(1) as replicas:
        _create_one_on_each(replicas)
        shared = {0: StateSummary(ErrorCode.NONE, start=0)}
        async with _coordinator(replicas.members[1], {"running": {0: 0}}, shared) as lag:
            for number in range(5):
                _add_finished(lag, f"job-{number}", {0: 0}, at_ms=number)
            await lag.look()
            assert {group for group, _ in lag.lags} == {"running", "workers", "job-4"}
            assert lag.dropped == 4


async def test_finished_groups_do_not_delay_the_lag_of_others(monkeypatch) -> None:
    monkeypatch.setattr(group_lag, "_IDLE_PARTITIONS", 1)
    monkeypatch.setattr(group_lag, "_OFFSET_COST", 0.02)  # as for 2,000 partitions
    async with Replicas(1) as replicas:
        _create_one_on_each(replicas)
        async with _coordinator(replicas.members[1], {"running": {0: 0}}) as lag:
            for number in range(200):
                _add_finished(lag, f"job-{number}", {0: 0}, at_ms=number)
            await lag.look()
            await replicas.produce(1, b"x")
            await lag.look()
            assert (lag.pause(), len(lag.lags)) == (INTERVAL, 201)
            assert {key[0] for key, one in lag.lags.items() if one.records} == {
                "running",
                "job-199",
            }
            lag._old.due = 0
            await lag.look()
            assert all(one.records for one in lag.lags.values())


@pytest.mark.parametrize(
    ("config", "used"),
    [
        ({"retention.ms": 48_000}, LATER / 48),
        ({"retention.ms": 48_000, "cleanup.policy": "compact,delete"}, LATER / 48),
        ({"retention.ms": 48_000, "cleanup.policy": "compact"}, None),
        ({"retention.ms": -1}, None),
        ({"retention.ms": -1, "retention.bytes": 1000}, 6 * 69 / 1000),
    ],
)
async def test_unread_records_use_up_the_retention(config, used) -> None:
    async with Replicas(1) as replicas:
        replicas.create(1)
        replicas.tell()
        for _ in range(8):
            await replicas.produce(1, b"x")
        replicas.commit(r.ConfigRecord(RESOURCE_TOPIC, TOPIC, k, str(v)) for k, v in config.items())
        replicas.tell()
        async with _coordinator(replicas.members[1], {"behind": {0: 2}, "done": {0: 8}}) as lag:
            await lag.look()
            expected = {("behind", TOPIC): used} if used else {}
            assert lag.retention_used == pytest.approx(expected)


async def test_the_unread_bytes_are_exact_on_every_broker_for_records_of_uneven_size() -> None:
    async with Replicas(3) as replicas:
        _create_one_on_each(replicas)
        for value in [b"x"] * 50 + [b"x" * 10_000] * 2:
            await replicas.produce(2, value, partition=1)
        replicas.commit([r.ConfigRecord(RESOURCE_TOPIC, TOPIC, "retention.bytes", "40000")])
        replicas.tell()
        committed = {"behind": {1: 50}, "a little": {1: 51}, "done": {1: 52}}
        for member in replicas.members.values():
            async with _coordinator(member, committed) as lag:
                await lag.look()
                expected = {("behind", TOPIC): 0.5, ("a little", TOPIC): 0.25}
                assert lag.retention_used == pytest.approx(expected, abs=0.005)


async def test_a_group_that_has_left_without_a_commit_is_shown_for_its_rebalances() -> None:
    async with Replicas(1) as replicas:
        _create_one_on_each(replicas)
        async with _coordinator(replicas.members[1], {"reads": {0: 0}}) as lag:
            _add_finished(lag, "crashes", {})
            await lag.look()
            assert (set(lag.shown), set(lag.members)) == ({"reads", "crashes"}, {"reads"})
