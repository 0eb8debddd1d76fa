"""One thing that is wrong with a cluster, for people and for the live page. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import IntEnum


class Health(IntEnum):
    """The values are also the exit codes of ``pegel cluster health``."""

    HEALTHY = 0
    DEGRADED = 1
    UNAVAILABLE = 2
    UNKNOWN = 3  # nothing is known to be wrong, but something could not be checked


_WORST_FIRST = (Health.UNAVAILABLE, Health.DEGRADED, Health.UNKNOWN, Health.HEALTHY)


@dataclass(frozen=True, slots=True)
class Problem:
    """One thing that is wrong with a cluster.

    ``text`` says what is wrong and what is affected, ``command`` what to run next, if anything.

    ``kind`` and ``about`` contain the same as ``text``, for translations.
    """

    health: Health
    text: str
    command: str
    kind: str = ""
    about: Mapping[str, object] = field(default_factory=dict, compare=False)


def worst(problems: Sequence[Problem]) -> Health:
    """The overall health: that of the worst problem."""
    return min((p.health for p in problems), key=_WORST_FIRST.index, default=Health.HEALTHY)


def worst_first(problems: Iterable[Problem]) -> list[Problem]:
    return sorted(problems, key=lambda problem: _WORST_FIRST.index(problem.health))


def document(problem: Problem) -> dict[str, object]:
    """The JSON form."""
    return {
        "health": problem.health.name.lower(),
        "text": problem.text,
        "command": problem.command,
        "kind": problem.kind,
        "about": dict(problem.about),
    }
