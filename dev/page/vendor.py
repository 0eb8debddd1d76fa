"""Brings the libraries of the live page from npm: ``make tool NAME=page-libraries``.

preact keeps the screen in step with the data, htm gives markup without a build step, and uPlot
draws thousands of points a second; together they have 63 KB.

They are served as they come, but for the names that modules call each other by: a browser without a
build step finds only files.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import tarfile
import tempfile
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / "addons/pegel_addons/page/site/assets/vendor"


@dataclass(frozen=True)
class Library:
    """``files``: by its name there, its name here. ``replaced``: text by text."""

    package: str
    files: dict[str, str]
    replaced: tuple[tuple[str, str], ...] = ()
    appended: str = ""


LIBRARIES = (
    Library(
        "preact",
        {"dist/preact.mjs": "preact.js", "hooks/dist/hooks.mjs": "hooks.js"},
        (('from"preact"', 'from"./preact.js"'),),
    ),
    Library("htm", {"dist/htm.mjs": "htm.js"}),
    Library(
        "uplot",
        {"dist/uPlot.iife.min.js": "uplot.js", "dist/uPlot.min.css": "uplot.css"},
        appended="\nexport default uPlot;\n",
    ),
)


def _files_of(package: str) -> dict[str, bytes]:
    """Return the files of a package's newest version, by their paths within the package."""
    with tempfile.TemporaryDirectory() as folder:
        command = ["npm", "pack", "--silent", package]
        subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)
        (archive,) = Path(folder).glob("*.tgz")
        with tarfile.open(archive) as packed:
            return {
                member.name.removeprefix("package/"): file.read()
                for member in packed
                if (file := packed.extractfile(member)) is not None
            }


def bring(library: Library) -> str:
    """Write the library's files and its licence, and return its version."""
    files = _files_of(library.package)
    for source, name in library.files.items():
        lines = files[source].decode().splitlines()
        text = "\n".join(x for x in lines if not x.startswith("//# sourceMappingURL")) + "\n"
        for old, new in library.replaced:
            text = text.replace(old, new)
        if name.endswith(".js"):
            text += library.appended
        (TARGET / name).write_text(text)
    (licence,) = [name for name in files if name.lower().startswith("licen")]
    (TARGET / f"{library.package}.LICENSE.txt").write_bytes(files[licence])
    return str(json.loads(files["package.json"])["version"])


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    TARGET.mkdir(parents=True, exist_ok=True)
    versions = {library.package: bring(library) for library in LIBRARIES}
    (TARGET / "versions.json").write_text(json.dumps(versions, indent=1) + "\n")
    print(", ".join(f"{name} {version}" for name, version in versions.items()))


if __name__ == "__main__":
    main()
