"""No setting of a topic lets its segments take all of a broker's memory."""

import pytest

from dev.support.logs import NOW, SYNC_QUEUES, TOPIC_ID, Harness, batch, config, drain, settle
from pegel.runtime.scheduling.steps import at_once
from pegel_broker.log.directory import segment_budget
from pegel_broker.log.directory.segment_budget import SegmentBudget

TINY = {"segment_bytes": len(batch()) + 1}


async def started(**settings):
    harness = Harness()
    manager = await harness.manager(config(**settings))
    return harness, manager, manager.create("t", 0, TOPIC_ID)


def append(log, count):
    for _ in range(count):
        log.append_as_leader(batch(), 0, NOW)


async def test_segments_grow_while_many_wait_for_the_disk(monkeypatch):
    monkeypatch.setattr(segment_budget, "SAVES_MAX", 5)
    harness, _, log = await started(**TINY)
    harness.queues.hold(*SYNC_QUEUES)
    append(log, 20)
    assert len(log.segments) == 6
    harness.queues.release(*SYNC_QUEUES)
    await settle(log)
    await drain(200)
    append(log, 2)
    assert len(log.segments) == 8


@pytest.mark.parametrize("end", ["deletion", "truncation"])
async def test_saves_that_are_given_up_do_not_count(end):
    _, manager, log = await started(**TINY)
    append(log, 10)
    await (manager.delete("t", 0) if end == "deletion" else log.truncate_to(2))
    await drain(200)
    assert manager.directories[0].segment_budget.saves == 0


async def test_segments_grow_once_the_memory_is_used_up_and_until_some_are_deleted():
    _, manager, log = await started(**TINY)
    manager.directories[0].segment_budget = SegmentBudget(memory_bytes=8 * 700 * 3)
    append(log, 10)
    assert len(log.segments) == 4
    await manager.delete("t", 0)
    at_once(manager.retention(NOW))
    other = manager.create("u", 0, TOPIC_ID)
    append(other, 2)
    assert len(other.segments) == 2
