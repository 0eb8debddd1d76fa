"""Whose turn it is to use the cluster, and to break it."""

from pegel.testing.suite.shared_cluster.scheduling import Scheduler


def test_many_use_it_and_one_breaks_it_alone() -> None:
    turns = Scheduler()
    turns.ask(1, "use")
    turns.ask(2, "use")
    assert turns.grant() == [1, 2]
    turns.ask(1, "break")
    assert turns.grant() == []
    turns.ask(3, "use")
    assert turns.grant() == [], "who comes later waits, or the first would for ever"
    assert not turns.end(2)
    assert turns.grant() == [1]
    assert turns.breaker == 1
    assert turns.end(1), "it may be broken"
    assert turns.grant() == [3]


def test_two_that_want_to_break_it_do_not_wait_for_each_other() -> None:
    turns = Scheduler()
    for who in (1, 2):
        turns.ask(who, "use")
    turns.grant()
    for who in (1, 2):
        turns.ask(who, "break")
    assert turns.grant() == [1]
    turns.end(1)
    assert turns.grant() == [2]


def test_who_is_gone_waits_no_more() -> None:
    turns = Scheduler()
    turns.ask(1, "use")
    turns.grant()
    turns.ask(2, "break")
    turns.ask(3, "use")
    assert not turns.end(2)
    assert turns.grant() == [3]


def test_who_breaks_it_goes_on() -> None:
    turns = Scheduler()
    turns.ask(1, "break")
    assert turns.grant() == [1]
    turns.ask(1, "break")
    assert turns.grant() == []
    assert turns.breaker == 1
