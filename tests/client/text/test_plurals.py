"""Numbers in sentences: singular and plural, and no unnecessary digits."""

from __future__ import annotations

import pytest

from pegel.text.plurals import counted, disambiguate, span


@pytest.mark.parametrize(
    ("number", "said"),
    [(0, "0 records"), (1, "1 record"), (2, "2 records"), (1200, "1,200 records")],
)
def test_a_number_with_its_noun(number: int, said: str) -> None:
    assert counted(number, "record") == said


@pytest.mark.parametrize(
    ("seconds", "said"),
    [
        (0.05, "0.05 s"),
        (2.5, "2.5 s"),
        (29.999999548999995, "30 s"),
        (600.0, "600 s"),
        (3600.0, "3600 s"),
        (86_399.9999, "86400 s"),
        (0, "0 s"),
    ],
)
def test_a_time(seconds: float, said: str) -> None:
    assert span(seconds) == said


def test_members_with_the_same_name_show_enough_of_their_ids_to_tell_them_apart() -> None:
    names = {"app-1f": "app", "rdkafka-4f7": "rdkafka", "rdkafka-41a": "rdkafka", "41b": "rdkafka"}
    assert list(disambiguate(names).values()) == [
        "app",
        "rdkafka-4f7",
        "rdkafka-41a",
        "rdkafka-41b",
    ]
    assert disambiguate({"a-b": "a", "b": "a"}) == {"a-b": "a-b", "b": "a-b"}  # no end of ids does
    assert disambiguate({}) == {}
