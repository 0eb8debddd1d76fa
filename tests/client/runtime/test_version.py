"""The command and the package show the version."""

from __future__ import annotations

import subprocess
import sys

import pytest

import pegel
from pegel.protocol.build import BUILD
from pegel.runtime.version import NUMBER


@pytest.mark.process
@pytest.mark.ci
def test_the_version_command_shows_it() -> None:
    said = subprocess.run(
        [sys.executable, "-m", "pegel", "--version"], capture_output=True, text=True, check=True
    )
    assert said.stdout == f"pegel, version {NUMBER} ({BUILD})\n"


def test_the_package_has_the_version():
    assert pegel.__version__ == NUMBER
