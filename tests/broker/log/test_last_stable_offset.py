"""The first offset that may still be aborted."""

from __future__ import annotations

from random import Random

import pytest

from dev.support.tiers import quick_first
from pegel_broker.log.producers.last_stable_offset import OpenTransactions


def test_a_transaction_is_unstable_until_its_marker_is_committed() -> None:
    unstable = OpenTransactions({})
    assert unstable.first_offset is None
    unstable.begin(3, producer_id=1)
    unstable.begin(5, producer_id=2)
    unstable.end(3, 9)
    assert (unstable.first_offset, unstable.first_open_offset) == (3, 5)
    unstable.on_committed(9)
    assert unstable.first_offset == 3
    unstable.on_committed(10)
    assert (unstable.first_offset, len(unstable)) == (5, 1)
    unstable.end(5, 10)
    assert unstable.first_open_offset is None
    unstable.on_committed(11)
    assert (unstable.first_offset, len(unstable)) == (None, 0)


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
def test_it_is_the_first_offset_of_any_transaction_without_a_committed_marker(seed: int) -> None:
    random, unstable = Random(seed), OpenTransactions({})
    markers: dict[int, int | None] = {}  # by first offset
    committed = 0
    for offset in range(200):
        begun = [first for first, marker in markers.items() if marker is None]
        if begun and random.random() < 0.55:
            markers[first := random.choice(begun)] = offset
            unstable.end(first, offset)
        else:
            markers[offset] = None
            unstable.begin(offset, producer_id=offset)
        if random.random() < 0.2:
            unstable.on_committed(committed := random.randint(committed, offset + 1))
        left = [first for first, marker in markers.items() if marker is None or marker >= committed]
        assert (unstable.first_offset, len(unstable)) == (min(left, default=None), len(left))


def test_transactions_may_end_in_another_order_than_they_began() -> None:
    unstable = OpenTransactions({7: 1, 2: 2, 4: 3})
    for first_offset, marker in ((4, 10), (7, 11), (2, 12)):
        unstable.end(first_offset, marker)
    for committed, first in ((11, 2), (12, 2), (13, None)):
        unstable.on_committed(committed)
        assert unstable.first_offset == first
