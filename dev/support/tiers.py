"""A pytest plugin that gives tests of the later tiers the marker ``ci`` or ``nightly``.

A test's own markers decide between ``make test`` and CI, and ``tests/tiers.toml`` moves costly
tests to the next tier. So each test is in exactly one tier.
"""

from __future__ import annotations

import re
import tomllib
from collections import Counter
from collections.abc import Mapping
from pathlib import Path

import pytest

TABLE = Path(__file__).resolve().parents[2] / "tests" / "tiers.toml"
_BEYOND_MAKE_TEST = frozenset({"long", "java", "prometheus", "browser", "monitoring"})


class Moves:
    """One section of the table."""

    def __init__(self, entries: Mapping[str, int | str]) -> None:
        self._entries = entries
        longest_first = sorted(entries, key=len, reverse=True)
        self._prefix = re.compile("|".join(map(re.escape, longest_first)))
        self._cases: Counter[str] = Counter()

    def takes(self, test_id: str) -> bool:
        """Whether a test moves to this tier. Call it once for each test, in order."""
        test_id = test_id.removeprefix("tests/")
        if (prefix := self._prefix.match(test_id)) is None:
            return False
        staying = self._entries[prefix[0]]
        if isinstance(staying, str):
            return re.search(staying, test_id[prefix.end() :]) is None
        function = test_id.partition("[")[0]
        self._cases[function] += 1
        return self._cases[function] > staying


@pytest.hookimpl(tryfirst=True)  # before `-m` selects
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    table = tomllib.loads(TABLE.read_text())
    to_ci, to_nightly = Moves(table["ci"]), Moves(table["nightly"])
    for item in items:
        if not _BEYOND_MAKE_TEST.isdisjoint(marker.name for marker in item.iter_markers()):
            item.add_marker("nightly" if to_nightly.takes(item.nodeid) else "ci")
        elif to_ci.takes(item.nodeid):
            item.add_marker("ci")
