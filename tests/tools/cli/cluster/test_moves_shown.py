"""``pegel cluster moves`` reports a rate only for copies that it has seen twice."""

from unittest.mock import AsyncMock

import pytest

from pegel import TopicPartition
from pegel.admin.types import Reassignment
from pegel_tools.balance import execution, limit
from pegel_tools.cli.cluster import balance
from tests.tools.cli.mocked import MockedCommand


@pytest.mark.parametrize(
    ("first", "second", "has_rate", "is_silent"),
    [
        (1_000_000, 2_000_000, True, False),
        (None, 2_000_000, False, False),
        (1_000_000, None, False, False),
        (None, None, False, True),
    ],
    ids=["copying", "just returned", "just stopped", "down"],
)
def test_a_receiver_that_is_down_or_returns(monkeypatch, first, second, has_rate, is_silent):
    def sizes(copied):
        return {("orders", 0, 1): 9_000_000} | ({("orders", 0, 2): copied} if copied else {})

    monkeypatch.setattr(balance, "_RATE_SECONDS", 0.001)
    monkeypatch.setattr(limit, "read_limit", AsyncMock(return_value=None))
    monkeypatch.setattr(
        execution, "replica_sizes", AsyncMock(side_effect=[sizes(first), sizes(second)])
    )
    command = MockedCommand(balance, balance.moves)
    move = Reassignment(TopicPartition("orders", 0), (1, 2), (2,), ())
    command.admin.list_reassignments.return_value = [move]
    shown = command.run().stdout
    assert ("GB/s" in shown) == has_rate
    assert ("broker 2 does not report its copies" in shown) == is_silent
