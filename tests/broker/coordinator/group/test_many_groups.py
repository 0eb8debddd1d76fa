"""A partition with many groups moves in steps, and the event loop runs in between."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.records import GroupMetadataValue, group_record
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from tests.broker.coordinator.runtime.harness import FakeLog, LoopClock

STEP = 10


@pytest.fixture(autouse=True)
def small_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(steps, "GROUPS_PER_STEP", STEP)


def _loading(count: int, counters: GroupCounters) -> CoordinatorRuntime[GroupShard]:
    value = GroupMetadataValue(generation=7, protocol=None, leader=None)
    keys, values, _ = zip(*(group_record(f"g{n}", value) for n in range(count)), strict=True)
    log = FakeLog([encode_batch(values, keys=keys, timestamps=1)])
    log.watch_markers = lambda _on_marker: None
    log.commit()
    runtime = CoordinatorRuntime(
        "t", LoopClock(), lambda _: GroupShard(GroupOptions(), Random(0), counters, is_standby=True)
    )
    runtime.load(0, log)
    return runtime


def _restored(shard: GroupShard) -> int:
    return sum(isinstance(g, ClassicGroup) and g.generation == 7 for g in shard.groups.values())


@pytest.mark.parametrize("count", [35, 350])
async def test_groups_are_restored_and_given_up_in_steps(count: int) -> None:
    counters = GroupCounters()
    runtime = _loading(count, counters)
    shard, before = runtime.machine(0), 0
    while runtime.check(0) is not ErrorCode.NONE:
        await asyncio.sleep(0)
        assert _restored(shard) - before <= STEP
        before = _restored(shard)
    assert before == counters.groups_by_state["Empty"] == count
    runtime.unload(0)
    while shard.groups:
        assert 0 < before - len(shard.groups) <= STEP
        before = len(shard.groups)
        await asyncio.sleep(0)
    assert not any(counters.groups_by_state.values())


async def test_a_partition_that_moves_on_while_it_is_restored_leaves_no_group_counted() -> None:
    counters = GroupCounters()
    runtime = _loading(100, counters)
    shard = runtime.machine(0)
    while not _restored(shard):
        await asyncio.sleep(0)
    assert runtime.check(0) is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    runtime.unload(0)
    while shard.groups:
        await asyncio.sleep(0)
    assert not any(counters.groups_by_state.values())
