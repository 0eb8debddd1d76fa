"""Runs the latest release's tests of the public interface, unchanged, against the working tree.

``python -m dev.public_interface.released_tests [--list] [ARGUMENTS OF PYTEST]``

A test file is selected if

1. all that it imports from Pegel is in the release's snapshot of the public interface;
2. it uses no attribute with a leading underscore, except those of ``self`` and of named tuples;
3. the helpers in ``tests`` and ``dev`` that it imports, directly or not, import nothing from the
   servers or from ``grafana`` (they may use the library's internals, to speak the wire protocol,
   and one of them starts whole nodes);
4. it is not in ``tests/repository`` or ``tests/dev``, which test the release's own source tree.
"""

from __future__ import annotations

import ast
import shutil
import subprocess
import sys
from collections.abc import Collection, Iterator
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from dev.public_interface.python_api import DOCUMENTED_MODULES
from dev.public_interface.snapshots import ROOT, Interface, read, unpack
from pegel_bench.chaos.releases import LATEST

_OURS = ("pegel", "grafana")
_NOT_FOR_HELPERS = ("pegel_broker", "pegel_controller", "grafana")
_HELPERS = ("tests.", "dev.")
_STARTS_NODES = "dev.support.node."
_NOT_PRIVATE = {"_asdict", "_exit", "_fields", "_replace"}
# Tests that expect a result which has been changed on purpose since, each with the reason.
OUTDATED: dict[str, str] = {}
# The release's test files and helpers that are replaced by today's, each with the reason.
REPLACED: dict[str, str] = {
    "tests/system/process/test_transactions.py": "a slow restart lets its service use up the input",
}


def public_names(release: Interface) -> set[str]:
    """Dotted, both where they are exported and where they are defined."""
    places = (key.replace(":", ".") for key in release["members"])
    return {*DOCUMENTED_MODULES, *release["names"], *places}


def select(checkout: Path, public: Collection[str]) -> list[Path]:
    """The test files, relative to ``checkout``."""
    selected = []
    for path in sorted((checkout / "tests").rglob("test_*.py")):
        imported, uses_private = _uses(path)
        if not (
            any(name.startswith(_OURS) and name not in public for name in imported)
            or uses_private
            or any(name.startswith(_NOT_FOR_HELPERS) for name in _all_imports(checkout, path))
            or path.relative_to(checkout).parts[1] in {"repository", "dev"}
        ):
            selected.append(path.relative_to(checkout))
    return selected


def _all_imports(checkout: Path, path: Path) -> set[str]:
    """Those of the file and of its helpers."""
    found: set[str] = set()
    waiting = [path]
    while waiting:
        new = set(_uses(waiting.pop())[0]) - found
        found |= new
        waiting += [
            _file_of(checkout, name)
            for name in new
            if name.startswith(_HELPERS) and not name.startswith(_STARTS_NODES)
        ]
    return found


@cache
def _uses(path: Path) -> tuple[list[str], bool]:
    """The dotted names that a file imports, and whether it uses a private attribute."""
    nodes = list(ast.walk(ast.parse(path.read_text())))
    return list(_imports(nodes)), any(map(_is_private, nodes))


def _imports(nodes: list[ast.AST]) -> Iterator[str]:
    for node in nodes:
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def _is_private(node: ast.AST) -> bool:
    return (
        isinstance(node, ast.Attribute)
        and node.attr.startswith("_")
        and not node.attr.endswith("__")
        and node.attr not in _NOT_PRIVATE
        and ast.unparse(node.value) != "self"
    )


def _file_of(checkout: Path, name: str) -> Path:
    """The module that is ``name``, or that has it."""
    path = checkout.joinpath(*name.split("."))
    candidates = (path.with_suffix(".py"), path.parent.with_suffix(".py"), path / "__init__.py")
    return next((one for one in candidates if one.exists()), path.parent / "__init__.py")


def main(arguments: list[str]) -> int:
    commit = LATEST
    with TemporaryDirectory() as folder:
        checkout = Path(folder)
        unpack(commit, checkout)
        for package in [path.parent for path in checkout.glob("*/pegel*/__init__.py")]:
            shutil.rmtree(package)  # nothing may find the release's own source
        selected = select(checkout, public_names(read()[commit]))
        if "--list" in arguments:
            print(*selected, sep="\n")
            return 0
        total = len(list(checkout.glob("tests/**/test_*.py")))
        print(f"{len(selected)} of the {total} test files of {commit}", flush=True)
        for file, reason in REPLACED.items():
            print(f"replaced: {file}: {reason}", flush=True)
            shutil.copyfile(ROOT / file, checkout / file)
        command = [sys.executable, "-m", "pytest"]
        for test, reason in OUTDATED.items():
            print(f"left out: {test}: {reason}", flush=True)
            command += ["--deselect", test]
        return subprocess.call([*command, *arguments, *selected], cwd=folder)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
