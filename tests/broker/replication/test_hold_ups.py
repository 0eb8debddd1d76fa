"""When hold-ups make a broker slow, and for how long."""

import pytest

from pegel_broker.replication.partition.hold_ups import STEADY_MAX, STEADY_MIN, HoldUps


def play(hold_ups, begin, seconds, late, *, lasts=0.4, every=0.5, brokers=(1, 2, 3)):
    """Producers write all the time, and the brokers ``late`` hold them up regularly."""
    for number in range(round(seconds / every)):
        since = begin + number * every
        hold_ups.on_busy(every)
        for broker in brokers:
            hold_ups.on_watched(since, broker)
        for broker in late:
            hold_ups.on_overdue(since + lasts, broker, since)
    return begin + seconds


def test_a_follower_that_keeps_holding_up_writes_is_slow():
    hold_ups = HoldUps(1)
    now = play(hold_ups, 0.0, 2.5, [3])
    assert hold_ups.slow(now) == {}
    now = play(hold_ups, now, 0.5, [3])
    assert hold_ups.slow(now) == {
        3: "held up writes 6 times in 2.9 s, for up to 400 ms each (measured by broker 1)"
    }
    assert hold_ups.held_up_by(now, 3) == pytest.approx(2.4)
    assert hold_ups.held_up_by(now, 2) == 0


def test_one_long_pause_makes_nobody_slow():
    hold_ups = HoldUps(1)
    play(hold_ups, 0.0, 1.0, [])
    for step in range(1, 400):
        hold_ups.on_busy(0.05)
        hold_ups.on_overdue(1.0 + step * 0.05, 3, 1.0)
    assert hold_ups.slow(21.0) == {}


def test_rare_hold_ups_make_nobody_slow():
    hold_ups = HoldUps(1)
    assert hold_ups.slow(play(hold_ups, 0.0, 60.0, [3], lasts=0.2, every=2.0)) == {}


@pytest.mark.parametrize("other", ["leader", "follower"])
def test_nobody_is_slow_if_another_replica_is_late_as_well(other):
    hold_ups, late = HoldUps(1), [1 if other == "leader" else 2, 3]
    assert hold_ups.slow(play(hold_ups, 0.0, 10.0, late)) == {}


def test_two_slow_brokers_among_many_are_both_found():
    hold_ups = HoldUps(1)
    assert list(hold_ups.slow(play(hold_ups, 0.0, 4.0, [2, 3], brokers=range(1, 7)))) == [2, 3]


def test_the_only_follower_is_never_slow():
    hold_ups = HoldUps(1)
    assert hold_ups.slow(play(hold_ups, 0.0, 10.0, [2], brokers=(1, 2))) == {}


def test_an_overloaded_leader_blames_neither_itself_nor_a_follower():
    hold_ups = HoldUps(1)
    hold_ups.on_paused(0.0, 5.0)
    assert hold_ups.slow(play(hold_ups, 0.0, 10.0, [3])) == {}


def test_each_relapse_doubles_the_time_to_be_steady_until_it_is_forgiven():
    hold_ups, now, found = HoldUps(1), 0.0, []
    for rest in (*[40.0] * 7, 700.0):
        now = began = play(hold_ups, play(hold_ups, now, rest, []), 4.0, [3])
        while hold_ups.slow(now):
            now += 1.0
        found.append(now - began)
    assert found == [STEADY_MIN, 20, 40, 80, 160, STEADY_MAX, STEADY_MAX, STEADY_MIN]


def test_a_broker_that_was_fenced_is_judged_anew():
    hold_ups = HoldUps(1)
    now = play(hold_ups, 0.0, 4.0, [3])
    hold_ups.on_gone(now, 3)
    assert hold_ups.slow(play(hold_ups, now, 1.0, [3])) == {}


def test_a_broker_that_has_recovered_does_not_excuse_the_next_slow_one():
    hold_ups = HoldUps(1)
    now = play(hold_ups, play(hold_ups, 0.0, 12.0, [2]), STEADY_MIN, [])
    assert list(hold_ups.slow(play(hold_ups, now, 3.0, [3]))) == [3]
