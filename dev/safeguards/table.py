"""Reads the safeguards from ``table.toml``."""

from __future__ import annotations

import tomllib
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Safeguard:
    """A rule in the code, how to remove it, and what must fail without it.

    Attributes:
        where: ``module:function`` or ``module:Class.method``.
        old: a text that occurs exactly once in that function, after the function is dedented.
        new: the text that replaces it.
        test: the id of a test that fails, which is faster and more reliable than seeds.
        cluster_seed: the cluster simulation fails within a few seeds from this one on.
        applications_seed: the same for the simulated applications.
        raft_seed: the same for the simulation of the Raft core.
        raft_story: the story with which those Raft histories begin (``faults.STORIES``).
        raft_loses_disks: whether voters lose their disks in those histories.
    """

    name: str
    where: str
    old: str
    new: str
    test: str = ""
    cluster_seed: int | None = None
    applications_seed: int | None = None
    raft_seed: int | None = None
    raft_story: str | None = None
    raft_loses_disks: bool = False


_ROWS = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
SAFEGUARDS = {name: Safeguard(name, **row) for name, row in _ROWS.items()}
OUTSIDE_RAFT = [name for name, safeguard in SAFEGUARDS.items() if safeguard.raft_seed is None]


def names_with(key: str) -> list[str]:
    """Return the names of the rows that have this key, ordered by its value."""
    names = [name for name, row in _ROWS.items() if key in row]
    assert names, f"no safeguard has the key {key}"
    return sorted(names, key=lambda name: _ROWS[name][key])
