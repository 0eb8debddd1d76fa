"""Which nodes count as cut off, and how far apart two clocks are, by a round trip."""

from __future__ import annotations

import pytest

from pegel_broker.membership.reachability import Reachability
from pegel_controller.rpc.node_messages import ahead_at_least_ms


def test_a_short_interruption_is_not_a_cut_link() -> None:
    found = Reachability()
    assert found.unreachable(0.0, {2, 3}) == ()
    assert found.unreachable(0.9, {2, 3}) == ()
    assert found.unreachable(1.0, {3}) == (3,)
    assert found.unreachable(1.1, {2, 3}) == (3,), "2 has answered meanwhile"
    assert found.unreachable(2.1, {2}) == (2,)
    assert found.unreachable(2.2, ()) == ()


@pytest.mark.parametrize(
    ("told", "ahead"),
    [
        (1_000, 0),
        (1_040, 0),  # it may have been read at any time in the round trip
        (400, 600),
        (1_640, -600),
    ],
)
def test_clock_differences_within_the_round_trip_time_are_ignored(told: int, ahead: int) -> None:
    assert ahead_at_least_ms(sent_ms=1_000, elapsed_ms=40, reported_ms=told) == ahead
