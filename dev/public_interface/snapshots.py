"""Writes the snapshot of each release: ``python -m dev.public_interface.snapshots [COMMIT]``."""

from __future__ import annotations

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

from pegel_bench.chaos.releases import RECENT, RELEASES

ROOT = Path(__file__).resolve().parents[2]
FOLDER = ROOT / "tests" / "repository" / "public_interface"
# Those that began a format of the data directory, and the others.
COMMITS = (*RELEASES.values(), "15c36ce6", *RECENT)

# By section and entry: what programs rely on.
Interface = Mapping[str, Mapping[str, Any]]


def read(commit: str) -> Interface:
    return json.loads((FOLDER / f"{commit}.json").read_text())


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


def _text(interface: Interface) -> str:
    """JSON with one entry on each line."""
    sections = []
    for section, entries in interface.items():
        lines = (f"{json.dumps(key)}: {json.dumps(entries[key])}" for key in sorted(entries))
        sections.append(f"{json.dumps(section)}: {{\n" + ",\n".join(lines) + "\n}")
    return "{\n" + ",\n".join(sections) + "\n}\n"


def main() -> None:
    for commit in sys.argv[1:] or COMMITS:
        with TemporaryDirectory() as folder:
            checkout = Path(folder)
            unpack(commit, checkout)
            interface = describe(checkout, path=_install(checkout))
        (FOLDER / f"{commit}.json").write_text(_text(interface))
        print(commit, ", ".join(f"{len(entries)} {name}" for name, entries in interface.items()))


if __name__ == "__main__":
    main()
