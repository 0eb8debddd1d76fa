"""``tests`` has a folder for each folder that it tests; tools for contributors are in ``dev``."""

from __future__ import annotations

import ast
import re

import pytest

from tests.repository.sources import ROOT, files, nodes

pytestmark = pytest.mark.ci

# Tests of all packages together, and of the rules for the repository.
ACROSS_FOLDERS = {"system", "repository"}


def test_each_folder_of_tests_is_named_after_what_it_tests() -> None:
    folders = {path.parent.name for path in (ROOT / "tests").glob("*/__init__.py")}
    assert {name for name in folders if not (ROOT / name).is_dir()} == ACROSS_FOLDERS


def test_no_test_is_where_pytest_does_not_look() -> None:
    assert [path for path in files(ROOT / "dev") if path.name.startswith("test_")] == []


def test_make_runs_no_program_from_tests() -> None:
    assert re.findall(r"-m tests\.\S+", (ROOT / "Makefile").read_text()) == []


def _imported(node: ast.AST) -> list[str]:
    if isinstance(node, ast.ImportFrom):
        return [f"{node.module}.{alias.name}" for alias in node.names]
    return [alias.name for alias in node.names] if isinstance(node, ast.Import) else []


def test_nothing_is_imported_from_a_test_file() -> None:
    """What several files need belongs in a support module beside them."""
    found = [
        f"{path.relative_to(ROOT)} imports {name}"
        for path in [*files(ROOT / "tests"), *files(ROOT / "dev")]
        for node in nodes(path)
        for name in _imported(node)
        if name.startswith("tests.") and ".test_" in name
    ]
    assert found == []
