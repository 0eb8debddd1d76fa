"""Check that the pytest fixture never fails a correct program, however often it runs.

Those of ``correct`` run with four clients under each fault that they can meet, the corrected halves
of ``mistakes`` under the fault that finds the mistake. Most of that is waiting, so there are more
workers than processors.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from dev.support.matrix_suite import NAMES, ROOT, write_suite

SUITE = ROOT / "tests/client/testing/suite/correct/suite.py"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--times", type=int, default=10)
    parser.add_argument("--workers", type=int, default=5)
    chosen, more = parser.parse_known_args()
    path = os.pathsep.join(filter(None, [str(ROOT), os.environ.get("PYTHONPATH")]))
    with tempfile.TemporaryDirectory(prefix="pk") as folder:
        for name in NAMES:
            file = Path(folder, f"test_{name}.py")
            write_suite(file, name, ["right"] * chosen.times)
            # The repository's plugins are loaded with SUITE, and they require this marker.
            file.write_text(f"{file.read_text()}\npytestmark = pytest.mark.process\n")
        return subprocess.run(
            [
                sys.executable,
                "-m",
                "pytest",
                "-p",
                "pegel.pytest_plugin",
                "-q",
                "--tb=short",
                "-p",
                "no:cacheprovider",
                "--import-mode=importlib",
                "-n",
                str(chosen.workers),
                "--durations=10",
                str(SUITE),
                folder,
                *more,
            ],
            cwd=folder,
            env={**os.environ, "PYTHONPATH": path, "TIMES": str(chosen.times)},
            check=False,
        ).returncode


if __name__ == "__main__":
    sys.exit(main())
