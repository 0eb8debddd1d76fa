"""A profile as a table and as a flame graph."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from rich.console import Console

from pegel_bench.probes.profiles import Profile
from pegel_bench.report.flames import flames
from pegel_tools.cli.shared.tables import show_table


def write_table(found: Sequence[Profile], console: Console | None = None) -> None:
    """A row for each part of the work, the costliest first; a column for each mode and role."""
    columns = [one.parts() for one in found]
    total: dict[str, float] = {}
    for column in columns:
        for part, cost in column.items():
            total[part] = total.get(part, 0.0) + cost
    rows = [
        [part, *(f"{column.get(part, 0.0):,.0f}" for column in columns)]
        for part in sorted(total, key=lambda name: -total[name])
    ]
    rows.append(["all", *(f"{sum(column.values()):,.0f}" for column in columns)])
    if any(one.least for one in found):
        rows.append(["the bytes alone", *(f"{one.least:,.0f}" for one in found)])
    show_table(
        console or Console(),
        ["", *(f"acks={one.acks}, {one.role}" for one in found)],
        rows,
        title="µs of processor time for each request",
        right=range(1, len(found) + 1),
    )


def write_flames(found: Sequence[Profile], path: str) -> None:
    """Write flame graphs of all modes and roles, side by side. Raises OSError."""
    stacks = {
        (f"acks={one.acks}, {one.role}", *stack): cost
        for one in found
        for stack, cost in one.stacks.items()
    }
    Path(path).write_text(flames(stacks, "µs"))
