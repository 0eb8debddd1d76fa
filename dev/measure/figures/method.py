"""Describes the machine, the software and the preparation of all runs, each fact once."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from dev.measure.figures.result import Result, Run

# The commit has an item of its own.
_COMMIT_IN_VERSION = re.compile(r"\+g[0-9a-f]+")


def method(result: Result) -> str:
    """Return a Markdown list. A fact that holds only for some parts names them."""
    programs = max(run.other_programs for run in result.runs)
    stolen = max(run.stolen for run in result.runs)
    items = {
        "Date": _facts(result, lambda run: [f"{run.date}, at commit `{run.commit}`"]),
        "Machine": f"{_facts(result, _machine)} In each part, other programs took at most "
        f"{programs:.1%} of the processor time, and other virtual machines at most {stolen:.1%}.",
        "Software": f"{_versions(result)}. {_facts(result, _interpreter)}",
        "Rounds": _facts(result, _rounds),
    }
    return "\n".join(f"- **{name}:** {text}" for name, text in items.items())


def _facts(result: Result, sentences_of: Callable[[Run], Iterable[str]]) -> str:
    runs_by_sentence: dict[str, list[Run]] = {}
    for run in result.runs:
        for sentence in sentences_of(run):
            runs_by_sentence.setdefault(sentence, []).append(run)
    return " ".join(
        f"{sentence}." if len(runs) == len(result.runs) else f"{sentence} ({_parts(runs)})."
        for sentence, runs in runs_by_sentence.items()
    )


def _parts(runs: Iterable[Run]) -> str:
    return ", ".join(sorted(run.part for run in runs))


def _machine(run: Run) -> list[str]:
    machine = run.machine
    processor = f"{machine['cpu']}, with {machine['cores']} cores that brokers and load share"
    return [f"{processor}; {machine['system']}; data on {machine['file_system']}"]


def _versions(result: Result) -> str:
    versions = (version for run in result.runs for version in run.systems.values())
    return "; ".join(dict.fromkeys(_COMMIT_IN_VERSION.sub("", version) for version in versions))


def _interpreter(run: Run) -> list[str]:
    if run.python_optimized:
        return ["Python was an optimized build"]
    return ["Python was built without optimizations"]


def _rounds(run: Run) -> list[str]:
    conditions = run.conditions.removesuffix(".").split(". ")
    return [f"Each figure was measured {run.rounds} times", *conditions]
