"""Runs `pegel deploy` of an earlier release, from the project's history."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from dev.support.tiers import marked
from pegel_bench.chaos.releases import COMMITS, PACKAGES, Release

_NAMES = list(COMMITS)[list(COMMITS).index("0.2.0.dev2") :]
# Test parameters: each release that has `pegel deploy`. Only the first and the last one run in CI.
WITH_DEPLOY = marked(_NAMES, pytest.mark.nightly, except_for=[_NAMES[0], _NAMES[-1]])


def deploy_of(name: str, scratch: Path, *words: str) -> None:
    release = Release(COMMITS[name], scratch / "release", (*PACKAGES, "deploy", "grafana"))
    # Without its repository, an early release cannot tell its version.
    program = (
        f"from pegel_deploy import command as c; c.current_version = lambda: {name!r}; c.deploy()"
    )
    subprocess.run([sys.executable, "-c", program, *words], env=release.environment(), check=True)
