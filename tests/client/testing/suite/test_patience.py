"""A mistyped group is told long before the time that a consumer may take."""

from pegel.testing.suite.group_timeout import patience


def test_who_never_comes_is_not_waited_for() -> None:
    assert patience("billing", {"billing"}, 120) == 120
    assert patience("billing", set(), 120) == patience("billing", {"shop"}, 120) == 30
    assert patience("billing-2", {"billing-1"}, 120) == 30, "the second program starts later"
    assert patience("biling", {"billing"}, 5) == 5
    assert patience("billing", set(), 600) == 150, "a program that starts slowly"
