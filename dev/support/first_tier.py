"""A pytest plugin that keeps a run of the first tier from collecting the tests of later ones.

Most tests are in later tiers, and each worker would import and build them only to deselect them.
The marker expression still decides about every test that this plugin lets through.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Generator, Iterable
from pathlib import Path

import pytest

from dev.support.tiers import IMPLY_CI

EXPRESSION = "not (ci or nightly)"
_LATER = IMPLY_CI | {"ci", "nightly"}
_PLAIN_MODULE_MARKS = re.compile(r"^pytestmark = \[?((?:pytest\.mark\.\w+,? ?)+)\]?$", re.MULTILINE)


def _is_later(marks: Iterable[pytest.Mark]) -> bool:
    return any(mark.name in _LATER for mark in marks)


def pytest_ignore_collect(collection_path: Path) -> bool | None:
    """Leaves out a module of a later tier, without importing it."""
    if not collection_path.match("test_*.py"):
        return None
    marks = _PLAIN_MODULE_MARKS.search(collection_path.read_text(encoding="utf-8"))
    return True if marks and _LATER.intersection(re.findall(r"\w+", marks[1])) else None


@pytest.hookimpl(tryfirst=True)
def pytest_pycollect_makeitem(obj: object) -> list[pytest.Item] | None:
    """Leaves out a function of a later tier."""
    return [] if inspect.isfunction(obj) and _is_later(getattr(obj, "pytestmark", ())) else None


@pytest.hookimpl(wrapper=True)
def pytest_generate_tests(metafunc: pytest.Metafunc) -> Generator[None, None, None]:
    """Leaves out the cases of later tiers, once all cases have their ids."""
    yield
    # Without any case, pytest would call the function as if it had no parameters.
    cases = metafunc._calls
    metafunc._calls = [case for case in cases if not _is_later(case.marks)] or cases[:1]
