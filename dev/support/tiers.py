"""Helpers that give some cases of a test the marker of a later tier, ``ci`` or ``nightly``.

As a pytest plugin, it adds ``ci`` where another marker implies it, and gives the marker
``everyday`` to the part of the first tier that ``make test`` runs.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from functools import cache
from pathlib import Path

import pytest

_IMPLY_CI = frozenset({"long", "java", "prometheus", "browser", "monitoring"})
_NOT_EVERYDAY = frozenset({"ci", "nightly", "slow"})
# The everyday tests are those with real processes, and those in these paths: the core, and the
# features that have no quick test with a process.
_CHOSEN = tuple(
    Path(__file__).parents[2] / "tests" / path
    for path in (
        "broker/addons/locks/etcd/test_etcd3gw.py",
        "broker/coordinator",
        "broker/log",
        "broker/replication",
        "client/protocol",
        "controller/control",
        "controller/metadata",
        "controller/raft",
        "system/simulation/test_scripted.py",
        "tools/cli/test_users.py",
    )
)
_WITH_PROCESSES = frozenset({"process", "interop"})
_NAMES_PROCESSES = re.compile(r"\bmark\.(process|interop)\b")


def quick_first(seeds: Sequence[object], quick: int, ci: int | None = None) -> list[object]:
    """Divides seeds among the tiers, for ``parametrize``.

    The first tier has the first ``quick`` seeds, CI the next ``ci`` (by default, all others), and
    the nightly run the rest.
    """
    end_of_ci = len(seeds) if ci is None else quick + ci
    return [
        *seeds[:quick],
        *(pytest.param(seed, marks=pytest.mark.ci) for seed in seeds[quick:end_of_ci]),
        *(pytest.param(seed, marks=pytest.mark.nightly) for seed in seeds[end_of_ci:]),
    ]


def marked(
    cases: Collection[object], tier: pytest.MarkDecorator, *, except_for: Collection[object]
) -> list[object]:
    """Gives all cases but the named ones the marker ``tier``, for ``parametrize``."""
    if unknown := [case for case in except_for if case not in cases]:
        raise ValueError(f"{unknown} are not among the cases")
    return [case if case in except_for else pytest.param(case, marks=tier) for case in cases]


@cache
def _is_chosen(file: Path) -> bool:
    return any(file.is_relative_to(path) for path in _CHOSEN)


@cache
def _may_be_everyday(file: Path) -> bool:
    """Judge a file without importing it."""
    return _is_chosen(file) or _NAMES_PROCESSES.search(file.read_text("utf-8")) is not None


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Importing the other test files would take each worker longer than many tests."""
    is_test = collection_path.match("test_*.py")
    if is_test and "everyday" in config.option.markexpr.split()[:1]:
        return None if _may_be_everyday(collection_path) else True
    return None


def pytest_itemcollected(item: pytest.Item) -> None:
    markers = {marker.name for marker in item.iter_markers()}
    if markers & _IMPLY_CI:
        item.add_marker("ci")
    elif (
        not markers & _NOT_EVERYDAY
        and _may_be_everyday(item.path)
        and (markers & _WITH_PROCESSES or _is_chosen(item.path))
    ):
        item.add_marker("everyday")
