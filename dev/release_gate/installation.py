"""A wheel in an environment of its own, beside a clone that has only the tests and tools."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
from dataclasses import dataclass
from pathlib import Path

from dev.release_gate.contents import package_folders


def run(*command: str | Path, at: Path, **variables: str) -> None:
    """Raises CalledProcessError."""
    subprocess.run(command, cwd=at, env=os.environ | variables, check=True)


@dataclass(frozen=True, slots=True)
class Installation:
    """Methods raise CalledProcessError."""

    clone: Path
    environment: Path

    @property
    def programs(self) -> Path:
        return self.environment / "bin"

    def install(self, wheel: Path) -> None:
        """Install the wheel as users do, and remove the sources that could stand in for it."""
        run(sys.executable, "-m", "venv", self.environment, at=self.clone)
        self.python("-m", "pip", "install", "--quiet", "--disable-pip-version-check", wheel)
        for package in package_folders(self.clone):
            shutil.rmtree(package)

    def add_test_tools(self) -> None:
        """Let the environment find this one's packages after its own.

        Python reads no further ``.pth`` files there, so the editable Pegel stays out of reach.
        """
        (packages,) = self.environment.glob("lib/python*/site-packages")
        (packages / "test-tools.pth").write_text(sysconfig.get_path("purelib"))

    def python(self, *arguments: str | Path, **variables: str) -> None:
        run(self.programs / "python", *arguments, at=self.clone, **variables)
