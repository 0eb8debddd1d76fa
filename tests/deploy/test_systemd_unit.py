"""systemd's own tools accept the unit, and rate its exposure as low."""

from __future__ import annotations

import shutil
import subprocess
import sys
from importlib.resources import files
from pathlib import Path

import pytest

from dev.support.tiers import marked
from pegel_deploy.plan import unit_of_further_brokers

pytestmark = pytest.mark.process

TOOL = shutil.which("systemd-analyze")
# Out of 100. A unit without hardening has 96.
EXPOSURE_MAX = 20


@pytest.mark.skipif(TOOL is None, reason="needs systemd-analyze")
@pytest.mark.parametrize(
    "name",
    marked(
        ["pegel.service", "pegel@2.service", "pegel-mirror.service"],
        pytest.mark.ci,
        except_for=["pegel.service"],
    ),
)
def test_systemd_accepts_the_unit(name: str, tmp_path: Path) -> None:
    assert TOOL is not None
    unit = tmp_path / name
    text = (files("pegel_deploy") / name.replace("@2", "")).read_text()
    if "@" in name:
        text = unit_of_further_brokers(text)
    unit.write_text(text.replace("/opt/pegel/bin/pegel", sys.executable))
    for command in (
        ["verify", str(unit)],
        ["security", "--offline=true", f"--threshold={EXPOSURE_MAX}", str(unit)],
    ):
        done = subprocess.run([TOOL, *command], capture_output=True, text=True, check=False)
        assert (done.returncode, done.stderr) == (0, ""), done.stdout
