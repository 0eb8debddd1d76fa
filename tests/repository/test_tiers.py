"""The table of tiers names tests that exist, and CI notices a test that is skipped."""

import os
import subprocess
import sys
import tomllib

import pytest

from dev.support.skip_guard import VARIABLE
from dev.support.tiers import TABLE, Moves

SKIPPING = """
import pytest

@pytest.mark.skip
def test_marked(): ...

def test_skips_itself():
    pytest.skip("a program is missing")

@pytest.mark.xfail
def test_known_failure():
    assert False
"""


def test_each_entry_of_the_table_names_a_test() -> None:
    files = {str(path.relative_to(TABLE.parent)): path for path in TABLE.parent.rglob("test_*.py")}
    for entries in tomllib.loads(TABLE.read_text()).values():
        for entry in entries:
            file, _, function = entry.partition("::")
            texts = (path.read_text() for name, path in files.items() if name.startswith(file))
            assert any(f"def {function}" in text for text in texts), f"update {entry} in {TABLE}"


def test_the_longest_entry_says_what_stays() -> None:
    moves = Moves({"a/": 1, "a/b.py": "quick"})
    tests = ["a/a.py::f[1]", "a/a.py::f[2]", "a/a.py::g", "a/b.py::f", "a/b.py::quick", "c.py::f"]
    assert [test for test in tests if moves.takes(f"tests/{test}")] == ["a/a.py::f[2]", "a/b.py::f"]


@pytest.mark.process
def test_an_unexpected_skip_is_a_failure(tmp_path) -> None:
    (tmp_path / "test_some.py").write_text(SKIPPING)
    (tmp_path / "test_all.py").write_text("import pytest; pytest.importorskip('no_such_module')")
    options = ["-q", "-p", "dev.support.skip_guard", "--continue-on-collection-errors"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, tmp_path],
        cwd=TABLE.parents[1],
        env=os.environ | {VARIABLE: "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "1 failed, 1 xfailed, 2 errors" in done.stdout, done.stdout
