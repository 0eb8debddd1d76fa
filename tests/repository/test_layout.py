"""``tests`` has a folder for each folder that it tests; tools for contributors are in ``dev``."""

from __future__ import annotations

import re

from tests.repository.sources import ROOT, files

# Tests of all packages together, and of the rules for the repository.
ACROSS_FOLDERS = {"system", "repository"}


def test_each_folder_of_tests_is_named_after_what_it_tests() -> None:
    folders = {path.parent.name for path in (ROOT / "tests").glob("*/__init__.py")}
    assert {name for name in folders if not (ROOT / name).is_dir()} == ACROSS_FOLDERS


def test_no_test_is_where_pytest_does_not_look() -> None:
    assert [path for path in files(ROOT / "dev") if path.name.startswith("test_")] == []


def test_make_runs_no_program_from_tests() -> None:
    assert re.findall(r"-m tests\.\S+", (ROOT / "Makefile").read_text()) == []
