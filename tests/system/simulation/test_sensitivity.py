"""Would the tests find a bug? The removal of each safeguard must be detected.

``make sensitivity`` runs the cluster simulation without each of them; here are those that it
detects within a few seeds, and the test suites that detect the others.
"""

from __future__ import annotations

import asyncio
import functools
import importlib
import inspect
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from dev.safeguards.page import (
    HEAD,
    Row,
    read_rows,
    read_summary,
    summary,
    write_rows,
)
from dev.safeguards.patcher import SafeguardMovedError, without
from dev.safeguards.sensitivity import notice
from dev.safeguards.table import OUTSIDE_RAFT, SAFEGUARDS, names_with
from dev.support import waiting
from dev.support.steady_time import steady_time

pytestmark = pytest.mark.ci

__all__ = ["steady_time"]  # the detecting tests also have it in their own packages

SEEDS = 40


def test_there_are_enough_safeguards_in_the_registry() -> None:
    assert len(SAFEGUARDS) >= 30
    noticed = {*names_with("test"), *names_with("cluster_seed"), *names_with("raft_seed")}
    assert set(SAFEGUARDS) == noticed, "each is noticed by every run"


def test_the_table_in_the_manual_matches_the_registry() -> None:
    """Names, tests, and that each removal is detected; ``make sensitivity`` writes it."""
    rows = read_rows()
    assert [row.name for row in rows] == OUTSIDE_RAFT
    for row in rows:
        assert row.noticed, row.name
        if SAFEGUARDS[row.name].test:
            assert row.test.split("[")[0] == SAFEGUARDS[row.name].test.split("[")[0]
        else:
            assert row.seeds.startswith("seed ")
    assert read_summary() == summary(rows)


def test_rows_are_replaced_and_kept_in_order(tmp_path: Path) -> None:
    table = tmp_path / "table.md"
    table.write_text(f"before\n\n{HEAD}\nafter\n")
    second, first, *_ = reversed(list(SAFEGUARDS)[:2])
    write_rows(
        table, [Row(second, "none of 5", "tests/a.py::test_b[x]"), Row("gone", "seed 1", "")]
    )
    write_rows(table, [Row(first, "seed 3: lost", "")])
    write_rows(table, [Row(second, "seed 4: doubled", "")])
    assert read_rows(table) == [Row(first, "seed 3: lost", ""), Row(second, "seed 4: doubled", "")]
    assert table.read_text().startswith("before\n\n|")
    written = summary(read_rows(table))
    assert written.startswith("Of 2 removals, 2 are detected: 2 by seeds, 0 by a test")
    assert read_summary(table) == written
    assert table.read_text().endswith(f"|\n\n{written}\nafter\n"), "the older one is replaced"


@pytest.mark.parametrize("name", SAFEGUARDS)
@pytest.mark.interpreted
def test_the_code_of_each_safeguard_exists(name: str) -> None:
    """Otherwise, the long run would try to remove something that does not exist."""
    safeguard = SAFEGUARDS[name]
    with without(safeguard):
        pass
    gone = replace(safeguard, old="no such text")
    with pytest.raises(SafeguardMovedError), without(gone):
        pass


@functools.cache
def _passing(test_id: str) -> Callable[[], object]:
    """The test with that id as a function, once it has passed with every safeguard in place.

    A test that fails anyway (with wrong arguments, for example) would detect nothing.
    """
    path, _, test = test_id.partition("::")
    test, *arguments = test.removesuffix("]").split("[")
    module = importlib.import_module(path.removesuffix(".py").replace("/", "."))
    function = getattr(module, test)

    def call() -> None:
        if inspect.iscoroutinefunction(function):
            asyncio.run(function(*arguments))
        else:
            function(*arguments)

    call()
    return call


@pytest.mark.parametrize("name", names_with("test"))
def test_removing_a_safeguard_is_detected_by_its_test(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    test = _passing(SAFEGUARDS[name].test)
    monkeypatch.setattr(waiting, "LIMIT", 5.0)  # some wait for what now never happens
    with (
        without(SAFEGUARDS[name]),
        pytest.raises((Exception, asyncio.CancelledError, pytest.fail.Exception)),
    ):
        test()


def test_a_test_that_always_fails_does_not_count_as_detection() -> None:
    whole = SAFEGUARDS["a torn batch at the end of a log is detected by its checksum"].test
    with pytest.raises(TypeError, match="missing 1 required"):
        _passing(whole.split("[")[0])


@pytest.mark.nightly
@pytest.mark.parametrize("name", names_with("cluster_seed"))
def test_removing_a_safeguard_is_detected_by_the_simulation(name: str) -> None:
    found = notice(name, SAFEGUARDS[name].cluster_seed, SEEDS)
    assert found.seed is not None, f"{SEEDS} seeds did not miss it"
