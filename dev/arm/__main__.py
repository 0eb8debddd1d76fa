"""Runs Pegel on the emulated processor of a Raspberry Pi 3 or 4, which takes some minutes."""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from dev.arm.emulator import COMPILER, ROOT, make_python


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m dev.arm", description=__doc__)
    parser.add_argument("checks", nargs="*", help="functions of dev/arm/checks.py; by default, all")
    chosen = parser.parse_args()
    if not shutil.which(COMPILER):
        parser.error("this needs Debian's gcc-aarch64-linux-gnu and libc6-dev-arm64-cross")
    with TemporaryDirectory(prefix="pegel-arm-") as folder:
        python = make_python(Path(folder))
        command = [str(python), "-m", "dev.arm.checks", *chosen.checks]
        return subprocess.run(command, cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
