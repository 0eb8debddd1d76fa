"""Runs `pegel deploy` of the first release that has it, from the project's history."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from pegel_bench.chaos.releases import PACKAGES, RELEASES, Release


def deploy_of_format_3(scratch: Path, *words: str) -> None:
    release = Release(RELEASES["format-3"], scratch / "release", (*PACKAGES, "deploy", "grafana"))
    # Without its repository, that release cannot tell its version.
    program = (
        "from pegel_deploy import command as c; c.current_version = lambda: '0.2.0'; c.deploy()"
    )
    subprocess.run([sys.executable, "-c", program, *words], env=release.environment(), check=True)
