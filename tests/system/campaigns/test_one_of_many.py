"""Copies of a program like cron: one at a time, whatever happens to them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from dev.campaigns.one_of_many.copies import Copies, running_copies
from dev.campaigns.one_of_many.journal import STEPS, Entry, judge
from dev.campaigns.runner import Program
from dev.support.processes import PATIENT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster


@pytest.fixture
def copies(tmp_path: Path) -> Iterator[Copies]:
    with (
        LocalCluster(brokers=1, settings=PATIENT) as cluster,
        running_copies(cluster, 3, tmp_path) as copies,
    ):
        yield copies


def working(copies: Copies, but: Program | None = None) -> Program:
    """An owner other than ``but``, once it is in the middle of a run."""
    found: list[Program] = []

    def is_there() -> bool:
        copies.check_running()
        owner = copies.owner()
        if owner is None or owner == but:
            return False
        found.append(owner)
        return True

    wait_until(is_there, "a copy that works")
    return found[0]


@pytest.mark.nightly
@pytest.mark.process
def test_another_takes_up_what_a_copy_has_left(copies: Copies) -> None:
    while not copies.count("refused") + copies.count("lost"):
        first = working(copies)
        first.pause()  # it may have given the lock back a moment ago: then there is no loss
        second = working(copies, but=first)
        first.resume()
        wait_until(
            lambda: copies.count("refused") + copies.count("lost") or copies.owner() == first,  # noqa: B023
            "the paused copy notices its loss, or has its turn again",
        )
    second.restart()
    runs = judge(copies.written()).runs
    wait_until(lambda: judge(copies.written()).runs > runs + 1, "runs go on")
    acknowledged = set(copies.acknowledged())
    assert len(acknowledged) > STEPS
    assert acknowledged <= set(copies.written())


def test_the_judge_notices_what_is_wrong() -> None:
    good = [Entry(5, "a", -1, -1), Entry(5, "a", 0, 0), Entry(7, "b", -1, -1)]
    good += [Entry(7, "b", 0, step) for step in range(1, STEPS)]
    assert judge(good) == (2, 1, 1)
    for entry, why in (
        (Entry(5, "a", 1, 0), "after the next owner"),
        (Entry(7, "a", 1, 0), "two owners"),
        (Entry(7, "b", 0, STEPS - 1), "expected (1, 0)"),
        (Entry(7, "b", 1, 1), "expected (1, 0)"),
    ):
        with pytest.raises(AssertionError, match=re.escape(why)):
            judge([*good, entry])
