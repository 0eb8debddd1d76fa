"""Helpers that give some cases of a test the marker of a later tier, ``ci`` or ``nightly``.

As a pytest plugin, it adds ``ci`` where another marker implies it, and applies the ``pytestmark``
of a ``conftest.py`` to all tests in its folder. The steps in ``dev/tools.py`` select each tier's
tests by these markers.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

import pytest

_IMPLY_CI = frozenset({"long", "java", "prometheus", "browser", "monitoring"})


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


def pytest_itemcollected(item: pytest.Item) -> None:
    for folder in item.listchain():
        if isinstance(folder, pytest.Directory):
            conftest = item.config.pluginmanager.get_plugin(f"{folder.path}/conftest.py")
            if marker := getattr(conftest, "pytestmark", None):
                item.add_marker(marker)
    if any(marker.name in _IMPLY_CI for marker in item.iter_markers()):
        item.add_marker("ci")
