"""Finds the parts that higher packages plug in, among the entry points in ``pyproject.toml``.

Only Pegel's own distribution is read. Searching all installed distributions would delay every
start, and would let any of them add code to a node.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any

from pegel.runtime.version import NUMBER

if TYPE_CHECKING:
    from importlib.metadata import Distribution, EntryPoint

REINSTALL = "install Pegel again (in a checkout: `make install`)"


class InstallationError(ImportError):
    """The installed entry points are missing, or do not match the source."""


@cache
def declared() -> dict[str, dict[str, EntryPoint]]:
    """Return the entry points by group and name. Raises InstallationError."""
    groups: dict[str, dict[str, EntryPoint]] = {}
    for point in _own_distribution().entry_points:
        groups.setdefault(point.group, {})[point.name] = point
    return groups


def _own_distribution() -> Distribution:
    """Return the installed metadata, preferably that of this release.

    That of another release may come first: ``pip install --target --upgrade`` leaves it behind. And
    an editable checkout has only the metadata from the day of its installation.

    Another release's metadata without the group of add-ons is refused. With it, nodes would run
    without queues and locks, and commands would skip the add-ons' checks, without an error.
    """
    # Importing this module at the top would make every command a tenth slower.
    from importlib.metadata import distributions

    for found in distributions(name="pegel"):
        # ``found.version`` would import a parser of e-mails, and fail for an empty folder.
        if f"Version: {NUMBER}" in (found.read_text("METADATA") or "").splitlines():
            return found
    for found in distributions(name="pegel"):
        if "pegel.addons" in found.entry_points.groups:
            return found
    raise InstallationError(f"Pegel's package metadata is missing or out of date: {REINSTALL}")


def names(group: str) -> list[str]:
    """Return the sorted names in a group, without importing anything that they name."""
    return sorted(declared().get(group, ()))


def load(group: str, name: str) -> Any:
    """Import and return what an entry point names. Raises InstallationError."""
    if name not in names(group):
        raise InstallationError(f"the entry point {name!r} of {group} is missing: {REINSTALL}")
    point = declared()[group][name]
    try:
        return point.load()
    except ModuleNotFoundError as error:
        if not f"{point.module}.".startswith(f"{error.name}."):
            raise  # the module exists, but one of its imports has failed
        raise InstallationError(f"the module {point.module} is missing: {REINSTALL}") from None
