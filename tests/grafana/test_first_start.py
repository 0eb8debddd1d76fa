"""Monitoring starts from the wheel, outside the checkout, for a user without rights."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from dev.support.prometheus import tool
from grafana.programs import ROOT
from tests.grafana.theatre import QUICK_MARKS

pytestmark = QUICK_MARKS
NOBODY = 65534
PYTHON = "/usr/bin/python3"  # another one may be in a home directory


@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="needs root on Linux")
def test_up_and_monitor_start_beside_debians_packages():
    with TemporaryDirectory(dir="/tmp") as name:
        home = Path(name)
        programs, pip = home / "venv" / "bin", (sys.executable, "-m", "pip", "--quiet")
        interpreted = os.environ | {"PEGEL_COMPILE": "0"}
        subprocess.run([*pip, "wheel", "--no-deps", "-w", home, ROOT], env=interpreted, check=True)
        subprocess.run([PYTHON, "-m", "venv", "--without-pip", home / "venv"], check=True)
        subprocess.run(
            [*pip, "--python", programs / "python", "install", *home.glob("*.whl")], check=True
        )
        shutil.copy(tool("prometheus"), programs)
        shutil.copy(Path(__file__).with_name("first_start.py"), home)
        os.chown(home, NOBODY, NOBODY)
        own_network = "unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"
        as_nobody = "setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"
        subprocess.run(
            [*own_network, *as_nobody, programs / "python", "first_start.py", programs / "pegel"],
            cwd=home,
            env={"PATH": f"{programs}:/usr/bin:/usr/sbin", "HOME": name, "TMPDIR": name},
            check=True,
        )
