"""Skipped, duplicated, reordered and invented records are reported, and correct ones are not."""

from __future__ import annotations

import pytest

from dev.campaigns.exactly_once.judging import (
    by_key,
    copied,
    counted,
    differences,
    joined,
    missing,
    size,
)

LINES = [("x", "a b"), ("y", "a"), ("x", "a")]


def test_the_expected_output_of_each_application() -> None:
    assert copied(LINES) == {"x": ["a", "b", "a"], "y": ["a"]}
    assert counted(LINES) == {"a": ["1", "2", "3"], "b": ["1"]}
    assert joined(2) == {"0": ["0+0"], "1": ["1+1"]}
    assert size({"words": copied(LINES), "joined": joined(2)}) == 6


@pytest.mark.parametrize(
    ("found", "told"),
    [
        ([("x", "a"), ("y", "a"), ("x", "b"), ("x", "a")], ""),
        ([("x", "a"), ("y", "a"), ("x", "a")], "has 2 values, not 3; from number 1 on ['a'], not"),
        ([("x", "a"), ("y", "a"), ("x", "b"), ("x", "a"), ("x", "a")], "from number 3 on ['a']"),
        ([("x", "b"), ("y", "a"), ("x", "a"), ("x", "a")], "from number 0 on ['b', 'a', 'a']"),
        ([("x", "a"), ("y", "a"), ("x", "b"), ("x", "a"), ("z", "a")], "'z' should not be there"),
    ],
)
def test_each_kind_of_error_is_reported(found: list[tuple[str, str]], told: str) -> None:
    wrong = differences("words", copied(LINES), by_key(found))
    assert len(wrong) == bool(told)
    assert told in "".join(wrong)


def test_missing_records_are_counted() -> None:
    assert missing(copied(LINES), by_key([("x", "a")])) == 3
    assert missing(copied(LINES), copied(LINES)) == 0
