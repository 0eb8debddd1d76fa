"""Earlier releases, built from the project's own history, for tests of upgrades."""

from __future__ import annotations

import os
import runpy
import subprocess
import sys
import tomllib
from collections.abc import Mapping, Sequence
from pathlib import Path

# The folders that a node imports from. "tools" exists since 0.2.0, and "addons" since 0.9.0.
PACKAGES = ("client", "controller", "broker", "tools", "addons")
# The commit of each release. The manual has the same table.
COMMITS = {
    "0.1.0": "3e2cf1d",
    "0.2.0.dev1": "067ad7f6",
    "0.2.0.dev2": "7e0b35a9",
    "0.2.0.dev3": "15c36ce6",
    "0.2.0": "e7b02192",
    "0.3.0": "fe19cbc0",
    "0.4.0.dev1": "19eeb08b",
    "0.4.0": "461fa4c1",
    "0.5.0.dev1": "6628f0fc",
    "0.5.0": "7d26553e",
    "0.6.0": "478798b1",
    "0.7.0.dev1": "04387064",
    "0.7.0": "131cf741",
    "0.8.0": "4966fd1ec",
    "0.9.0": "ae0fd94b9",
}
# By data directory format: the first release that wrote it.
RELEASES = {
    "format-1": COMMITS["0.1.0"],
    "format-2": COMMITS["0.2.0.dev1"],
    "format-3": COMMITS["0.2.0.dev2"],
}
# The releases with a mirror and a schema registry.
RECENT = tuple(COMMITS.values())[list(COMMITS).index("0.2.0") :]
# The releases whose nodes work together with today's.
PEERS = tuple(COMMITS.values())[list(COMMITS).index("0.9.0") :]
LATEST = PEERS[-1]
_ROOT = Path(__file__).resolve().parents[3]


def _git(*arguments: str) -> bytes:
    command = ["git", "-C", str(_ROOT), *arguments]
    return subprocess.run(command, check=True, capture_output=True).stdout


def missing(commit: str) -> str:
    """Why a release is not available here; "" if it is."""
    try:
        _git("cat-file", "-e", f"{commit}^{{commit}}")
    except (OSError, subprocess.CalledProcessError):
        return f"needs a git checkout with the whole history (commit {commit})"
    return ""


def write_metadata(folder: Path, number: str, groups: Mapping[str, Mapping[str, str]]) -> None:
    """Write package metadata, so that the release in ``folder`` finds these entry points."""
    info = folder / f"pegel-{number}.dist-info"
    info.mkdir()
    (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: pegel\nVersion: {number}\n")
    lines = []
    for group, points in groups.items():
        lines += [f"[{group}]", *(f"{name} = {target}" for name, target in points.items())]
    (info / "entry_points.txt").write_text("\n".join(lines))


# `pegel server` of any release. Before 0.9.0, `pegel` would find today's entry points.
SERVER = """
try:
    from pegel_broker.node.server_command import server
except ImportError:
    from pegel_broker.cli import server
server(prog_name="pegel server")
"""


class Release:
    """One commit, unpacked into ``directory``; uses the current Python and its packages."""

    def __init__(self, commit: str, directory: Path, packages: Sequence[str] = PACKAGES) -> None:
        self.commit = commit
        self._packages = packages
        self._directory = directory
        if not directory.exists():
            present = _git("ls-tree", "--name-only", commit, *packages).decode().splitlines()
            packed = _git("archive", commit, *present)
            directory.mkdir(parents=True)
            subprocess.run(["tar", "-x", "-C", str(directory)], check=True, input=packed)
            if (directory / "client/pegel/runtime/entry_points.py").exists():
                self._declare_entry_points()

    def _declare_entry_points(self) -> None:
        """Since 0.9.0, a node finds its add-ons through the entry points of its own release."""
        client = self._directory / "client"
        number = runpy.run_path(str(client / "pegel/runtime/version.py"))["NUMBER"]
        project = tomllib.loads(_git("show", f"{self.commit}:pyproject.toml").decode())["project"]
        groups = {"console_scripts": project["scripts"], **project["entry-points"]}
        write_metadata(client, number, groups)

    def command(self, arguments: Sequence[str]) -> list[str]:
        """The command for ``pegel server`` of that release."""
        assert arguments[0] == "server"
        return [sys.executable, "-P", "-c", SERVER, *arguments[1:]]

    def environment(self) -> Mapping[str, str]:
        """Puts its packages before the installed ones."""
        path = os.pathsep.join(str(self._directory / package) for package in self._packages)
        return os.environ | {"PYTHONPATH": path}
