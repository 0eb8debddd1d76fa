"""The matrix of faults finds known mistakes, names their causes first, and passes what is right.

Those that need no real broker to be seen are in ``test_causes.py``.
"""

from __future__ import annotations

import importlib
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from dev.support.matrix_suite import NAMES, ROOT, write_suite
from tests.client.testing.suite import mistakes

pytestmark = [pytest.mark.process, pytest.mark.nightly, pytest.mark.timeout(900)]


@pytest.mark.parametrize("name", NAMES)
def test_the_matrix_finds_it(name: str, tmp_path: Path) -> None:
    case = importlib.import_module(f"{mistakes.__name__}.{name}")
    write_suite(tmp_path / "test_it.py", name, ["wrong", "right"])
    run = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-p",
            "pegel.pytest_plugin",
            "-q",
            "-rA",
            "--tb=short",
            "-p",
            "no:cacheprovider",
            "--import-mode=importlib",
        ],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        text=True,
        capture_output=True,
        check=False,
    )
    found = re.findall(r"^(PASSED|FAILED|ERROR) \S+\[(\S+)\]", run.stdout, re.MULTILINE)
    failed = {test for how, test in found if how != "PASSED"}
    print(run.stdout, run.stderr)
    not_run = len(re.findall(r"^SKIPPED .* not run: the test already", run.stdout, re.MULTILINE))
    assert len(found) + not_run == 2 * (1 + len(case.FAULTS))
    assert not {test for test in failed if "right" in test}
    assert failed
    first_lines = re.findall(r"^-+ what happened in Kafka -+\n(.*)", run.stdout, re.MULTILINE)
    assert any(case.SAID in line for line in first_lines)
    assert "Again: pytest 'test_it.py::test_each_order_once[" in run.stdout
