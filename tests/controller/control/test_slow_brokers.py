"""The controller tells a slow broker from load."""

import pytest

from pegel_controller.control.slow_brokers import (
    BUSY_PAUSE,
    REPORTED_FOR,
    SPREAD_PAUSE,
    SlowBrokers,
)
from pegel_controller.rpc.node_messages import ProcessorLoad

IDLE = (5, 0)


def loads(first=IDLE, others=IDLE, brokers=3):
    return {n: ProcessorLoad(*(first if n == 1 else others)) for n in range(1, brokers + 1)}


def slow(verdicts, now, blamed, found=None):
    verdicts.judge(now, dict.fromkeys(blamed, "late"), found or loads())
    return list(verdicts.slow)


@pytest.mark.parametrize(
    ("own", "others", "is_slow"),
    [
        pytest.param((95, 0), (30, 0), False, id="a hot partition"),
        pytest.param((60, 30), (60, 30), False, id="all are saturated"),
        pytest.param((7, 80), (5, 20), False, id="a busy machine"),
        pytest.param((18, 2), (80, 10), True, id="it stutters under load"),
        pytest.param((10, 85), (15, 1), True, id="a noisy neighbour"),
        pytest.param((0, 0), (0, 0), True, id="no load is known"),
    ],
)
def test_a_blamed_broker_is_slow_unless_load_explains_its_delays(own, others, is_slow):
    verdicts = SlowBrokers()
    assert slow(verdicts, 0.0, [1], loads(own, others)) == ([1] if is_slow else [])
    assert list(verdicts.overloaded(1.0)) == ([] if is_slow else [1])
    assert verdicts.overloaded(REPORTED_FOR) == {}


def test_a_broker_that_stutters_after_the_load_is_slow():
    verdicts = SlowBrokers()
    assert slow(verdicts, 0.0, [1], loads((95, 0))) == []
    assert slow(verdicts, BUSY_PAUSE - 1, [2]) == []
    assert slow(verdicts, BUSY_PAUSE, [2]) == [2]


def test_a_slow_broker_that_catches_up_stays_slow():
    verdicts = SlowBrokers()
    assert slow(verdicts, 0.0, [1]) == slow(verdicts, 1.0, [1], loads((95, 0))) == [1]


@pytest.mark.parametrize(("brokers", "tolerated"), [(3, [1]), (4, [1]), (9, [1, 2])])
def test_nobody_is_slow_for_a_while_once_the_blame_has_spread(brokers, tolerated):
    verdicts, found = SlowBrokers(), loads(brokers=brokers)
    assert slow(verdicts, 0.0, tolerated, found) == tolerated
    assert slow(verdicts, 5.0, [*tolerated, 3], found) == []
    assert slow(verdicts, SPREAD_PAUSE, [3], found) == []
    assert slow(verdicts, SPREAD_PAUSE + 5.0, [3], found) == [3]


def test_a_failed_broker_is_no_sign_of_load():
    verdicts = SlowBrokers()
    assert slow(verdicts, 0.0, [1], loads(brokers=2)) == []
    assert slow(verdicts, 1.0, [1]) == [1]
