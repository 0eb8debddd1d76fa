"""Finds the parts that higher packages plug in, among the entry points in ``pyproject.toml``.

Only Pegel's own distribution is read. Searching all installed distributions would delay every
start, and would let any of them add code to a node.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any

from pegel.runtime.version import own_distribution

if TYPE_CHECKING:
    from importlib.metadata import Distribution, EntryPoint

REINSTALL = "install Pegel again (in a checkout: `make install`)"


class InstallationError(ImportError):
    """The installed entry points are missing, or do not match the source."""


@cache
def declared() -> dict[str, dict[str, EntryPoint]]:
    """Return the entry points by group and name. Raises InstallationError."""
    groups: dict[str, dict[str, EntryPoint]] = {}
    for point in (own_distribution() or _of_other_release()).entry_points:
        groups.setdefault(point.group, {})[point.name] = point
    return groups


def _of_other_release() -> Distribution:
    """Return the metadata that an editable checkout keeps from the day of its installation.

    Metadata without the group of add-ons is refused. With it, nodes would run without queues and
    locks, and commands would skip the add-ons' checks, without an error.
    """
    from importlib.metadata import distributions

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
