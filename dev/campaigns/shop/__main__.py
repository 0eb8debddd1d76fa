"""Run the tests of a shop that keeps its clients, in random order and with each library.

Every test has to pass: alone, under pytest-xdist, and beside busy processes. With a broken handler,
every test that depends on the handler has to fail.
"""

from __future__ import annotations

import argparse
import math
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from dev.campaigns.shop import suite
from dev.campaigns.shop.application import LIBRARIES
from dev.support.matrix_suite import ROOT

_TESTS = sum(name.startswith("test_") for name in vars(suite))
_WITHOUT_HANDLER = suite.test_the_api_writes_the_orders.__name__
_BUSY = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): pass"


class Phase(NamedTuple):
    """One run of pytest for each library, with this ``share`` of the tests."""

    share: float
    workers: int = 0
    busy: int = 0
    is_broken: bool = False


PHASES = {
    "alone": Phase(0.5),
    "xdist": Phase(0.4, workers=2),
    "busy": Phase(0.1, workers=2, busy=2),
    "broken": Phase(0.07, is_broken=True),
}


@contextmanager
def _busy_processes(count: int) -> Iterator[None]:
    with ExitStack() as stack:
        for _ in range(count):
            command = [sys.executable, "-c", _BUSY, str(os.getpid())]
            stack.callback(stack.enter_context(subprocess.Popen(command)).kill)
        yield


def _is_as_expected(case: ElementTree.Element, phase: Phase) -> bool:
    if phase.is_broken and not case.attrib["name"].startswith(_WITHOUT_HANDLER):
        failure = case.find("failure")
        return failure is not None and "assert" in failure.attrib["message"]
    return not any(child.tag in ("failure", "error", "skipped") for child in case)


def run(library: str, name: str, rounds: int, seed: int) -> bool:
    """Run one phase, print its result, and return whether all tests ended as they should."""
    phase, began = PHASES[name], time.monotonic()
    path = os.pathsep.join(filter(None, [str(ROOT), os.environ.get("PYTHONPATH")]))
    arguments = (
        f"-q --tb=short --timeout=300 -p dev.campaigns.shop.plugin -o kafka_env=BROKERS "
        f"--junitxml=report.xml -n{phase.workers} --library={library} --rounds={rounds} "
        f"--order={seed}-{library}-{name} {'--broken' if phase.is_broken else ''}"
    )
    with tempfile.TemporaryDirectory() as folder, _busy_processes(phase.busy):
        shutil.copy(suite.__file__, Path(folder, "test_shop.py"))
        done = subprocess.run(
            [sys.executable, "-m", "pytest", *arguments.split()],
            cwd=folder,
            env=os.environ | {"PYTHONPATH": path},
            capture_output=True,
            text=True,
            check=False,
        )
        report = Path(folder, "report.xml")
        cases = ElementTree.parse(report).iter("testcase") if report.exists() else ()
        right = sum(_is_as_expected(case, phase) for case in cases)
    is_right = right == rounds * _TESTS and done.returncode == int(phase.is_broken)
    if not is_right:
        print(done.stdout, done.stderr)
    result = f"{right} of {rounds * _TESTS} {'as expected' if phase.is_broken else 'passed'}"
    print(f"{name:7} {library:19} {result} in {time.monotonic() - began:.0f} s", flush=True)
    return is_right


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tests", type=int, default=1000, help="to pass, in all phases together")
    parser.add_argument("--seed", type=int, default=0, help="of the order")
    parser.add_argument("--libraries", nargs="+", choices=list(LIBRARIES), default=list(LIBRARIES))
    parser.add_argument("--phases", nargs="+", choices=list(PHASES), default=list(PHASES))
    chosen = parser.parse_args()
    rounds = max(chosen.tests, 1) / len(chosen.libraries) / _TESTS
    results = [
        run(library, name, math.ceil(rounds * PHASES[name].share), chosen.seed)
        for name in chosen.phases
        for library in chosen.libraries
    ]
    print("All tests ended as expected." if all(results) else "FAILED: see the output above.")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
