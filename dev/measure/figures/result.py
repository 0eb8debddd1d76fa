"""The result file: every round of every published figure, and how it was measured."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from dev.measure.figures.catalogue import CLIENTS, DEFAULTS, FIGURES, Figure
from pegel_bench.results.result import Row
from pegel_bench.run.rounds import is_improving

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
        part: the name by which ``make figures`` selects it.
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
    part: str
    python_optimized: bool = False


@dataclass(frozen=True, slots=True)
class Result:
    """The latest run of each figure. A figure that has never been measured is in none of them."""

    runs: tuple[Run, ...]

    @property
    def figures(self) -> Values:
        return {key: values for run in self.runs for key, values in run.figures.items()}

    def by_default(self) -> Result:
        """Return a result in which Pegel has its default settings wherever these were measured."""
        return Result(tuple(replace(run, figures=_by_default(run.figures)) for run in self.runs))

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


def _by_default(values: Values) -> Values:
    return {
        key: rounds | {PEGEL: rounds.get(DEFAULTS, rounds[PEGEL])} for key, rounds in values.items()
    }


def values_of(rows: Sequence[Row], rounds: int, figures: Sequence[Figure] = FIGURES) -> Values:
    """Pick these figures from the rows of the bench. Raises IncompleteError."""
    return {
        figure.key: {
            system: _rounds(figure, system, rows, rounds) for system in _systems(figure, rows)
        }
        for figure in figures
    }


def still_improve(rows: Sequence[Row], rounds: int) -> bool:
    """Whether a system gets faster within the last rounds of a figure that these rows have."""
    return any(
        improves(figure, _values(figure, _selected(figure, system, rows)[-rounds:]))
        for figure in FIGURES
        for system in _systems(figure, rows)
    )


def _systems(figure: Figure, rows: Sequence[Row]) -> list[str]:
    has_defaults = any(row.target == DEFAULTS for row in rows)
    return [DEFAULTS, *figure.systems] if has_defaults else [*figure.systems]


def improves(figure: Figure, values: Sequence[float]) -> bool:
    return figure.shows_warmth and is_improving(values, less_is_better=not figure.more_is_better)


def _rounds(figure: Figure, system: str, rows: Sequence[Row], rounds: int) -> list[float]:
    """The values of the last rounds; any earlier ones count as a warm-up."""
    selected, subject = _selected(figure, system, rows), f"{system}, {figure.title}"
    if not all(row.ok for row in selected):
        raise IncompleteError(f"{subject}: records were refused or lost")
    values = _values(figure, selected[-rounds:])
    if len(values) != rounds:
        raise IncompleteError(f"{subject}: {len(values)} of {rounds} rounds gave a figure")
    if improves(figure, values):
        raise IncompleteError(f"{subject}: the rounds were still getting faster: {values}")
    return values


def _selected(figure: Figure, system: str, rows: Sequence[Row]) -> list[Row]:
    return [
        row
        for row in rows
        if row.workload == figure.workload
        and figure.case.items() <= row.case.items()
        and system == (row.client if figure.systems is CLIENTS else row.target)
    ]


def _values(figure: Figure, rows: Sequence[Row]) -> list[float]:
    return [
        float(f"{row.figures[figure.name] * figure.scale:.4g}")
        for row in rows
        if figure.name in row.figures and figure.name not in row.lower_bounds
    ]
