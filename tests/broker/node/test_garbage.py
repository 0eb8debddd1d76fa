"""Changes of shared state cause short garbage collections, and bring the long ones no closer."""

from __future__ import annotations

import pytest

from pegel_broker.node import garbage
from pegel_broker.node.garbage import CHANGES_MAX, FULL_AFTER, GC_THRESHOLDS, Collector


class FakeGc:
    """Counts like ``gc``; the real one is shared by all tests."""

    def __init__(self) -> None:
        self.collected = []
        self.since_full = 0
        self.thresholds = GC_THRESHOLDS

    def collect(self, generation: int) -> None:
        self.collected.append(generation)
        self.since_full = 0 if generation == 2 else self.since_full + 1

    def get_count(self) -> tuple[int, int, int]:
        return 0, 0, self.since_full

    def set_threshold(self, *thresholds: int) -> None:
        self.thresholds = thresholds


@pytest.fixture
def gc(monkeypatch: pytest.MonkeyPatch) -> FakeGc:
    monkeypatch.setattr(garbage, "gc", fake := FakeGc())
    return fake


def test_nothing_is_collected_until_enough_has_changed(gc: FakeGc) -> None:
    revisions = iter([500, 500, 499 + CHANGES_MAX, 500 + CHANGES_MAX, 501 + CHANGES_MAX])
    collector, counts = Collector(revisions.__next__), []
    for _ in range(4):
        collector.collect_if_due()
        counts.append(len(gc.collected))
    assert (counts, gc.collected) == ([0, 0, 1, 1], [1])


def test_full_collections_are_rare_but_come(gc: FakeGc) -> None:
    collector = Collector(iter(range(0, 1 << 40, CHANGES_MAX)).__next__)
    for _ in range(2 * FULL_AFTER + 2):
        collector.collect_if_due()
        assert gc.thresholds[2] - gc.since_full == GC_THRESHOLDS[2]
    assert gc.collected == 2 * [*[1] * FULL_AFTER, 2]
