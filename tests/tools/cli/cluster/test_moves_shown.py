"""``pegel cluster moves`` says when a broker that is down makes its figures wrong."""

from unittest.mock import AsyncMock

import pytest

from pegel import TopicPartition
from pegel.admin.types import Reassignment
from pegel_tools.balance import execution, limit
from pegel_tools.cli.cluster import balance
from tests.tools.cli.mocked import MockedCommand


def shown(monkeypatch, *looks: dict[int, int]) -> str:
    """Each look has the megabytes of the brokers that answer. Broker 2 copies from broker 1."""
    sizes = [{("orders", 0, b): mb * 10**6 for b, mb in look.items()} for look in looks]
    monkeypatch.setattr(balance, "_RATE_SECONDS", 0.001)
    monkeypatch.setattr(limit, "read_limit", AsyncMock(return_value=None))
    monkeypatch.setattr(execution, "replica_sizes", AsyncMock(side_effect=sizes))
    command = MockedCommand(balance, balance.moves)
    move = Reassignment(TopicPartition("orders", 0), (1, 2), (2,), ())
    command.admin.list_reassignments.return_value = [move]
    return command.run().stdout


@pytest.mark.parametrize(
    ("first", "second", "has_rate", "silent"),
    [
        pytest.param({1: 9, 2: 1}, {1: 9, 2: 2}, True, [], id="copying"),
        pytest.param({1: 9}, {1: 9, 2: 2}, False, [], id="the receiver returns"),
        pytest.param({1: 9, 2: 1}, {1: 9}, False, [], id="the receiver stops"),
        pytest.param({1: 9}, {1: 9}, False, [2], id="the receiver is down"),
        pytest.param({2: 1}, {2: 1}, False, [1], id="the source is down"),
        pytest.param({}, {}, False, [1, 2], id="both are down"),
    ],
)
def test_a_broker_that_is_down_or_returns(monkeypatch, first, second, has_rate, silent):
    text = shown(monkeypatch, first, second)
    assert ("GB/s" in text) == has_rate
    assert [broker for broker in (1, 2) if f"broker {broker} does not report" in text] == silent
