"""The table in ``docs/contributing/safeguards.md`` of what detects each safeguard's absence.

It is written by a run of ``sensitivity``, and checked by a test.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from dev.safeguards.table import SAFEGUARDS

ROOT = Path(__file__).resolve().parents[2]
TABLE = ROOT / "docs/contributing/safeguards.md"
HEAD = "| safeguard | seed that fails without it | test that fails without it |\n|---|---|---|\n"


class Row(NamedTuple):
    """``seeds``: "seed 4: doubled", or "none of 40". ``test``: its id, or "" if none detects it."""

    name: str
    seeds: str
    test: str

    def __str__(self) -> str:
        return f"| {self.name} | {self.seeds} | {self.test.removeprefix('tests/')} |"

    @property
    def noticed(self) -> bool:
        return self.seeds.startswith("seed ") or bool(self.test)


def read_rows(path: str | Path = TABLE) -> list[Row]:
    """The rows below the table's header; none if there is no table."""
    rows = []
    for line in _parts(path)[1].splitlines():
        name, seeds, test = (cell.strip() for cell in line.strip().strip("|").split("|"))
        rows.append(Row(name, seeds, f"tests/{test}" if test else ""))
    return rows


def write_rows(path: str | Path, new: Iterable[Row]) -> None:
    """Replace or add rows; they are ordered as in ``table.toml``; obsolete ones are removed."""
    before, _, after = _parts(path)
    by_name = {row.name: row for row in [*read_rows(path), *new]}
    rows = [by_name[name] for name in SAFEGUARDS if name in by_name]
    table = "".join(f"{row}\n" for row in rows)
    Path(path).write_text(before + table + "\n" + summary(rows) + _after_summary(after))


def summary(rows: Sequence[Row]) -> str:
    """The paragraph below the table: its totals, and what CI repeats."""
    seeds = sum(row.seeds.startswith("seed ") for row in rows)
    tests = sum(bool(row.test) for row in rows)
    both = sum(row.seeds.startswith("seed ") and bool(row.test) for row in rows)
    repeated = sum(bool(SAFEGUARDS[row.name].test) for row in rows)
    return (
        f"Of {len(rows)} removals, {sum(row.noticed for row in rows)} are detected: {seeds} by "
        f"seeds, {tests} by a test, {both} of them by both.\n"
        f"`make test-long` repeats all removals: {repeated} with the test in the last column, "
        f"{len(rows) - repeated} with seeds, which may differ from those above.\n"
        f"For the other {repeated}, the seeds are from the last `make sensitivity`: changes to the "
        "code may have changed them since.\n"
    )


def _after_summary(after: str) -> str:
    """``after`` (the text after the last row) without the paragraph of ``summary``."""
    rest = after.removeprefix("\n")
    if not rest.startswith("Of "):
        return after
    _, blank, rest = rest.partition("\n\n")
    return "\n" + rest if blank else ""


def read_summary(path: str | Path = TABLE) -> str:
    """The paragraph below the table."""
    return _parts(path)[2].removeprefix("\n").partition("\n\n")[0].rstrip("\n") + "\n"


def _parts(path: str | Path) -> tuple[str, str, str]:
    """The text before the rows (including the header), the rows, and the text after them."""
    before, head, rest = Path(path).read_text().partition(HEAD)
    if not head:
        raise ValueError(f"{path} holds no table that begins with {HEAD.splitlines()[0]}")
    table = "" if rest.startswith("\n") else rest[: rest.index("\n\n") + 1]
    return before + head, table, rest[len(table) :]
