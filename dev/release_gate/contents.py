"""Compares a wheel with the sources that it was built from."""

from __future__ import annotations

import os
import tomllib
import zipfile
from pathlib import Path


def package_folders(checkout: Path) -> list[Path]:
    project = tomllib.loads((checkout / "pyproject.toml").read_text())
    wheel = project["tool"]["hatch"]["build"]["targets"]["wheel"]
    return [checkout / package for package in wheel["packages"]]


def expected_files(checkout: Path) -> dict[str, Path]:
    """The files of a clean checkout's packages, by their paths in a wheel."""
    return {
        Path(folder, name).relative_to(package.parent).as_posix(): Path(folder, name)
        for package in package_folders(checkout)
        # Dashboards and alert rules are behind links.
        for folder, _, names in os.walk(package, followlinks=True)
        for name in names
        if not name.endswith(".pyc")
    }


def missing_files(wheel: Path, checkout: Path) -> list[str]:
    with zipfile.ZipFile(wheel) as archive:
        return sorted(expected_files(checkout).keys() - archive.namelist())


def changed_files(wheel: Path, checkout: Path) -> list[str]:
    """The files of a complete wheel whose contents differ from the checkout's."""
    with zipfile.ZipFile(wheel) as archive:
        sources = expected_files(checkout).items()
        return sorted(name for name, source in sources if archive.read(name) != source.read_bytes())
