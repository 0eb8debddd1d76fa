"""The version of this release, and what a build between two releases is called.

``NUMBER`` is the only place where the number is written. The build backend runs this file alone, so
it imports nothing but the standard library.

A build between releases carries its commit: ``0.3.0.dev0+g1a2b3c4d`` is on the way to 0.3.0. Git
need not be installed, and the commit is found without history or tags.
"""

from __future__ import annotations

import functools
import re
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from importlib.metadata import Distribution

# "0.2.0" in the commit that is released, "0.3.0.dev0" from the next one on.
NUMBER = "0.10.0.dev0"

_COMMIT = re.compile(r"[0-9a-f]{40,64}")
_SHOWN = 8  # digits of a commit
# In an archive made by `git archive`, as forges offer for download, this is the commit.
_ARCHIVED = "$Format:%H$"


@functools.cache
def current_version() -> str:
    """The version of the code that this process runs."""
    source = Path(__file__).parents[3]
    if (source / "client" / "pegel" / "runtime" / "version.py").exists():
        # A checkout: the installed metadata is from the day of its installation.
        return version_of(source)
    own = own_distribution()
    return NUMBER if own is None else own.version


def own_distribution() -> Distribution | None:
    """The installed metadata of this release, if there is any.

    That of another release may come first: ``pip install --target --upgrade`` leaves it behind.
    """
    # This import takes a tenth of a command's time, and many commands do not need it.
    from importlib.metadata import distributions

    for found in distributions(name="pegel"):
        # ``found.version`` would import a parser of e-mails, and fail for an empty folder.
        if _version_in(found.read_text("METADATA") or "").partition("+")[0] == NUMBER:
            return found
    return None


def version_of(source: Path) -> str:
    """The version of a source tree: a checkout, an unpacked sdist or an archive."""
    if ".dev" not in NUMBER:
        return NUMBER
    commit = _ARCHIVED if _COMMIT.fullmatch(_ARCHIVED) else _head(source / ".git")
    if commit:
        return f"{NUMBER}+g{commit[:_SHOWN]}"
    return _packaged(source / "PKG-INFO") or NUMBER


def _packaged(metadata: Path) -> str:
    """The version in the metadata of an sdist; "" if there is none."""
    version = _version_in(_read(metadata))
    return version if version.startswith(NUMBER) else ""


def _version_in(metadata: str) -> str:
    found = re.search(r"^Version: (\S+)$", metadata, re.MULTILINE)
    return found[1] if found else ""


def _head(git: Path) -> str:
    """The commit that is checked out; "" if unknown."""
    if git.is_file():  # a worktree or submodule
        git = git.parent / _read(git).removeprefix("gitdir:").strip()
    shared = git / (_read(git / "commondir") or ".")
    head = _read(git / "HEAD")
    if head.startswith("ref:"):
        name = head.removeprefix("ref:").strip()
        head = _read(git / name) or _read(shared / name) or _packed(shared, name)
    return head if _COMMIT.fullmatch(head) else ""


def _packed(git: Path, name: str) -> str:
    lines = _read(git / "packed-refs").splitlines()
    return next((line.split()[0] for line in lines if line.endswith(f" {name}")), "")


def _read(file: Path) -> str:
    try:
        return file.read_text(encoding="utf-8", errors="replace").strip()
    except OSError:
        return ""
