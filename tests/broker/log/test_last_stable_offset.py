"""The first offset that may still be aborted."""

from __future__ import annotations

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


def test_transactions_may_end_in_another_order_than_they_began() -> None:
    unstable = OpenTransactions({7: 1, 2: 2, 4: 3})
    for first_offset, marker in ((4, 10), (7, 11), (2, 12)):
        unstable.end(first_offset, marker)
    for committed, first in ((11, 2), (12, 2), (13, None)):
        unstable.on_committed(committed)
        assert unstable.first_offset == first
