"""The result file: every round of every published figure, and how it was measured."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from dev.measure.figures.catalogue import CLIENTS, FIGURES, Figure
from pegel_bench.result import Row

ROOT = Path(__file__).resolve().parents[3]
RESULT_FILE = ROOT / "docs" / "reference" / "performance.json"
PEGEL = "pegel"
# For each figure and system, the values of the rounds.
Values = dict[str, dict[str, list[float]]]


class IncompleteError(Exception):
    """A figure could not be measured; the message names it."""


@dataclass(frozen=True, slots=True)
class Run:
    """One measured part of ``make figures``.

    Attributes:
        systems: the version of each system, in words.
        seconds: the length of one round.
        other_programs, stolen: the shares of the machine's processor time that went to other
            programs, and to other virtual machines.
        other_programs_peak: the share of other programs in their busiest period.
        conditions: how the systems were prepared, in sentences.
        python_optimized: whether the interpreter was built with its optimizations.
    """

    date: str
    commit: str
    machine: dict[str, str]
    systems: dict[str, str]
    rounds: int
    seconds: float
    other_programs: float
    other_programs_peak: float
    stolen: float
    conditions: str
    figures: Values
    python_optimized: bool = False


@dataclass(frozen=True, slots=True)
class Result:
    """The latest run of each figure. A figure that has never been measured is in none of them."""

    runs: tuple[Run, ...]

    @property
    def figures(self) -> Values:
        return {key: values for run in self.runs for key, values in run.figures.items()}

    def with_run(self, new: Run) -> Result:
        """Replace the figures that ``new`` has measured again."""
        earlier = (
            replace(run, figures={k: v for k, v in run.figures.items() if k not in new.figures})
            for run in self.runs
        )
        return Result((*(run for run in earlier if run.figures), new))

    @classmethod
    def read(cls, path: Path = RESULT_FILE) -> Result:
        runs = json.loads(path.read_text(encoding="utf-8"))["runs"]
        return cls(tuple(Run(**run) for run in runs))

    def write(self, path: Path = RESULT_FILE) -> None:
        path.write_text(json.dumps(asdict(self), indent=1) + "\n", encoding="utf-8")


def values_of(rows: Sequence[Row], rounds: int, figures: Sequence[Figure] = FIGURES) -> Values:
    """Pick these figures from the rows of the bench. Raises IncompleteError."""
    return {
        figure.key: {system: _rounds(figure, system, rows, rounds) for system in figure.systems}
        for figure in figures
    }


def _rounds(figure: Figure, system: str, rows: Sequence[Row], rounds: int) -> list[float]:
    values = []
    for row in rows:
        is_selected = row.workload == figure.workload and figure.case.items() <= row.case.items()
        measured = row.client if figure.systems is CLIENTS else row.target
        if not is_selected or measured != system:
            continue
        name = next((name for name in figure.names if name in row.figures), None)
        if not row.ok:
            raise IncompleteError(f"{system}, {figure.title}: records were refused or lost")
        if name is not None and name not in row.lower_bounds:
            values.append(float(f"{row.figures[name] * figure.scale:.4g}"))
    if len(values) != rounds:
        raise IncompleteError(
            f"{system}, {figure.title}: {len(values)} of {rounds} rounds gave a figure"
        )
    return values
