"""Changes of shared state cause short garbage collections, and bring the long ones no closer."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from dev.support.logs import TOPIC_ID, Harness, config, drain
from pegel.runtime.clock import RealClock
from pegel_broker.log.write import deleting
from pegel_broker.node import garbage
from pegel_broker.node.garbage import FULL_AFTER, GC_THRESHOLDS, YOUNG_AFTER, Collector


class FakeGc:
    """Counts like ``gc``; the real one is shared by all tests."""

    def __init__(self) -> None:
        self.collected = []
        self.since_full = 0
        self.thresholds = GC_THRESHOLDS

    def collect(self, generation: int = 2) -> None:
        self.collected.append(generation)
        self.since_full = 0 if generation == 2 else self.since_full + 1

    def freeze(self) -> None:
        self.collected.append("frozen")

    def get_count(self) -> tuple[int, int, int]:
        return 0, 0, self.since_full

    def set_threshold(self, *thresholds: int) -> None:
        self.thresholds = thresholds


@pytest.fixture
def gc(monkeypatch: pytest.MonkeyPatch) -> FakeGc:
    monkeypatch.setattr(garbage, "gc", fake := FakeGc())
    return fake


def test_nothing_is_collected_until_enough_has_changed(gc: FakeGc) -> None:
    indexes = iter([500, 500, 499 + YOUNG_AFTER, 500 + YOUNG_AFTER, 501 + YOUNG_AFTER])
    collector, counts = Collector(indexes.__next__, Random(0)), []
    for _ in range(4):
        collector.collect_if_due()
        counts.append(len(gc.collected))
    assert (counts, gc.collected) == ([0, 0, 1, 1], [1])


def test_the_full_collection_of_a_start_comes_before_clients_wait_for_it(gc: FakeGc) -> None:
    async def start() -> None:
        Collector(lambda: 0, Random(0)).start(RealClock())

    garbage.prepare()
    assert gc.collected == [2, "frozen"]
    asyncio.run(start())
    assert gc.collected[2:] == [1, "frozen"]


def test_full_collections_are_rare_but_come(gc: FakeGc) -> None:
    collector = Collector(iter(range(0, 1 << 40, YOUNG_AFTER)).__next__, Random(0))
    for _ in range(2 * FULL_AFTER + 1):
        collector.collect_if_due()
        assert gc.thresholds[2] - gc.since_full == GC_THRESHOLDS[2]
    assert gc.collected.index(2) >= FULL_AFTER
    assert gc.collected.count(2) == 1


async def test_young_objects_are_collected_while_many_logs_are_deleted(monkeypatch):
    monkeypatch.setattr(deleting, "gc", fake := FakeGc())
    monkeypatch.setattr(deleting, "STEPS_PER_COLLECTION", 4)
    manager = await Harness().manager(config())
    logs = [manager.create("t", number, TOPIC_ID) for number in range(6)]
    await drain()
    assert fake.collected == []
    await asyncio.gather(*(log.delete() for log in logs))
    assert fake.collected == [1, 1, 1]
