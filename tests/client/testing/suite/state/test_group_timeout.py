"""A mistyped group is told long before the time that a consumer may take."""

from pegel.testing.suite.state.group_timeout import group_timeout


def test_who_never_comes_is_not_waited_for() -> None:
    assert group_timeout("billing", {"billing"}, 120) == 120
    assert group_timeout("billing", set(), 120) == group_timeout("billing", {"shop"}, 120) == 30
    assert group_timeout("billing-2", {"billing-1"}, 120) == 30, "the second program starts later"
    assert group_timeout("biling", {"billing"}, 5) == 5
    assert group_timeout("billing", set(), 600) == 150, "a program that starts slowly"
