"""Writes the snapshot of each release: ``python -m dev.public_interface.snapshots [COMMIT]``.

One file holds all of them. For each release, it has only the entries that differ from the release
before, and ``null`` for an entry that is gone.
"""

from __future__ import annotations

import argparse
import io
import json
import os
import re
import subprocess
import sys
import tarfile
import tomllib
from collections.abc import Iterable, Mapping
from importlib.metadata import distributions
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from pegel_bench.chaos import releases

ROOT = Path(__file__).resolve().parents[2]
FILE = ROOT / "tests" / "repository" / "public_interface.json"
# Oldest first: those that began a format of the data directory, and the others.
COMMITS = tuple(releases.COMMITS.values())

# By section and entry: what programs rely on.
Interface = Mapping[str, Mapping[str, Any]]


def read(file: Path = FILE) -> dict[str, Interface]:
    """Returns the whole interface of each release, by commit."""
    releases: dict[str, Interface] = {}
    previous: Interface = {}
    for commit, sections in json.loads(file.read_text()).items():
        releases[commit] = previous = {
            section: _with_changes(previous.get(section, {}), changes)
            for section, changes in sections.items()
        }
    return releases


def write(releases: Mapping[str, Interface], file: Path = FILE) -> None:
    stored = {}
    previous: Interface = {}
    for commit, interface in releases.items():
        stored[commit] = {
            section: _changes(previous.get(section, {}), entries)
            for section, entries in interface.items()
        }
        previous = interface
    file.write_text(_text(stored, levels=3) + "\n")


def _changes(before: Mapping[str, Any], now: Mapping[str, Any]) -> dict[str, Any]:
    assert None not in now.values()
    return {key: now.get(key) for key in sorted({*before, *now}) if before.get(key) != now.get(key)}


def _with_changes(before: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in {**before, **changes}.items() if value is not None}


def _text(value: Any, levels: int) -> str:
    """Returns JSON in which each key of the outer ``levels`` begins a line."""
    if not levels or not value:
        return json.dumps(value)
    lines = (f"{json.dumps(key)}: {_text(inner, levels - 1)}" for key, inner in value.items())
    return "{\n" + ",\n".join(lines) + "\n}"


def describe(checkout: Path, places: Iterable[str] = (), path: Iterable[Path] = ()) -> Interface:
    """Asks a process of its own, which finds the packages in ``path`` first."""
    output = subprocess.run(
        [sys.executable, "-m", "dev.public_interface.describe", str(checkout), *places],
        env=os.environ | {"PYTHONPATH": os.pathsep.join(map(str, path))},
        cwd=ROOT,
        stdout=subprocess.PIPE,
        check=True,
    ).stdout
    return json.loads(output)


def unpack(commit: str, folder: Path) -> None:
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=True)
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as packed:
        packed.extraction_filter = getattr(tarfile, "data_filter", None)
        packed.extractall(folder)


def _install(checkout: Path) -> list[Path]:
    """Like an editable install, but inside the checkout; returns the folders to import from."""
    project = tomllib.loads((checkout / "pyproject.toml").read_text())["project"]
    groups = {"console_scripts": project["scripts"], **project["entry-points"]}
    metadata = checkout / "client" / "pegel-0.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: pegel\nVersion: 0\n")
    with (metadata / "entry_points.txt").open("w") as file:
        for group, points in groups.items():
            print(f"[{group}]", *(f"{k} = {v}" for k, v in points.items()), sep="\n", file=file)
    libraries = checkout / "libraries"
    if dropped := [one for one in project["dependencies"] if not _is_installed(one)]:
        pip = [sys.executable, "-m", "pip", "install", "--quiet", "--target", str(libraries)]
        subprocess.run([*pip, *dropped], check=True)
    return [*sorted({path.parents[1] for path in checkout.glob("*/pegel*/__init__.py")}), libraries]


def _is_installed(requirement: str) -> bool:
    return any(distributions(name=re.split(r"[^\w-]", requirement)[0]))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commits", nargs="*", metavar="COMMIT", help="default: all releases")
    commits = parser.parse_args().commits or COMMITS
    releases = read()
    for commit in commits:
        with TemporaryDirectory() as folder:
            checkout = Path(folder)
            unpack(commit, checkout)
            interface = describe(checkout, path=_install(checkout))
        releases[commit] = interface
        print(commit, ", ".join(f"{len(entries)} {name}" for name, entries in interface.items()))
    write(releases)


if __name__ == "__main__":
    main()
